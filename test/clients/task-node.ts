/** A stand-in for a node that gives tasks to one program. It renews no lease, and a test decides its other answers. */
import { Server, ServerCredentials, type ServerDuplexStream } from "@grpc/grpc-js";
import { promisify } from "node:util";
import {
  type ServeTasksRequest,
  ServeTasksResponse,
  Task,
  TaskReportKind,
  TaskServiceService,
} from "../../src/gen/caxton/v1/task.ts";

const HEARTBEAT_MS = 100;

/** The task's key is its lease. */
export function taskOf(lease: string, text: string, timeoutMs = 0): Task {
  const input = { contentType: "text/plain", content: Buffer.from(text) };
  return Task.create({ lease, idempotencyKey: lease, timeoutMs, ...input });
}

export class TaskNode implements Disposable {
  endpoint = "";
  readonly requests: ServeTasksRequest[] = [];
  /** The newest stream. */
  stream: ServerDuplexStream<ServeTasksRequest, ServeTasksResponse> | undefined;
  readonly #server = new Server();
  readonly #heartbeats = setInterval(() => this.write({}), HEARTBEAT_MS);

  static async start(): Promise<TaskNode> {
    const node = new TaskNode();
    const server = node.#server;
    server.addService(TaskServiceService, { serveTasks: node.#serve.bind(node) });
    const bind = promisify(server.bindAsync.bind(server));
    node.endpoint = `127.0.0.1:${await bind("127.0.0.1:0", ServerCredentials.createInsecure())}`;
    return node;
  }

  write(response: Partial<ServeTasksResponse>): void {
    if (this.stream?.writable) this.stream.write(ServeTasksResponse.create(response));
  }

  /** Returns the leases that have a final report. */
  ended(): string[] {
    const reports = this.requests.flatMap((request) => request.reports);
    const { PROGRESS, PIECE } = TaskReportKind;
    return reports
      .filter(({ kind }) => kind !== PROGRESS && kind !== PIECE)
      .map(({ lease }) => lease);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#heartbeats);
    this.#server.forceShutdown();
  }

  #serve(stream: NonNullable<TaskNode["stream"]>): void {
    this.stream = stream;
    stream.on("data", (request: ServeTasksRequest) => this.requests.push(request));
    stream.on("end", () => stream.end());
    const terms = { leaseMs: 0, heartbeatMs: HEARTBEAT_MS, resultBytesMax: 1024, pieceBytes: 512 };
    this.write({ terms });
  }
}
