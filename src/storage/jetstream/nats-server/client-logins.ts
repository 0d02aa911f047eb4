/**
 * Gives each NATS client of the node's own nats-server an account of its own. In a shared account, a client could read
 * the replies to all others: permissions can't tell `_INBOX.*.*` from the `_INBOX.<random>.*` that clients need.
 *
 * The server has a fixed set of client accounts, and asks at each login which one to use (auth callout).
 *
 * Owns a connection of the system user, and the list of accounts that were free.
 * 1. The server accepts one connection in each account. So an outdated list fails a login, but shares no account.
 * 2. Logins are answered one at a time, so the server lists the connections of all earlier answers.
 * 3. Each login gets one answer: from the server's own node, or from one other node while that node is down.
 */
import { createHash, randomInt, timingSafeEqual } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import {
  connect,
  type ConnectionOptions,
  type Msg,
  type NatsConnection,
} from "@nats-io/transport-node";
import { ensureError } from "../../../base/errors.ts";
import { hostPort } from "../../../base/host-port.ts";
import type { Logger } from "../../../base/log/log.ts";
import { RateLimiter } from "../../../base/rate-limiter.ts";
import { connectionOptions } from "../client/connect.ts";
import { isWithoutResponder } from "../client/connect-failure.ts";
import { passwordLogin } from "../client/nats-login.ts";
import { LoginSigner } from "./login-signer.ts";
import {
  CLIENT_PERMISSIONS,
  CLIENT_USER,
  clientAccountsOf,
  SYSTEM_USER,
} from "./managed-config.ts";
import type { PlanOptions, ServerPlan } from "./server-plan.ts";

type LoginOptions = Pick<PlanOptions, "nats" | "clientPassword" | "cluster"> & {
  readonly log: Logger;
};

interface LoginRequest {
  readonly server_id: { readonly id: string; readonly name: string };
  readonly user_nkey: string;
  readonly connect_opts: { readonly user?: string; readonly pass?: string };
}

const LOGIN_SUBJECT = "$SYS.REQ.USER.AUTH";
/** Prefix of the subject on which the node of a server shows that it is connected. */
const PRESENCE = "node-of";
/** Short, because clients that reconnect before the node does have to wait for the timeout of their login. */
const RECONNECT_MS = 25;
const REQUEST_MS_MAX = 2000;
const WARN_EVERY_MS = 10_000;
/** Default limit of a nats-server. */
const CONNECTIONS_MAX = 65_536;
const UNLIMITED = { subs: -1, data: -1, payload: -1 };

export class ClientLogins {
  /** Resolves when clients can log in, or when the first attempt to connect has failed. */
  readonly started: Promise<void>;
  readonly #options: LoginOptions;
  readonly #signer: LoginSigner;
  readonly #warnings = new RateLimiter(WARN_EVERY_MS);
  #connection: NatsConnection | undefined;
  /** Accounts of the own server that were free. */
  #free: string[] = [];
  #isStopped = false;
  #nextConnection: PromiseWithResolvers<void> = Promise.withResolvers();

  /** Answers until it is stopped, also after restarts of the server. */
  constructor(plan: ServerPlan, options: LoginOptions) {
    this.#options = options;
    this.#signer = new LoginSigner(plan.password);
    this.started = new Promise(
      (resolve) => void this.#run(systemConnectionOf(plan, options), resolve),
    );
  }

  /** Resolves when clients can log in to the next process of the server. Called before that process starts. */
  untilReconnected(): Promise<void> {
    this.#nextConnection = Promise.withResolvers();
    return this.#nextConnection.promise;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#connection?.close();
  }

