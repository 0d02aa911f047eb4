import type { Context, Message, Socket } from "caxton";

export function onSocketMessage(_socket: Socket, message: Message, ctx: Context): void {
  ctx.sockets.broadcast(message.text);
}
