import { Draft, Message, config, exportState, reply, state, timers } from "caxton";

/**
 * An actor that gets one message and then stays idle. `config` has `stateBytes`, `mailBytes` and `timers`. By performative:
 *   propagate  has the content "PREFIX FROM TO". Sends `mailBytes` to each key from FROM to TO - 1
 *   query-ref  returns "COUNT BYTES vVERSION". BYTES is the size of the stored value, or -1 if the value is wrong
 *   any other  is counted. Stores its content, or else `stateBytes`, and sets the timers
 */
const VERSION = 1;
const YEAR_MS: i64 = 365 * 86_400_000;
const draft = new Draft();
let count: u32 = 0;

export function onMessage(message: Message): void {
  const self = message.receiver;
  if (message.performative == "propagate") {
    spawn(message.text.split(" "));
    reply("");
  } else if (message.performative == "query-ref") {
    const stored = state.get("value");
    const value = stored === null ? "" : stored;
    const bytes = value == valueOf(self, value.length) ? value.length : -1;
    if (message.wantsReply) reply(`${count} ${bytes} v${VERSION}`);
  } else {
    count++;
    const value = message.contentBytes > 0 ? message.text : valueOf(self, setting("stateBytes"));
    if (value.length > 0) state.put("value", value);
    for (let id = setting("timers"); id > 0; id--) timers.set(id, YEAR_MS);
  }
}

export function caxton_export_state(): i64 {
  return exportState(Uint8Array.wrap(String.UTF8.encode(count.toString())));
}

export function caxton_import_state(at: i32, bytes: i32): i32 {
  count = U32.parseInt(String.UTF8.decodeUnsafe(at, bytes));
  return 0;
}

function spawn(words: string[]): void {
  const bytes = setting("mailBytes");
  for (let key = I32.parseInt(words[1]), to = I32.parseInt(words[2]); key < to; key++) {
    const receiver = words[0] + key.toString();
    draft.to(receiver).text(valueOf(receiver, bytes)).send();
  }
}

/** Returns pseudo-random ASCII text that depends only on the address, and compresses badly. */
function valueOf(address: string, bytes: i32): string {
  let x: u32 = 0;
  for (let i = 0; i < address.length; i++) x = x * 31 + address.charCodeAt(i);
  const text = new Uint8Array(bytes);
  for (let i = 0; i < bytes; i++) {
    x = x * 1664525 + 1013904223;
    text[i] = 48 + (x >> 26);
  }
  return String.UTF8.decode(text.buffer);
}

function setting(name: string): i32 {
  return I32.parseInt(config(name)!);
}
