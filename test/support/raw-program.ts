/** A stream of ServeTasks without a library: it follows no rules, and renews nothing. */
import { credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import {
  ServeTasksRequest,
  type ServeTasksResponse,
  type Task,
  TaskReport,
  TaskReportKind,
  TaskServiceClient,
} from "../../src/gen/caxton/v1/task.ts";
import { until } from "./until.ts";

export class RawProgram {
  readonly tasks: Task[] = [];
  /** The newest answer for each lease. */
  readonly answers = new Map<string, string>();
  /** Resolves with the error that ends the stream, if any. */
  readonly ended: Promise<ServiceError | undefined>;
  readonly stream;

  constructor(endpoint: string, offer: Partial<ServeTasksRequest>) {
    const options = { "grpc.use_local_subchannel_pool": 1, "grpc.max_receive_message_length": -1 };
    const client = new TaskServiceClient(endpoint, credentials.createInsecure(), options);
    const stream = (this.stream = client.serveTasks(new Metadata()));
    onTestFinished(() => {
      stream.cancel();
      client.close();
    });
    stream.on("data", (response: ServeTasksResponse) => {
      for (const task of response.tasks) this.tasks.push(task);
      for (const answer of ["renewed", "stop", "accepted", "refused"] as const)
        for (const lease of response[answer]) this.answers.set(lease, answer);
    });
    this.ended = new Promise((resolve) => {
      stream.on("error", (error) => resolve(error as ServiceError));
      stream.on("status", () => resolve(undefined));
    });
    this.write({ namespace: "default", program: "raw", stream: 1, slots: 1, ...offer });
  }

  write(fields: Partial<ServeTasksRequest>): void {
    this.stream.write(ServeTasksRequest.create(fields));
  }

  writePieces(lease: string, count: number, bytes = 256 * 1024): void {
    const piece = { lease, kind: TaskReportKind.PIECE, content: Buffer.alloc(bytes) };
    for (let i = 0; i < count; i++) this.write({ reports: [TaskReport.create(piece)] });
  }

  async task(index = 0): Promise<Task> {
    await until(() => this.tasks.length > index);
    return this.tasks[index]!;
  }

  /** Reports a result, and resolves with the answer. */
  async succeed(lease: string, text: string, contentType = "text/plain"): Promise<string> {
    const [kind, content] = [TaskReportKind.SUCCEEDED, Buffer.from(text)];
    this.answers.delete(lease);
    this.write({ reports: [TaskReport.create({ lease, kind, contentType, content })] });
    await until(() => /accepted|refused/.test(this.answers.get(lease) ?? ""));
    return this.answers.get(lease)!;
  }
}
