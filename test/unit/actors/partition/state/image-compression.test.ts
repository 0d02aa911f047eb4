import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { ActorImages } from "../../../../../src/actors/partition/checkpoint/actor-images.ts";
import { ImagePacks } from "../../../../../src/actors/partition/state/image-packs.ts";
import type { TurnExecutor } from "../../../../../src/actors/partition/turns/turn-batch.ts";

const IDENTITY = { partition: 1, incarnation: 2, epoch: 3 };
/** Bytes that can't be compressed without a dictionary. */
const COMMON = createHash("shake256", { outputLength: 5000 }).update("common").digest();

/** Stores an image of each actor in a pack. The images differ in their first bytes. */
function stored(actors: readonly string[]) {
  const packs = new ImagePacks();
  const images = actors.map((name) => Buffer.concat([Buffer.from(name), COMMON]));
  const filled = images.map((image) => packs.add((writer) => writer.raw(image), 1, IDENTITY));
  const { content, stored } = packs.seal()!;
  const blob = Buffer.from(content);
  const pack = stored("sha256");
  const reader = new ActorImages(
    { images: packs, actorByAddress: () => undefined, clusterVersion: 1 },
    IDENTITY,
    {} as TurnExecutor,
    {
      store: () => undefined,
      canStore: () => true,
      fetch: ({ offset, length }, done) => done(blob.subarray(offset, offset + length)),
    },
  );
  /** Returns the number of images that can't be read as they were. */
  const damaged = (): number => {
    let count = 0;
    filled.forEach((ref, i) => {
      reader.read({ ...ref, pack }, (image) => {
        if (image?.equals(images[i]!) !== true) count++;
      });
    });
    return count;
  };
  return { blob, damaged };
}

describe("images of one agent", () => {
  test("share what they have in common, and are read back whole", () => {
    const { blob, damaged } = stored(["one", "two", "three", "four", "five"]);
    expect(damaged()).toBe(0);
    expect(blob.length).toBeLessThan(2.2 * COMMON.length);
  });

  test("are lost one at a time, wherever the pack is damaged", () => {
    const { blob, damaged } = stored(["one", "two", "three", "four"]);
    let most = 0;
    for (let at = 0; at < blob.length; at += at > 2 * COMMON.length ? 1 : 37) {
      blob[at]! ^= 1;
      most = Math.max(most, damaged());
      blob[at]! ^= 1;
    }
    expect(most).toBe(1);
  });
});
