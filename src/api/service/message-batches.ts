/** Makes the calls of a batch. Each passes the pipeline, and has its record, as if it were a single call. */
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
import type {
  BatchMessagesRequest,
  BatchMessagesResponse,
  MessageAnswer,
  MessageCall,
  MessageServiceService,
} from "../../gen/caxton/v1/message.ts";
import { isRefusal } from "../pipeline.ts";
import { type ApiContext, type IncomingCall, RequestRecord } from "../request.ts";
import { encodeFailure } from "./encode-failure.ts";
import type { GuardedMethods } from "./guard.ts";

type Messages = Pick<GuardedMethods<MessageServiceService>, "sendMessage" | "ask">;

/** Makes one call of a batch, or fails it with `refusal`. An allowed message reaches the kernel in the same step. Never rejects. */
export type AnswerCall = (
  call: MessageCall,
  batch: IncomingCall,
  refusal?: CaxtonError,
) => Promise<MessageAnswer>;

export function batchMethods(api: ApiContext, messages: Messages) {
  const answerCall: AnswerCall = async (call, batch, refusal) => {
    const { caller, origin: from, remainingMs } = batch;
    const { callId } = call;
    const method = call.ask ? "Ask" : "SendMessage";
    const record = new RequestRecord(api, method, call.traceparent || batch.traceparent, true);
    const origin = record.originAt(from.protocol, from.address);
    const own = { caller, origin, traceparent: record.traceparent, remainingMs };
    try {
      if (refusal !== undefined) {
        if (isRefusal(refusal)) await api.pipeline.turnAway(origin, refusal);
        throw refusal;
      }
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
  };
  return {
    batchMessages: async (
      { calls }: BatchMessagesRequest,
      batch: IncomingCall,
    ): Promise<BatchMessagesResponse> => ({
      answers: await Promise.all(calls.map((call) => answerCall(call, batch))),
    }),
    exchangeMessages: answerCall,
  };
}
