/** Opens windows of the console. A test fails if one of them has an error, breaks its policy, or calls another origin. */
import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { settled } from "../support/console.ts";

export async function openWindow(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const context = await browser.newContext(options);
  const page = await context.newPage();
  const faults: string[] = [];
  page.on("pageerror", ({ message }) => faults.push(message));
  page.on(
    "console",
    (line) => /Content Security Policy|Trusted/.test(line.text()) && faults.push(line.text()),
  );
  onTestFinished(async () => {
    await context.close();
    expect(faults).toEqual([]);
  });
  await page.goto(url);
  return page;
}

export async function logIn(page: Page, token: string): Promise<Page> {
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Log out" }).waitFor();
  await settled(page);
  return page;
}

export function card(page: Page, name: string): Locator {
  return page.getByRole("region", { name });
}

export function textOf(locator: Locator) {
  // Each look takes CPU time from the browser.
  return expect.poll(async () => (await locator.allInnerTexts()).join("\n"), { interval: 100 });
}

/** Confirms the dialog of an action with the keyboard. Resolves with the command that it has shown. */
export async function confirm(within: Locator | Page, name: string): Promise<string> {
  await within.getByRole("button", { name, exact: true }).press("Enter");
  const dialog = within.getByRole("dialog");
  const button = dialog.getByRole("button", { name, exact: true, disabled: false });
  await button.waitFor();
  const command = await dialog.locator(".command code").innerText();
  await button.press("Enter");
  await dialog.waitFor({ state: "detached" });
  return command;
}
