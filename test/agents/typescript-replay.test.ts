/** The memory of a TypeScript agent is restored byte for byte. */
import { createHash } from "node:crypto";
import { beforeAll, describe, expect, test } from "vitest";
import { compileManifest } from "../../src/actors/agent/manifest.ts";
import type { Actor, Handler } from "../../src/actors/partition/state/actor.ts";
import { PendingMessage } from "../../src/actors/partition/state/pending-message.ts";
import { replayHandlers, replayedHandler } from "../../src/actors/partition/turns/open-handlers.ts";
import { deployPipeline } from "../../src/compile/pipeline/pipeline.ts";
import { GUEST_ADAPTERS } from "../../src/actors/wasm/guest-adapters.ts";
import { EffectRing } from "../../src/actors/message/effects.ts";
import { FLAG_REPLY, FLAG_WANTS_REPLY } from "../../src/actors/message/envelope-codes.ts";
import { encodeEnvelope } from "../../src/actors/message/envelope.ts";
import { WasmInstance } from "../../src/actors/wasm/instance.ts";
import { compileTypeScript } from "../../src/compile/languages/typescript.ts";
import { readQuickJs } from "../../src/actors/wasm/quickjs/interpreter.ts";
import type { LoadedModule } from "../../src/actors/wasm/loaded-module.ts";
import { decodeDelta } from "../../src/actors/wasm/memory-delta.ts";
import { TurnContext } from "../../src/actors/wasm/host/turn-context.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { SeededRandom } from "../../src/base/random.ts";
import { typeScriptFixture } from "../support/typescript-agent.ts";
import { manifest } from "../support/wire.ts";

const { limits } = loadConfig({});
const MANIFEST = compileManifest(manifest("script"), limits, true);
const ADDRESS = "default/script/one";
const FUEL = BigInt(MANIFEST.limits.fuelPerMessage);

async function load(): Promise<LoadedModule> {
  const bundled = await compileTypeScript(typeScriptFixture(), limits.bundleBytesMax);
  if (bundled.kind === "failed") throw new Error(JSON.stringify(bundled.findings));
  const { program: text, sourceMap } = bundled;
  const program = { guestKind: "quickjs", text, sourceMap } as const;
  const outcome = deployPipeline(readQuickJs(), MANIFEST.limits, limits, program);
  if (!outcome.passed) throw outcome.refusal;
  const { module, guestKind, template } = outcome.code;
  const base = createHash("sha256").update(module.bytes).digest("hex");
  return {
    module: new WebAssembly.Module(Uint8Array.from(module.bytes)),
    guestKind,
    globals: module.info.mutableGlobals.map(({ exportName }) => exportName),
    replayOnly: module.info.replayOnly,
    template: decodeDelta(template!, base),
    sourceMap,
  };
}

/** Runs turns of one actor whose state and timers nobody keeps. */
class Bench {
  private readonly loaded: LoadedModule;
  private readonly turn = new TurnContext(new EffectRing(1 << 20), [], 8);
  private readonly imports: WebAssembly.Imports;
  private readonly handlers = new Map<number, Handler>();
  instance: WasmInstance;

  constructor(loaded: LoadedModule) {
    this.loaded = loaded;
    this.imports = GUEST_ADAPTERS.quickjs.imports(this.turn);
    this.instance = this.fresh();
    this.instance.advance(loaded.template!);
  }

  private fresh(): WasmInstance {
    const instance = new WasmInstance(this.loaded, this.imports);
    this.turn.beginInitialisation(instance);
    return instance;
  }

  /** Goes on in a new instance. */
  move(): void {
    const image = this.instance.image();
    this.instance = this.fresh();
    this.instance.restore(image);
  }

  /** Runs a turn. Returns how it ended, and its effects. */
  run(number: number, text: string, flags: number, correlation = 0): string {
    const { turn, instance } = this;
    const envelope = encodeEnvelope({
      flags,
      id: `m${number}`,
      sender: "default/other/one",
      receiver: ADDRESS,
      contentType: "text/plain",
      content: Buffer.from(text),
      correlation: BigInt(correlation),
    });
    const rootSeq = correlation / 10;
    const message = new PendingMessage(number, flags, envelope, 0, envelope.length, -1, rootSeq);
    turn.ring.cursor = 0;
    turn.memory = instance;
    turn.idPrefix = Buffer.alloc(16, 1);
    turn.sendNo = number * 10;
    turn.replayState = new Map();
    turn.nowMs = 1_000_000 + number;
    turn.random.reseed(number);
    const actor = {
      address: ADDRESS,
      addressBytes: Buffer.from(ADDRESS),
      timers: new Map(),
      state: new Map(),
    };
    const revision = { manifest: MANIFEST } as typeof turn.revision;
    const { handlers } = this;
    turn.begin(
      actor as unknown as Actor,
      message,
      replayedHandler(handlers, message),
      revision,
      handlers,
    );
    instance.begin(FUEL);
    const result = instance.adapter.deliver(envelope, 0, envelope.length);
    replayHandlers(handlers, message, result === 1, turn.ring.bytes, 0, turn.ring.cursor);
    return `${result} ${turn.ring.bytes.toString("latin1", 0, turn.ring.cursor)}`;
  }
}

describe("memory", () => {
  let loaded: LoadedModule;
  beforeAll(async () => {
    loaded = await load();
  });

  test("is the same, and does the same, however often it moves into new instances", () => {
    const random = new SeededRandom(7);
    const still = new Bench(loaded);
    const moved = new Bench(loaded);
    const verbs = ["count", "note x", "seen", "shout abc", "json y", "globals", "state", "early"];
    const asked: number[] = [];
    for (let n = 1; n <= 40; n++) {
      if (random.nextFloat() < 0.1) moved.move();
      const verb = verbs[Math.floor(random.nextFloat() * verbs.length)]!;
      const kind = random.nextFloat();
      const answers = kind > 0.8 ? asked.shift() : undefined;
      const turn: [string, number, number?] =
        answers !== undefined
          ? ["answer", FLAG_REPLY, answers]
          : kind > 0.5
            ? [verb, FLAG_WANTS_REPLY]
            : kind > 0.3
              ? ["ask default/other/two hello", FLAG_WANTS_REPLY]
              : ["sleep 5", 0];
      if (turn[0].startsWith("ask")) asked.push(n * 10);
      expect(moved.run(n, ...turn)).toBe(still.run(n, ...turn));
    }
    expect(asked.length).toBeGreaterThan(0);
    expect(moved.instance.image()).toEqual(still.instance.image());
  });

  test("goes over to another version through its hooks", () => {
    const before = new Bench(loaded);
    before.run(1, "count", 0);
    before.run(2, "count", 0);
    const state = before.instance.adapter.exportState();
    expect(state?.toString("latin1")).toBe('\x01\x02\0\0\0[]{"count":2}');
    const after = new Bench(loaded);
    after.run(1, "note x", 0);
    expect(after.instance.adapter.importState(state!)).toBe(true);
    expect(after.run(2, "count", FLAG_WANTS_REPLY)).toMatch(/3\0*$/);
  });
});
