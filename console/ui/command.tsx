import type { VNode } from "preact";
import { useState } from "preact/hooks";

/** Shows the command that does the same in a terminal. */
export function Command({ text }: { readonly text: string }): VNode {
  const [copied, setCopied] = useState("");
  const copy = (): void => void navigator.clipboard.writeText(text).then(() => setCopied(text));
  return (
    <div class="command">
      <code>{text}</code>
      {isSecureContext && (
        <button type="button" class="plain" onClick={copy} aria-label="Copy the command">
          {copied === text ? "Copied" : "Copy"}
        </button>
      )}
    </div>
  );
}
