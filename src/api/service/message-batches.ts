/** Makes the calls of a batch. Each passes the pipeline, and has its record, as if it were a single call. */
import { asCaxtonError } from "../../base/errors.ts";
import type {
  BatchMessagesRequest,
  BatchMessagesResponse,
  MessageAnswer,
  MessageCall,
  MessageServiceService,
} from "../../gen/caxton/v1/message.ts";
import { type ApiContext, type IncomingCall, RequestRecord } from "../request.ts";
import { encodeFailure } from "./encode-failure.ts";
import type { GuardedMethods } from "./guard.ts";

type Messages = Pick<GuardedMethods<MessageServiceService>, "sendMessage" | "ask">;

export function batchMethods(api: ApiContext, messages: Messages) {
  return {
    batchMessages: async (
      { calls }: BatchMessagesRequest,
      batch: IncomingCall,
    ): Promise<BatchMessagesResponse> => ({
      answers: await Promise.all(calls.map((call) => answerOf(api, messages, call, batch))),
    }),
  };
}

async function answerOf(
  api: ApiContext,
  messages: Messages,
  call: MessageCall,
  batch: IncomingCall,
): Promise<MessageAnswer> {
  const { callId } = call;
  const method = call.ask ? "Ask" : "SendMessage";
  const record = new RequestRecord(api, method, call.traceparent || batch.traceparent);
  const origin = record.originAt(batch.origin.protocol, batch.origin.address);
  const own = { ...batch, origin, traceparent: record.traceparent };
  try {
    const result: MessageAnswer["result"] = call.ask
      ? { $case: "replied", value: await messages.ask(call, own) }
      : { $case: "sent", value: await messages.sendMessage(call, own) };
    record.succeeded();
    return { callId, result };
  } catch (thrown) {
    const error = asCaxtonError(thrown);
    record.failed(error);
    return { callId, result: { $case: "failure", value: encodeFailure(error, record.traceId) } };
  }
}
