/** The page of `npm run assistant`, which its agent serves. */
import { expect, onTestFinished, test } from "vitest";
import { startModel } from "../../examples/assistant/model.ts";
import { Assistant } from "../../examples/assistant/parts.ts";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { startChromium } from "../support/chromium.ts";

test("streams an answer, and keeps it and a pending approval over a reload and a kill", async () => {
  const goOn = Promise.withResolvers<undefined>();
  const url = await startModel(async (said, say) => {
    if (said.length > 2) return;
    say("Let me <b>see</b>");
    await goOn.promise;
  });
  const [assistant, browser] = await Promise.all([
    Assistant.start(temporaryFolder(), { url, name: "stand-in", key: "none" }),
    startChromium(),
  ]);
  onTestFinished(async () => {
    assistant.caxton.close();
    await Promise.all([browser.close(), assistant.node.kill()]);
    removeFolders();
  });
  const page = await browser.newPage();
  const shown = (selector: string) => expect.poll(() => page.locator(selector).allInnerTexts());
  await page.goto(assistant.page);
  await page.fill("#text", "Please open a ticket: <i>more</i>");
  await page.press("#text", "Enter");
  await shown(".answer").toEqual(["Let me <b>see</b>"]);
  await page.reload();
  await shown(".answer").toEqual(["Let me <b>see</b>"]);

  goOn.resolve(undefined);
  await shown(".approval:visible b").toEqual(["<i>more</i>"]);
  await page.reload();
  await shown(".approval:visible b").toEqual(["<i>more</i>"]);
  await assistant.node.kill();
  await page.getByRole("button", { name: "Approve" }).click();
  await assistant.restart();
  await shown(".done .answer").toEqual(["Opened ticket 1: <i>more</i>"]);
  await page.reload();
  await shown(".question, .done .answer").toEqual([
    "Please open a ticket: <i>more</i>",
    "Opened ticket 1: <i>more</i>",
  ]);
  await shown(".approval:visible").toEqual([]);
});