  async #run(options: ConnectionOptions, started: () => void): Promise<void> {
    while (!this.#isStopped) {
      // Ignores errors: the server is not running, which its supervisor reports.
      await this.#serve(options, started).catch(() => undefined);
      started();
      await delay(RECONNECT_MS, undefined, { ref: false });
    }
  }

  /** Returns when the connection has ended. */
  async #serve(options: ConnectionOptions, started: () => void): Promise<void> {
    await using connection = await connect(options);
    if (this.#isStopped) return;
    this.#connection = connection;
    this.#free = [];
    const own = connection.info!.server_id;
    connection.subscribe(`${PRESENCE}.${own}`, {
      callback: (_, message) => void message.respond(),
    });
    const answering = Promise.all([
      this.#answerAll(connection.subscribe(LOGIN_SUBJECT), (id) => id === own),
      this.#answerAll(
        connection.subscribe(LOGIN_SUBJECT, { queue: "substitutes" }),
        (id) => id !== own && lacksNode(connection, id),
      ),
    ]);
    void connection
      .flush()
      .then(this.#nextConnection.resolve, () => undefined)
      .then(started);
    await answering;
  }

  async #answerAll(
    messages: AsyncIterable<Msg>,
    isResponsible: (serverId: string) => boolean | Promise<boolean>,
  ): Promise<void> {
    for await (const message of messages) {
      try {
        const claims = Buffer.from(message.string().split(".")[1]!, "base64url").toString();
        const request = (JSON.parse(claims) as { nats: LoginRequest }).nats;
        if (await isResponsible(request.server_id.id)) message.respond(await this.#answer(request));
      } catch (error) {
        this.#warn({ err: ensureError(error) }, "failed to answer the login of a NATS client");
      }
    }
  }

  async #answer(request: LoginRequest): Promise<string> {
    const { user_nkey: sub, server_id: server, connect_opts: login } = request;
    const {
      clientPassword = "",
      nats: { clientsMax },
    } = this.#options;
    const answer = (outcome: { jwt: string } | { error: string }): string =>
      this.#signer.signed({ sub, aud: server.id }, { type: "authorization_response", ...outcome });
    const { user = CLIENT_USER, pass = "" } = login;
    if (user !== CLIENT_USER || !timingSafeEqual(digestOf(pass), digestOf(clientPassword))) {
      return answer({ error: "wrong user or password" });
    }
    const account = await this.#takeAccount(server);
    if (account === undefined) {
      this.#warn({ clientsMax }, "refused a NATS client: storage.nats.clientsMax are connected");
      return answer({ error: "storage.nats.clientsMax clients are connected" });
    }
    // With a name, the client reconnects after a reload of the server. Without one, it would change its account.
    const claims = { sub, aud: account, name: CLIENT_USER };
    const jwt = this.#signer.signed(claims, { type: "user", ...CLIENT_PERMISSIONS, ...UNLIMITED });
    return answer({ jwt });
  }

  async #takeAccount(server: LoginRequest["server_id"]): Promise<string | undefined> {
    // Several nodes answer for another server, so a list of its accounts is outdated at once.
    const isOwn = server.id === this.#connection?.info?.server_id;
    let free = isOwn ? this.#free : [];
    if (free.length === 0) {
      const used = await this.#accountsInUse(server.id);
      const all = clientAccountsOf(server.name, this.#options.nats.clientsMax);
      free = all.filter((account) => !used.has(account));
      if (isOwn) this.#free = free;
    }
    // Chooses at random, so that nodes that answer at the same time rarely choose the same account.
    return free.length === 0 ? undefined : free.splice(randomInt(free.length), 1)[0];
  }

  async #accountsInUse(serverId: string): Promise<Set<string | undefined>> {
    const query = JSON.stringify({ auth: true, limit: CONNECTIONS_MAX });
    const subject = `$SYS.REQ.SERVER.${serverId}.CONNZ`;
    const answer = await this.#connection!.request(subject, query, { timeout: REQUEST_MS_MAX });
    const { data } = answer.json<{ data: { connections: { account?: string }[] } }>();
    return new Set(data.connections.map(({ account }) => account));
  }

  #warn(fields: object, text: string): void {
    if (this.#warnings.isDue(performance.now())) this.#options.log.warn(fields, text);
  }
}

function lacksNode(connection: NatsConnection, serverId: string): Promise<boolean> {
  const asked = connection.request(`${PRESENCE}.${serverId}`, "", { timeout: REQUEST_MS_MAX });
  return asked.then(() => false, isWithoutResponder);
}

function systemConnectionOf(
  { host, port, password }: ServerPlan,
  { cluster }: LoginOptions,
): ConnectionOptions {
  const address = hostPort(host, port);
  const login = passwordLogin(SYSTEM_USER, password, cluster?.certificate?.paths.ca);
  // The certificate may name only the address under which the other nodes reach the server.
  const servers = [address, ...(cluster?.peers ?? [])];
  const options = connectionOptions(
    { servers, login, name: "caxton logins", cluster: "system" },
    false,
  );
  return { ...options, servers: address, reconnect: false };
}

function digestOf(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}
