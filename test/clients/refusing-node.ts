/** Stand-ins for nodes that refuse messages, or whose events lag. */
import { Metadata, Server, ServerCredentials, status } from "@grpc/grpc-js";
import type {
  handleUnaryCall,
  ServerWritableStream,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { ErrorDetail } from "../../src/gen/caxton/v1/error.ts";
import {
  AskResponse,
  MessageServiceService,
  SendMessageResponse,
  SubscribeMessagesResponse,
} from "../../src/gen/caxton/v1/message.ts";
import type { AskRequest, SendMessageRequest } from "../../src/gen/caxton/v1/message.ts";
import type { Certificate } from "../support/certificates.ts";

/** Without a code it has no trailer, like the error of a proxy. */
export type Refusal = Partial<ErrorDetail> & { readonly status?: status };

const EXPIRED = { code: "RESUME_TOKEN_EXPIRED", status: status.OUT_OF_RANGE, noEffect: true };

function errorOf(refusal: Refusal) {
  const metadata = new Metadata();
  const detail = ErrorDetail.encode(ErrorDetail.create(refusal)).finish();
  if (refusal.code !== undefined) metadata.set("caxton-error-bin", Buffer.from(detail));
  return { code: refusal.status ?? status.RESOURCE_EXHAUSTED, details: "refused", metadata };
}

/** Takes an answer out of `refusals` for each attempt, and accepts when none is left. `ids` has the message id of each attempt. */
export async function refusingNode(refusals: Refusal[], certificate?: Certificate) {
  const ids: string[] = [];
  const ages: (number | undefined)[] = [];
  const sendMessage: handleUnaryCall<SendMessageRequest, SendMessageResponse> = (call, answer) => {
    const { id, retryAgeMs } = call.request.message!;
    ids.push(id);
    ages.push(retryAgeMs);
    const refusal = refusals.shift();
    if (refusal === undefined) {
      answer(null, SendMessageResponse.create({ id }));
      return;
    }
    answer(errorOf(refusal));
  };
  return { endpoint: await serve({ sendMessage }, certificate), ids, ages };
}

interface Lag {
  /** The parts before the answer, and those after `lagMs`. */
  readonly early: readonly string[];
  readonly late: readonly string[];
  readonly lagMs: number;
  /** Absent in earlier releases. */
  readonly replyFollows?: true;
  /** The events end without the reply. */
  readonly isCut?: true;
  /** The events end with an error that has had no effect. */
  readonly fails?: true;
  /** The events stay open without the reply. */
  readonly stalls?: true;
  /** The reply has the performative of a part. */
  readonly isReplyPart?: true;
}

/** Answers the ask with this id at once, while its events lag. Refuses an ask that does not say where they began. */
export function laggingNode(id: string, lag: Lag) {
  const { early, late, lagMs, replyFollows, isCut, fails, stalls, isReplyPart } = lag;
  let events: ServerWritableStream<unknown, SubscribeMessagesResponse>;
  const write = (performative: string, text: string): void => {
    const message = { id: text, performative, inReplyTo: id, content: Buffer.from(text) };
    events.write(SubscribeMessagesResponse.create({ message }));
  };
  const subscribeMessages = (stream: typeof events): void => {
    events = stream;
    events.sendMetadata(Metadata.fromHttp2Headers({ "caxton-resume-token": "start" }));
    for (const text of early) write("part", text);
  };
  const ask: handleUnaryCall<AskRequest, AskResponse> = ({ request }, answer) => {
    if (request.message!.subscriptionToken !== "start") {
      answer(errorOf({ code: "INVALID_ARGUMENT", status: status.INVALID_ARGUMENT }));
      return;
    }
    answer(null, AskResponse.create({ id, reply: { id: "reply" }, replyFollows }));
    const goOn = (): void => {
      for (const text of late) write("part", text);
      if (isCut) events.end();
      else if (fails) events.emit("error", errorOf(EXPIRED));
      else if (!stalls) write(isReplyPart ? "part" : "inform", "reply");
    };
    if (lagMs === 0) goOn();
    else setTimeout(goOn, lagMs);
  };
  return serve({ subscribeMessages, ask });
}

/** Serves some methods of the message service until the test ends, and returns the endpoint. */
export async function serve(methods: UntypedServiceImplementation, certificate?: Certificate) {
  const server = new Server();
  server.addService(MessageServiceService, methods);
  const credentials = certificate
    ? ServerCredentials.createSsl(null, [
        { private_key: Buffer.from(certificate.key), cert_chain: Buffer.from(certificate.cert) },
      ])
    : ServerCredentials.createInsecure();
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", credentials);
  onTestFinished(() => server.forceShutdown());
  return `${certificate ? "https://" : ""}127.0.0.1:${port}`;
}
