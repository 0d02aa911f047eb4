import { Draft, Message, fail, now } from "caxton";

/**
 * An actor of the ring benchmark. It counts each message, records the time since the message was sent, and sends the
 * message on to a random actor. Content of a message (at least 44 bytes, little-endian, times in ms since 1970):
 *   0 f64 time of the last send
 *   8 f64 start of the measurement                 16 f64 end of the measurement
 *   24 u32 number of actors in the ring            28 u32 number of messages to send on
 *   32 u64 number of turns that handled the message   40 u32 number of sends that are left
 * The actor keeps a message after the end of the measurement, or if no sends are left. If the actor sends several messages on,
 * only the first of them has the number of turns; the others start at 0.
 *
 * The reply to `query-ref` is JSON: {"count":n,"kept":n,"keptTurns":n,"hops":[...]}. `count` is the number of handled
 * messages, `kept` the number of kept messages, and `keptTurns` the number of turns that handled the kept messages.
 * `hops` is a histogram of the time between sending and handling. It has 512 buckets of 1 ms and 512 buckets of 16 ms;
 * the last bucket has no upper end. The reply to a `request` has the same content as the request.
 */
const CONTENT_BYTES_MIN = 44;
const FINE_BUCKETS = 512;
const BUCKETS = 1024;
const COARSE_MS = 16;

const buckets = new StaticArray<u32>(BUCKETS);
const draft = new Draft();
let count: u64 = 0;
let kept: u64 = 0;
let keptTurns: u64 = 0;
let generator: u32 = 0;
/** Start of the actor's address: the namespace and the name of the agent, each with a slash after it. */
let agent = "";

export function onMessage(message: Message): void {
  const performative = message.performative;
  if (performative == "query-ref") {
    draft.to("").json(summary()).reply();
  } else if (performative == "request") {
    draft.to("").raw(message.contentAt, message.contentBytes).reply();
  } else {
    if (generator == 0) wakeUp(message.receiver);
    passOn(message);
  }
}

function summary(): string {
  const counts = `"count":${count},"kept":${kept},"keptTurns":${keptTurns}`;
  return `{${counts},"hops":[${buckets.join(",")}]}`;
}

function passOn(message: Message): void {
  if (message.contentBytes < CONTENT_BYTES_MIN) fail("the content is not a ring message");
  const content = message.contentAt;
  const nowMs = f64(now());
  const stopMs = load<f64>(content, 16);
  const actors = load<u32>(content, 24);
  const copies = load<u32>(content, 28);
  const turns = load<u64>(content, 32) + 1;
  const sendsLeft = load<u32>(content, 40);
  count++;
  if (nowMs >= load<f64>(content, 8) && nowMs < stopMs) note(nowMs - load<f64>(content));
  if (nowMs >= stopMs || actors == 0 || sendsLeft == 0) {
    kept++;
    keptTurns += turns;
    return;
  }
  // Changes the message in place, which is allowed until the handler returns.
  store<f64>(content, nowMs);
  store<u32>(content, 1, 28);
  store<u64>(content, turns, 32);
  store<u32>(content, sendsLeft - 1, 40);
  for (let i: u32 = 0; i < copies; i++) {
    draft
      .to(agent + (draw() % actors).toString())
      .raw(content, message.contentBytes)
      .send();
    store<u64>(content, 0, 32);
  }
}

/** Seeds the random number generator with the actor's address, so that every actor gets different numbers. */
function wakeUp(self: string): void {
  agent = self.substring(0, self.lastIndexOf("/") + 1);
  generator = 2166136261;
  for (let i = 0; i < self.length; i++) {
    generator = (generator ^ u32(self.charCodeAt(i))) * 16777619;
  }
  if (generator == 0) generator = 1;
}

/** Returns a random number. The algorithm is xorshift32. */
function draw(): u32 {
  generator ^= generator << 13;
  generator ^= generator >> 17;
  generator ^= generator << 5;
  return generator;
}

function note(hopMs: f64): void {
  const coarse = FINE_BUCKETS + (hopMs - FINE_BUCKETS) / COARSE_MS;
  const bucket = hopMs < FINE_BUCKETS ? hopMs : coarse;
  buckets[i32(max(0, min(bucket, BUCKETS - 1)))]++;
}
