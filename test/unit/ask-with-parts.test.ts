/** A quick test for the mutant. test/clients has the whole behaviour, for all libraries. */
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { laggingNode } from "../clients/refusing-node.ts";

test("an ask waits for parts that all lag behind the reply, and fails if they break off", async () => {
  const lag = { early: [], late: ["only"], lagMs: 1500, replyFollows: true, isCut: true } as const;
  const caxton = connect({ endpoint: await laggingNode("late", lag) });
  onTestFinished(() => caxton.close());
  const parts: string[] = [];
  const asked = caxton.ask("default/a", "", { id: "late", onPart: ({ text }) => parts.push(text) });
  await expect(asked).rejects.toMatchObject({ code: "DATA_LOSS" });
  expect(parts).toEqual(["only"]);
});

test("an error of the events is the cause of the failure, and one of onPart is the failure", async () => {
  const ask = async (onPart: () => void) => {
    const lag = { early: ["first"], late: [], lagMs: 0, fails: true } as const;
    const caxton = connect({ endpoint: await laggingNode("cut", lag) });
    onTestFinished(() => caxton.close());
    return caxton.ask("default/a", "", { id: "cut", onPart });
  };
  const cause = { code: "RESUME_TOKEN_EXPIRED", noEffect: true };
  await expect(ask(() => undefined)).rejects.toMatchObject({
    code: "DATA_LOSS",
    noEffect: false,
    cause,
  });
  const own = new Error("own");
  await expect(
    ask(() => {
      throw own;
    }),
  ).rejects.toBe(own);
});
