/** The client library for programs in TypeScript and JavaScript. */
export type { CancelOutcome } from "../../src/gen/caxton/v1/message.ts";
export { CaxtonError } from "./caxton-error.ts";
export type { EventStream } from "./channel.ts";
export { type CaxtonClient, connect, type ConnectOptions, type Reply } from "./client.ts";
export type { AskOptions, SendOptions } from "./client.ts";
export { type Content, contentOf, encodeContent } from "./content.ts";
export { IdSeries } from "./id-series.ts";
export type { CallOptions } from "./services.ts";
export { type Task, type TaskHandler, TaskInterruption, TaskRejection } from "./task-attempt.ts";
export type { ServeOptions, TaskServer } from "./task-server.ts";
