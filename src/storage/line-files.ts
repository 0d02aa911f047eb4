/**
 * Keeps lines of text on the disk, such as the log lines of agents, under names like `namespace/name`. Each name has
 * two files: the current one, which grows, and the old one, which was the current one before.
 *
 * Owns the files of its folder and the lines that wait to be written.
 * 1. The two files of a name have at most `bytesMax` bytes, and all files together at most `totalBytesMax`. If a name
 *    has too many bytes, its oldest lines are deleted. If all files together have too many, the namespace that has the
 *    most loses the files of the name that was written least recently. The name that is being written stays until the next write of another.
 * 2. Callers never wait for the disk. If the disk is too slow, lines are dropped and counted.
 * 3. Lines are not synced. A crash of the process loses no line that was written, but a crash of the machine may.
 * 4. A write that ended early damages only one line, because the next write starts a new line.
 */
import { existsSync, readFileSync } from "node:fs";
import {
  appendFile,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { sum } from "../base/collections/long-lists.ts";
import { ensureError } from "../base/errors.ts";
import { largestShare } from "../base/reserved-share.ts";

const PENDING_BYTES_MAX = 8 * 1024 * 1024;
const FILE_NAME = /^([a-z0-9-]+)\.([a-z0-9-]+)(\.old)?\.jsonl$/;

export interface LineFilesOptions {
  readonly directory: string;
  readonly bytesMax: number;
  readonly totalBytesMax: number;
  lost(lines: number, why: Error): void;
}

interface Files {
  current: number;
  old: number;
  mayEndMidLine: boolean;
}

export class LineFiles {
  readonly #options: LineFilesOptions;
  /** Sizes of the files by name. The name that was written least recently is first. */
  readonly #files = new Map<string, Files>();
  /** Waiting work by name: the lines to write, after its files are deleted if `isRemoved`. */
  readonly #pending = new Map<string, { readonly isRemoved: boolean; readonly lines: string[] }>();
  /** The name whose files are being deleted. */
  #removing: string | undefined;
  #pendingBytes = 0;
  /** End of the queue of flushes and filters, which run one at a time. */
  #queued = Promise.resolve();
  #isFlushQueued = false;

  private constructor(options: LineFilesOptions) {
    this.#options = options;
  }

  static async open(options: LineFilesOptions): Promise<LineFiles> {
    const opened = new LineFiles(options);
    await opened.#loadFiles();
    return opened;
  }

  get names(): string[] {
    return [...this.#files.keys()];
  }

  append(name: string, line: string): void {
    const bytes = bytesOf(line);
    if (this.#pendingBytes + bytes > PENDING_BYTES_MAX) {
      this.#options.lost(1, new Error("the disk is too slow"));
      return;
    }
    this.#pending.getOrInsert(name, { isRemoved: false, lines: [] }).lines.push(line);
    this.#pendingBytes += bytes;
    this.#startFlush();
  }

  /** Returns the lines on the disk, oldest first. Lines that were appended a moment ago may be missing. */
  read(name: string): string[] {
    if (this.#pending.get(name)?.isRemoved === true || this.#removing === name) return [];
    const paths = [this.#path(name, ".old"), this.#path(name, "")].filter((p) => existsSync(p));
    return paths.flatMap((path) => linesOf(readFileSync(path)));
  }

  remove(name: string): void {
    for (const line of this.#pending.get(name)?.lines ?? []) this.#pendingBytes -= bytesOf(line);
    this.#pending.set(name, { isRemoved: true, lines: [] });
    this.#startFlush();
  }

  /** Removes lines from all files, including lines that wait to be written. Resolves when the files are replaced. */
  async filter(keeps: (line: string) => boolean): Promise<void> {
    const filtered = this.#queued.then(() => this.#filterAll(keeps));
    this.#queued = filtered.catch(() => undefined);
    await filtered;
  }

  async #filterAll(keeps: (line: string) => boolean): Promise<void> {
    const temporary = join(this.#options.directory, "filtered.tmp");
    for (const [name, files] of this.#files) {
      for (const age of ["old", "current"] as const) {
        const path = this.#path(name, age === "old" ? ".old" : "");
        if (!existsSync(path)) continue;
        const lines = linesOf(await readFile(path));
        const kept = lines.filter(keeps).map((line) => `${line}\n`);
        if (kept.length === lines.length) continue;
        await writeFile(temporary, kept.join(""), { mode: 0o600, flush: true });
        await rename(temporary, path);
        files[age] = Buffer.byteLength(kept.join(""));
      }
    }
  }

  /** Resolves when the lines that were appended before this call are written. */
  async close(): Promise<void> {
    await this.#queued;
  }

  #startFlush(): void {
    if (this.#isFlushQueued) return;
    this.#isFlushQueued = true;
    this.#queued = this.#queued.then(() => this.#flush());
  }

  /** Writes each waiting name only once, so that steady traffic can't starve `filter` and `close`. */
  async #flush(): Promise<void> {
    await nextTurn();
    this.#isFlushQueued = false;
    const names = [...this.#pending.keys()];
    for (const name of names) {
      const { isRemoved, lines } = this.#pending.get(name)!;
      this.#pending.delete(name);
      for (const line of lines) this.#pendingBytes -= bytesOf(line);
      try {
        if (isRemoved) {
          this.#removing = name;
          await this.#delete(name).finally(() => (this.#removing = undefined));
        }
        if (lines.length > 0) await this.#write(name, lines);
      } catch (thrown) {
        this.#options.lost(lines.length, ensureError(thrown));
      }
    }
  }

  async #write(name: string, lines: readonly string[]): Promise<void> {
    const files = this.#files.get(name) ?? { current: 0, old: 0, mayEndMidLine: false };
    this.#files.delete(name);
    this.#files.set(name, files);
    const fileBytesMax = this.#options.bytesMax / 2;
    let batch: string[] = [];
    let bytes = files.current;
    for (const line of lines) {
      if (bytes > 0 && bytes + bytesOf(line) > fileBytesMax) {
        await this.#appendTo(name, files, batch);
        await rename(this.#path(name, ""), this.#path(name, ".old"));
        files.old = files.current;
        files.current = bytes = 0;
        batch = [];
      }
      batch.push(line);
      bytes += bytesOf(line);
    }
    await this.#appendTo(name, files, batch);
    await this.#enforceTotal(name);
  }

  async #appendTo(name: string, files: Files, lines: readonly string[]): Promise<void> {
    if (lines.length === 0) return;
    const text = `${lines.join("\n")}\n`;
    const whole = files.mayEndMidLine ? `\n${text}` : text;
    files.mayEndMidLine = true;
    await appendFile(this.#path(name, ""), whole, { mode: 0o600 });
    files.mayEndMidLine = false;
    files.current += Buffer.byteLength(whole);
  }

  async #enforceTotal(written: string): Promise<void> {
    while (sum(Array.from(this.#files.values(), bytesOnDisk)) > this.#options.totalBytesMax) {
      const byNamespace = Map.groupBy(this.#files, ([name]) => name.slice(0, name.indexOf("/")));
      const largest = largestShare(byNamespace, (own) =>
        sum(own.map(([, files]) => bytesOnDisk(files))),
      );
      const [oldest] = largest[0]!;
      // The next write under another name deletes it.
      if (oldest === written) return;
      await this.#delete(oldest);
    }
  }

  async #delete(name: string): Promise<void> {
    this.#files.delete(name);
    await rm(this.#path(name, ".old"), { force: true });
    await rm(this.#path(name, ""), { force: true });
  }

  async #loadFiles(): Promise<void> {
    const { directory } = this.#options;
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const found: { name: string; isOld: boolean; bytes: number; writtenMs: number }[] = [];
    for (const file of await readdir(directory)) {
      const [, namespace = "", agent = "", old] = FILE_NAME.exec(file) ?? [];
      if (agent === "") continue;
      const { size: bytes, mtimeMs: writtenMs } = await stat(join(directory, file));
      const name = `${namespace}/${agent}`;
      found.push({ name, isOld: old !== undefined, bytes, writtenMs });
    }
    found.sort((a, b) => a.writtenMs - b.writtenMs);
    for (const { name, isOld, bytes } of found) {
      const files = this.#files.get(name) ?? { current: 0, old: 0, mayEndMidLine: true };
      this.#files.delete(name);
      this.#files.set(name, { ...files, [isOld ? "old" : "current"]: bytes });
    }
  }

  #path(name: string, suffix: "" | ".old"): string {
    return join(this.#options.directory, `${name.replace("/", ".")}${suffix}.jsonl`);
  }
}

/** Decodes each line by itself, because a full file can be longer than V8's longest string. */
function linesOf(content: Buffer): string[] {
  const lines: string[] = [];
  for (let at = 0; at < content.length;) {
    const found = content.indexOf("\n", at);
    const end = found < 0 ? content.length : found;
    if (end > at) lines.push(content.toString("utf8", at, end));
    at = end + 1;
  }
  return lines;
}

function bytesOnDisk({ current, old }: Files): number {
  return current + old;
}

function bytesOf(line: string): number {
  return Buffer.byteLength(line) + 1;
}
