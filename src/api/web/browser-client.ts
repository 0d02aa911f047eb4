/** Serves the browser client to pages, which need no build then. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { asset } from "../../base/assets.ts";

const PATH = "/agents/caxton.js";

let script: Promise<string> | undefined;

export function wantsBrowserClient({ pathname }: URL, { method }: IncomingMessage): boolean {
  return pathname === PATH && (method === "GET" || method === "HEAD");
}

export async function sendBrowserClient(response: ServerResponse): Promise<void> {
  const text = await (script ??= compile());
  response.writeHead(200, {
    "content-type": "text/javascript; charset=utf-8",
    "cache-control": "max-age=300",
    // The script is public, and pages of any origin import it.
    "access-control-allow-origin": "*",
    "x-content-type-options": "nosniff",
  });
  response.end(text);
}

async function compile(): Promise<string> {
  try {
    const { runBundler } = await import("../../base/bundling/bundling.ts");
    const { text } = await runBundler({
      // Keeps the path of the installation out of the script's comments.
      absWorkingDir: asset("sdk"),
      entryPoints: ["browser/caxton.ts"],
      globalName: "caxton",
      // Ignores the tsconfig.json of any folder around the installation.
      tsconfigRaw: {},
    });
    return `${text}export const { cancel, connect, Room } = caxton;\n`;
  } catch (error) {
    script = undefined;
    throw error;
  }
}
