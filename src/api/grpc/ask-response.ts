/** Encodes the response to an ask with one copy of its content. The generated encoder makes three, during which no other call is served. */
import { type BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { SMALL_MESSAGE_BYTES_MAX } from "../../base/config/limit-bounds.ts";
import { AskResponse, Message, MessageServiceService } from "../../gen/caxton/v1/message.ts";

/** Field numbers of `AskResponse.reply` and `Message.content`. */
const REPLY = 3;
const CONTENT = 6;

export function encodeAskResponse(response: AskResponse): Buffer {
  const { reply } = response;
  if (reply === undefined || reply.content.length <= SMALL_MESSAGE_BYTES_MAX) {
    return MessageServiceService.ask.responseSerialize(response);
  }
  // Protobuf allows fields in any order, so the content can come last.
  const { content } = reply;
  const fields = Message.encode({ ...reply, content: new Uint8Array(0) });
  const replyHead = withFieldHead(fields, CONTENT, content.length);
  const others = AskResponse.encode({ ...response, reply: undefined });
  const head = withFieldHead(others, REPLY, replyHead.length + content.length);
  return Buffer.concat([head, replyHead, content]);
}

function withFieldHead(writer: BinaryWriter, field: number, bytes: number): Uint8Array {
  return writer.tag(field, WireType.LengthDelimited).uint32(bytes).finish();
}
