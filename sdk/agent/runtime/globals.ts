/**
 * Defines the globals that every program has. They only use functions of the host, so a replay gets the same values.
 * The files in web/ define the other globals.
 */
import "./closure-shapes.ts";
import { clearTimer, setTimer } from "./handlers.ts";
import { host } from "./host.ts";
import { define } from "./web/define.ts";

type Callback = (...args: unknown[]) => unknown;

function timerSetter(repeats: boolean) {
  return (callback: Callback, delayMs = 0, ...args: unknown[]): number =>
    setTimer(delayMs, repeats, callback, args);
}

const clear = (id: unknown): void => {
  if (typeof id === "number") clearTimer(id);
};

define({
  global: globalThis,
  setTimeout: timerSetter(false),
  setInterval: timerSetter(true),
  clearTimeout: clear,
  clearInterval: clear,
  setImmediate: (callback: Callback, ...args: unknown[]) => setTimer(0, false, callback, args),
  clearImmediate: clear,
  queueMicrotask: (callback: () => void) => {
    void Promise.resolve().then(callback);
  },
});
Math.random = () => host.random();
