/** Sends requests as the system user of the nodes' own nats-servers, who may ask about servers and remove them. */
import { connect } from "@nats-io/transport-node";
import { ensureError } from "../../../base/errors.ts";
import { connectionOptions, type NatsTarget } from "../client/connect.ts";
import { serversUnavailable } from "../client/jetstream-api.ts";
import { passwordLogin } from "../client/nats-login.ts";
import { type ServerCluster, SYSTEM_USER } from "../nats-server/managed-config.ts";

const ANSWER_MS_MAX = 5000;

/** Returns the first answer. `subject` gets the id of the server at `address`. Rejects with STORAGE_UNAVAILABLE. */
export type SystemRequest = <T>(subject: (server: string) => string, body: object) => Promise<T>;

export function systemRequests(
  address: string,
  { nodePassword, certificate }: Pick<ServerCluster, "nodePassword" | "certificate">,
): SystemRequest {
  const login = passwordLogin(SYSTEM_USER, nodePassword, certificate?.paths.ca);
  const target: NatsTarget = { servers: [address], login, name: "caxton", cluster: "system" };
  return async <T>(subject: (server: string) => string, body: object): Promise<T> => {
    try {
      const connection = await connect({ ...connectionOptions(target, false), reconnect: false });
      const answer = await connection
        .request(subject(connection.info!.server_id), JSON.stringify(body), {
          timeout: ANSWER_MS_MAX,
        })
        .finally(() => connection.close());
      return answer.json<T>();
    } catch (error) {
      throw serversUnavailable(`${address}: ${ensureError(error).message}`);
    }
  };
}
