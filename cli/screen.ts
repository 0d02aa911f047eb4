/**
 * A full-screen view on the terminal.
 *
 * Owns the terminal from `open` until the process ends.
 * 1. The terminal is restored when the process exits, also after an error.
 * 2. `onKey` is called with the name of each key. Ctrl-C and signals are reported as the key "q".
 */
import { emitKeypressEvents } from "node:readline";
import { styled } from "./style.ts";
import { controlScreen, writeScreen } from "./terminal.ts";

export class Screen {
  /** Number of lines that fit above the footer. */
  get linesMax(): number {
    return process.stdout.rows - 1;
  }

  open(onKey: (key: string) => void): void {
    controlScreen("enter");
    process.once("exit", () => controlScreen("leave"));
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.once(signal, () => onKey("q"));
    }
    emitKeypressEvents(process.stdin);
    process.stdin.setRawMode(true);
    process.stdin.on("keypress", (_: unknown, key: { name?: string; ctrl: boolean }) =>
      onKey(key.ctrl && key.name === "c" ? "q" : (key.name ?? "")),
    );
  }

  draw(lines: readonly string[], footer: string): void {
    writeScreen([...lines, styled("dim", footer)]);
  }
}
