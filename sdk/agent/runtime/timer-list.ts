/** Converts the timers for `importTimers` to text and back, for the upgrades in which the runtimes pass the state. */
import type { SetTimer } from "caxton";
import { stateFrom, stateText } from "./json.ts";

interface ExportedTimer extends SetTimer {
  /** The indexes of the arguments that have no text. */
  lostArgs?: readonly number[];
}

export function timersText(timers: readonly SetTimer[]): string {
  try {
    return stateText(timers);
  } catch {
    return stateText(timers.map(exportable));
  }
}

/** Packages may pass arguments that contain themselves. These must not stop an upgrade that doesn't need them. */
function exportable(timer: SetTimer): ExportedTimer {
  const lostArgs = [...timer.args.keys()].filter((i) => !hasText(timer.args[i]));
  if (lostArgs.length === 0) return timer;
  const args = timer.args.map((one, i) => (lostArgs.includes(i) ? null : one));
  return { ...timer, args, lostArgs };
}

function hasText(value: unknown): boolean {
  try {
    stateText([value]);
    return true;
  } catch {
    return false;
  }
}

/** Reading a lost argument throws, which fails the upgrade. */
export function timersFrom(text: string): SetTimer[] {
  const timers = stateFrom(text) as ExportedTimer[];
  for (const timer of timers) {
    for (const i of timer.lostArgs ?? [])
      Object.defineProperty(timer.args, i, {
        get() {
          throw new Error(
            `importTimers reads args[${i}] of the timer "${timer.name}", which can't be converted to JSON. Pass a new value to the timer instead`,
          );
        },
      });
    delete timer.lostArgs;
  }
  return timers;
}
