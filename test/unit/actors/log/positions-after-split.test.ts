/** Positions from before a split name partitions that have lost actors since. */
import { expect, test } from "vitest";
import {
  decodeResumeToken,
  encodeResumeToken,
} from "../../../../src/actors/feeds/subscriptions/resume-token.ts";
import { Deletions, tombstoneIdOf } from "../../../../src/actors/log/index.ts";

test("the second deletion of a moved actor hides its messages in its old partition", () => {
  const message = { sender: "default/a/moved", receiver: "default/b/other" };
  const hides = (name: string, timeMs: number): boolean => {
    const tombstone = { atMs: 2000, positions: { 1: 100, 3: 900 } };
    const deletions = new Deletions(new Map([[tombstoneIdOf(name), tombstone]]));
    return deletions.hides(message, { partition: 1, timeMs }, 500);
  };
  expect([hides(message.sender, 1500), hides(message.sender, 2500)]).toEqual([true, false]);
  // An agent has a position of its own in each partition.
  expect(hides("default/a", 1500)).toBe(false);
});

test("a resume token from before a split has expired", () => {
  const token = encodeResumeToken({ frames: [5, 6], partition: 1, messages: 0 }, 7);
  expect(decodeResumeToken(token, 2, 7).frames).toEqual([5, 6]);
  const failing = (partitions: number, code: string): void =>
    expect(() => decodeResumeToken(token, partitions, 7)).toThrow(
      expect.objectContaining({ code }),
    );
  failing(8, "RESUME_TOKEN_EXPIRED");
  failing(1, "INVALID_ARGUMENT");
});
