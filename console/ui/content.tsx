/** Shows what users and agents have written, always as text. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { bytesText } from "./format.ts";

const SHOWN_LENGTH_MAX = 4000;
const JSON_LINE_MAX = 80;

export interface Body {
  readonly content?: unknown;
  readonly contentBase64?: string | undefined;
  readonly contentType?: string | undefined;
}

export function textOf(
  { content, contentBase64 = "", contentType = "" }: Body,
  indent = 2,
): string {
  if (typeof content === "string" && !/[/+]json\b/.test(contentType)) return content;
  if (content !== undefined) {
    const line = JSON.stringify(content);
    return line.length > JSON_LINE_MAX ? JSON.stringify(content, undefined, indent) : line;
  }
  const bytes = Uint8Array.from(atob(contentBase64), (char) => char.charCodeAt(0));
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: bytes.length > 64 });
  } catch {
    return `${bytesText(bytes.length)} in base64: ${contentBase64}`;
  }
}

export function Text({ text = "" }: { readonly text: string | undefined }): VNode | null {
  const [isWhole, setWhole] = useState(false);
  if (text === "") return null;
  const isCut = !isWhole && text.length > SHOWN_LENGTH_MAX;
  return (
    <pre>
      {isCut ? text.slice(0, SHOWN_LENGTH_MAX) : text}
      {isCut && (
        <button type="button" class="plain" onClick={() => setWhole(true)}>
          Show all {bytesText(text.length)}
        </button>
      )}
    </pre>
  );
}
