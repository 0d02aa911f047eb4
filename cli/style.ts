/** Styles texts for a terminal. Adds no styles if NO_COLOR is set or if the output is a pipe. */
import { styleText } from "node:util";

type Style = Parameters<typeof styleText>[0];

const STATUS_STYLE: Readonly<Record<string, Style>> = {
  running: "green",
  ready: "green",
  served: "green",
  idle: "green",
  current: "green",
  promoted: "green",
  open: "cyan",
  canary: "cyan",
  yes: "green",
  recovering: "yellow",
  opening: "yellow",
  draining: "yellow",
  drained: "yellow",
  backoff: "yellow",
  suspended: "yellow",
  paused: "yellow",
  aborted: "yellow",
  rolled: "red",
  quarantined: "red",
  unreachable: "red",
  unserved: "red",
  lost: "red",
  failed: "red",
  no: "red",
};

export function styled(style: Style, text: string): string {
  return styleText(style, text, { stream: process.stdout });
}

export function bold(text: string): string {
  return styled("bold", text);
}

/** Styles a status by its first word, because a reason may follow the first word. */
export function statusStyled(text: string): string {
  const style = STATUS_STYLE[/^[a-z]+/.exec(text)?.[0] ?? ""];
  return style === undefined ? text : styled(style, text);
}
