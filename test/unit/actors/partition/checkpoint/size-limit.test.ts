/** A partition stops growing before its checkpoints are too large for backups. */
import { expect, test } from "vitest";
import { CLUSTER_VERSION } from "../../../../../src/base/cluster-version.ts";
import { compileAssemblyScript } from "../../../../../src/compile/languages/assemblyscript.ts";
import { fixture } from "../../../../agents/modules.ts";
import { lettersIn, ShardDriver } from "../../../../support/shard-driver.ts";

const ONE = "default/probe/one";
const REFUSED = "STORAGE_QUOTA_EXCEEDED";
const LARGE = "x".repeat(10_000);
const wasm = fixture("probe");

/** Lets no time pass, so that the actors stay awake. */
function checkpoint(driver: ShardDriver): void {
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.settle();
}

function filled(command = `put large ${LARGE}`): ShardDriver {
  const agents = [
    { name: "probe", wasm },
    { name: "cache", wasm, spec: "durability: ephemeral" },
  ];
  const driver = new ShardDriver(agents, 1, {}, { checkpointBytesMax: LARGE.length });
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  expect(driver.ask(ONE, "put small abc")?.text).toBe("ok");
  expect(driver.ask(ONE, command)?.text).toBe("ok");
  checkpoint(driver);
  return driver;
}

function tell(driver: ShardDriver, text: string): string | undefined {
  const id = driver.submit(ONE, text);
  driver.settle();
  return driver.told.find(({ requestId }) => requestId === id)?.code;
}

test("a full partition refuses growth, and still answers", () => {
  const driver = filled();
  for (const text of ["put more a", "put small abcd", "timer 1 999999999 payload"])
    expect(driver.ask(ONE, text)?.code, text).toBe(REFUSED);
  expect(tell(driver, "put more a")).toBe(REFUSED);
  expect(driver.ask("default/probe/new", "self")?.code).toBe(REFUSED);
  expect(driver.ask(ONE, "put small xyz")?.text).toBe("ok");
  expect(driver.ask(ONE, "get more")?.text).toBe("none");
  expect(driver.ask(ONE, "get large")?.text).toBe(LARGE);
  expect(driver.ask("default/cache/new", "put more a")?.text).toBe("ok");
});

test.for([
  [`put large ${LARGE}`, "delete large"],
  [`timer 1 999999999 ${LARGE}`, "cancel 1"],
])("a partition grows again after a deletion and a checkpoint: %#", ([fill, free]) => {
  const driver = filled(fill);
  expect(driver.ask(ONE, "put more a")?.code).toBe(REFUSED);
  expect(driver.ask(ONE, free!)?.text).toBe("ok");
  checkpoint(driver);
  expect(tell(driver, "put more a")).toBeUndefined();
  expect(driver.ask(ONE, "get more")?.text).toBe("a");
});

test("a restart keeps the refusals of the log, and measures the partition again", () => {
  const driver = filled();
  const other = "default/probe/other";
  driver.ask(ONE, `send ${other} put more a`);
  driver.ask(ONE, "put more a");
  driver.holdBlobs = true;
  driver.restart();
  expect(driver.ask(ONE, "put more a")?.code).toBe(REFUSED);
  expect(driver.ask(other, "get more")?.code).toBe(REFUSED);
  driver.ask(ONE, "delete large");
  driver.holdBlobs = false;
  driver.restart();
  expect(driver.ask(other, "get more")?.text).toBe("none");
  expect(driver.ask(ONE, "get more")?.text).toBe("none");
  expect(lettersIn(driver)).toMatchObject([{ code: REFUSED }]);
});

test("a timer of a full partition may set itself again, but not with a larger payload", async () => {
  const source = `import { Message, reply, timers } from "caxton";
    let fired = 0;
    export function onMessage(message: Message): void {
      if (message.isTimer) timers.set(1, 1, message.text + (++fired < 3 ? "" : "x"));
      else if (message.text != "") timers.set(1, 1, message.text);
      if (message.wantsReply) reply(fired.toString());
    }`;
  const built = await compileAssemblyScript(new Map([["index.ts", source]]));
  if (built.kind === "failed") throw new Error(JSON.stringify(built.findings));
  const agents = [{ name: "probe", wasm: Buffer.from(built.wasm) }];
  const driver = new ShardDriver(agents, 1, {}, { checkpointBytesMax: LARGE.length });
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  driver.ask(ONE, LARGE);
  checkpoint(driver);
  for (let i = 0; i < 3; i++) driver.checkpoint();
  expect(driver.ask(ONE, "")?.text).toBe("2");
  expect(lettersIn(driver)).toMatchObject([{ code: REFUSED }]);
});
