/** Data that only cluster version 8 writes: numbers of sockets, pauses of removed schedules, dropped restore points and upgraded memories. */
import { expect } from "vitest";
import { runCommand } from "../support/command-line.ts";
import { filesWith } from "../support/erasure.ts";
import { until } from "../support/until.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { askRoom, deployRoom, Guest, socketRoute } from "../web/room-agent.ts";
import { clientOf, type Node } from "./nodes.ts";

const [ROOM, COUNTER] = ["default/room/one", "default/counter/one"];
const CLOSURE = "default/closure/one";
const COUNTER_SCHEDULE = { namespace: "default", agent: "counter", name: "yearly" };
const WITH_SCHEDULE = manifest("counter", '{schedules: [{name: yearly, cron: "0 0 1 1 *"}]}');
/** The turn of this frame fails until the room is fixed. So only the partition remembers its number. */
const BID = '{"n":1}\nbid';

function joinRoom({ server }: Node, hello: object): Guest {
  return Guest.hello(`ws://127.0.0.1:${server.restPort}/agents/default/room/rooms/one`, hello);
}

async function sendFrame(guest: Guest, frame: string): Promise<void> {
  const acks = (): number => guest.got.filter((each) => each.includes('"ack"')).length;
  const before = acks();
  guest.socket.send(frame);
  await until(() => acks() > before);
}

/** Called before the messages that cause checkpoints. Returns the check for the node that opens the data. */
export async function fillVersion8(earlier: Node): Promise<(upgraded: Node) => Promise<void>> {
  const client = clientOf(earlier);
  const http = [socketRoute("rooms", { sockets: { resumeMs: 600_000 } })];
  await deployRoom(client, "room", { http });
  const guest = joinRoom(earlier, {});
  const { open, at: after } = await guest.greeting();
  await sendFrame(guest, BID);
  await askRoom(client, ROOM, { put: ["fixed", 1] });

  for (const step of [1, 10]) {
    const files = {
      "index.ts": `const add = ((n) => () => (n += ${step}))(0); export const onMessage = () => String(add());`,
    };
    await client.deploy({
      manifest: manifest("closure"),
      source: { $case: "bundle", value: { language: "typescript", files } },
    });
    await earlier.wire.askText(CLOSURE, "");
  }

  await earlier.wire.deploy(WITH_SCHEDULE, fixtureModule("counter-v1"));
  await client.schedules.pauseSchedule(COUNTER_SCHEDULE);
  await earlier.wire.askText(COUNTER, "add");
  const withoutSchedule = manifest("counter", "{upgrade: {keepPreviousMs: 1}}");
  await earlier.wire.deploy(withoutSchedule, fixtureModule("counter-v2"));
  await earlier.wire.askText(COUNTER, "add");

  return async (upgraded) => {
    const now = clientOf(upgraded);
    const resumed = joinRoom(upgraded, { resume: { secret: open.secret, after } });
    await resumed.greeting();
    for (const frame of [BID, '{"n":2}\nsay next']) await sendFrame(resumed, frame);
    resumed.socket.close();
    expect((await askRoom(now, ROOM)).said).toEqual(["say next"]);
    expect(await upgraded.wire.askText(CLOSURE, "")).toBe("21");

    await upgraded.wire.deploy(WITH_SCHEDULE, fixtureModule("counter-v2"));
    const { schedules } = await now.schedules.listSchedules(COUNTER_SCHEDULE);
    expect(schedules).toMatchObject([{ name: "yearly", paused: true }]);

    // A checkpoint follows that entry at once, so only a reader of the history applies it.
    expect(filesWith("restore-points-drop", upgraded.server.directory)).not.toEqual([]);
    expect(await upgraded.wire.askText(COUNTER, "add")).toBe("v2: 21");
    const words = ["actor", "history", COUNTER, "--since", "earliest"];
    const history = await runCommand(words, { CAXTON_ENDPOINT: upgraded.server.endpoint });
    expect(history.stdout).toMatch(/v1: 1.*v2: 11.*v2: 21/s);
  };
}
