/** Sends a message to an actor, or asks it and shows the reply as it streams. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { ask } from "../../api/ask.ts";
import { call } from "../../api/client.ts";
import { asApiError } from "../../api/http.ts";
import { changes, useWork } from "../../api/load.ts";
import { Command } from "../../ui/command.tsx";
import { Text, textOf } from "../../ui/content.tsx";
import { commandText } from "../../ui/format.ts";
import { TraceLink } from "../../ui/parts.tsx";
import { Failure, Guarded } from "../../ui/states.tsx";

interface Outcome {
  readonly id: string;
  readonly state: string;
  readonly reply?: string;
}

export function SendForm({ address }: { readonly address: string }): VNode {
  const [text, setText] = useState("");
  const [verb, setVerb] = useState("ask");
  const [outcome, setOutcome] = useState<Outcome>();
  // Stays after a failure without an answer, so that a second try does not take effect twice.
  const unanswered = useRef<{ key: string; id: string }>(null);
  const work = useWork();
  const submit = (event: Event): void => {
    event.preventDefault();
    if (work.isRunning) return;
    const key = `${verb} ${text}`;
    const { id } = (unanswered.current =
      unanswered.current?.key === key ? unanswered.current : { key, id: newId() });
    work.run(async (signal) => {
      setOutcome({ id, state: verb === "ask" ? "Waiting for the reply to" : "Sending" });
      try {
        await deliver(verb, messageOf(address, id, text), setOutcome, signal);
        unanswered.current = null;
      } catch (error) {
        if (asApiError(error).isFinal) unanswered.current = null;
        setOutcome((last) => ({ ...last, id, state: "No answer for" }));
        throw error;
      } finally {
        changes.value++;
      }
    });
  };
  return (
    <Guarded permission="messages.send" resource={address}>
      <form class="stack" onSubmit={submit}>
        <textarea
          aria-label="Content"
          placeholder="Text or JSON"
          rows={2}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
          onKeyDown={(event) =>
            event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit(event)
          }
        />
        <div class="row">
          <select
            aria-label="Kind of message"
            value={verb}
            onChange={(event) => setVerb(event.currentTarget.value)}
          >
            <option value="ask">Wait for the reply</option>
            <option value="send">Expect no reply</option>
          </select>
          <button class="primary">{verb === "ask" ? "Ask" : "Send"}</button>
          {work.isRunning && (
            <button type="button" onClick={work.stop}>
              Stop waiting
            </button>
          )}
        </div>
      </form>
      <div role="log" aria-label="Reply" class="stack">
        {outcome && (
          <p class="quiet">
            {outcome.state} <TraceLink id={outcome.id} />
          </p>
        )}
        <Text text={outcome?.reply} />
      </div>
      <Failure error={work.error} />
      <Command text={commandText(`message ${verb}`, [], { to: address, content: text })} />
    </Guarded>
  );
}

/** Pages without HTTPS lack `randomUUID`. */
function newId(): string {
  return `console-${crypto.getRandomValues(new BigUint64Array(1))[0]!.toString(36)}`;
}

function messageOf(receiver: string, id: string, text: string) {
  const bytes = Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte));
  const contentType = isJsonDocument(text) ? "application/json" : "text/plain";
  return { receiver, id, contentType, contentBase64: btoa(bytes.join("")) };
}

function isJsonDocument(text: string): boolean {
  try {
    return JSON.parse(text) instanceof Object;
  } catch {
    return false;
  }
}

async function deliver(
  verb: string,
  body: ReturnType<typeof messageOf>,
  show: (outcome: Outcome) => void,
  signal: AbortSignal,
): Promise<void> {
  const { id } = body;
  if (verb === "send") {
    await call("messages", { body, signal });
    show({ id, state: "Accepted" });
    return;
  }
  let parts = "";
  const reply = await ask(
    body,
    {
      part: (part) => show({ id, state: "Receiving the reply to", reply: (parts += textOf(part)) }),
      replaced: () => {
        parts &&= `${parts}… (another tab asks, so further parts are only in the trace)`;
        show({ id, state: "Waiting for the reply to", reply: parts });
      },
    },
    signal,
  );
  show({ id, state: "Reply to", reply: textOf(reply) || parts || "(empty)" });
}
