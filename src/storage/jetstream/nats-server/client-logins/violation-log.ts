/**
 * Reads from the log file of the node's own nats-server which subjects it has refused to clients. The server sends no event
 * for that. Owns the position up to which the file was read.
 */
import { open, stat } from "node:fs/promises";
import { type SubjectViolation, sessionOf } from "../../../../base/nats/client-policy.ts";

/** Limits the work for a flood. The older lines are skipped. */
const READ_BYTES_MAX = 256 * 1024;
/** Matches whole quoted texts, because a client chooses its own name and could imitate the rest of a line with it. */
const QUOTED = String.raw`(?:[^"\\\n]|\\.)*`;
const VIOLATION = new RegExp(
  String.raw`^\[\d+\] \S+ \S+ \[ERR\] \[?([^\s\]]+)\]?:\d+ - cid:\d+(?: - "${QUOTED}")? - "\w+/user:([\w.]+)"` +
    String.raw` - (Publish|Subscription) Violation - Subject "(${QUOTED})"`,
  "gm",
);

export class ViolationLog {
  readonly #path: string;
  #offset: number | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns the violations since the last call. The first call returns none. */
  async read(): Promise<SubjectViolation[]> {
    if ((await stat(this.#path)).size === this.#offset) return [];
    await using file = await open(this.#path);
    const { size } = await file.stat();
    const offset = this.#offset ?? size;
    // A smaller file is a new one: the server rotates its log.
    const start = Math.max(offset > size ? 0 : offset, size - READ_BYTES_MAX);
    const { buffer } = await file.read(Buffer.alloc(size - start), { position: start });
    const end = buffer.lastIndexOf("\n") + 1;
    this.#offset = start + end;
    const lines = buffer.toString("utf8", 0, end).matchAll(VIOLATION);
    return Array.from(lines, ([, address, name, action, subject]) => ({
      session: sessionOf(name!),
      address: address!,
      isPublish: action === "Publish",
      subject: subject!,
    }));
  }
}
