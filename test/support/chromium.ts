/** Starts a headless Chromium that can reach only this machine. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { type Browser, chromium } from "playwright-core";

export function startChromium(): Promise<Browser> {
  const script = join(import.meta.dirname, "../../scripts/chromium.sh");
  const path = execFileSync("sh", [script], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  return chromium.launch({
    executablePath: path.trim(),
    // Playwright turns off updates and background requests. These rules leave no other name or address that resolves.
    args: [
      "--host-resolver-rules=MAP *.localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
      ...["--no-proxy-server", "--disable-quic", "--disable-gpu"],
    ],
  });
}
