/** A stand-in for a node that refuses messages as a test tells it to, and records each attempt. */
import { Metadata, Server, ServerCredentials, status } from "@grpc/grpc-js";
import type { handleUnaryCall } from "@grpc/grpc-js";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { ErrorDetail } from "../../src/gen/caxton/v1/error.ts";
import { MessageServiceService, SendMessageResponse } from "../../src/gen/caxton/v1/message.ts";
import type { SendMessageRequest } from "../../src/gen/caxton/v1/message.ts";
import type { Certificate } from "../support/certificates.ts";

export type Refusal = Partial<ErrorDetail> & { readonly status?: status };

/** Takes an answer out of `refusals` for each attempt, and accepts when none is left. `ids` has the message id of each attempt. */
export async function refusingNode(refusals: Refusal[], certificate?: Certificate) {
  const ids: string[] = [];
  const sendMessage: handleUnaryCall<SendMessageRequest, SendMessageResponse> = (call, answer) => {
    const { id } = call.request.message!;
    ids.push(id);
    const refusal = refusals.shift();
    if (refusal === undefined) {
      answer(null, SendMessageResponse.create({ id }));
      return;
    }
    const metadata = new Metadata();
    const detail = ErrorDetail.encode(ErrorDetail.create(refusal)).finish();
    metadata.set("caxton-error-bin", Buffer.from(detail));
    answer({ code: refusal.status ?? status.RESOURCE_EXHAUSTED, details: "refused", metadata });
  };
  const server = new Server();
  server.addService({ sendMessage: MessageServiceService.sendMessage }, { sendMessage });
  const credentials = certificate
    ? ServerCredentials.createSsl(null, [
        { private_key: Buffer.from(certificate.key), cert_chain: Buffer.from(certificate.cert) },
      ])
    : ServerCredentials.createInsecure();
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", credentials);
  onTestFinished(() => server.forceShutdown());
  return { endpoint: `${certificate ? "https://" : ""}127.0.0.1:${port}`, ids };
}
