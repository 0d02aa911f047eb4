/** A button for a change. Its dialog says what will happen, and shows the command for a terminal. */
import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { changes, isAllowed, useLoad, useWork } from "../api/load.ts";
import { Store } from "../api/store.ts";
import { Command } from "./command.tsx";
import { Failure, Loaded, type Need, Refused } from "./states.tsx";

/** The result of the last action. */
export const announcement = new Store<{ readonly text: string } | undefined>(undefined);

interface ActionProps extends Need {
  readonly label: string;
  readonly title: string;
  readonly command: string;
  readonly isDangerous?: boolean;
  /** False until the dialog has all that `run` needs. */
  readonly isReady?: boolean;
  /** Resolves with a sentence about the result. */
  readonly run: (
    signal: AbortSignal,
    progress: (done: number, total: number) => void,
  ) => Promise<string>;
  readonly children?: ComponentChildren;
}

export function Action(props: ActionProps): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button
        type="button"
        class={props.isDangerous ? "danger" : ""}
        aria-haspopup="dialog"
        onClick={() => setOpen(true)}
      >
        {props.label}
      </button>
      {isOpen && <Dialog {...props} closed={() => setOpen(false)} />}
    </>
  );
}

function Dialog(props: ActionProps & { readonly closed: () => void }): VNode {
  const { label, title, command, permission, resource, isDangerous, isReady = true } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const allowed = useLoad([], () => isAllowed(permission, resource));
  const [progress, setProgress] = useState<{ value: number; max: number }>();
  const work = useWork();
  useLayoutEffect(() => dialog.current!.showModal(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    work.run(async (signal) => {
      try {
        announcement.value = {
          text: await props.run(signal, (value, max) => setProgress({ value, max })),
        };
        dialog.current?.close();
      } finally {
        changes.value++;
      }
    });
  };
  return (
    <dialog ref={dialog} onClose={props.closed} aria-labelledby={titleId}>
      <form onSubmit={submit} class="stack">
        <h2 id={titleId}>{title}</h2>
        <Loaded load={allowed}>
          {(may) =>
            may ? props.children : <Refused permission={permission} resource={resource} />
          }
        </Loaded>
        <Command text={command} />
        {work.isRunning && progress && <progress {...progress} aria-label="Progress" />}
        <Failure error={work.error} />
        <div class="row end">
          <button type="button" onClick={() => dialog.current!.close()}>
            Cancel
          </button>
          <button
            class={isDangerous ? "primary danger" : "primary"}
            disabled={allowed.data !== true || !isReady || work.isRunning}
          >
            {label}
          </button>
        </div>
      </form>
    </dialog>
  );
}
