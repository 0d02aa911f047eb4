/** The command `support bundle` collects the data for a bug report in one file. */
import { writeFileSync } from "node:fs";
import { createTarGzip } from "nanotar";
import { ensureError } from "../../src/base/errors.ts";
import { keyHider } from "../../src/base/hidden-keys.ts";
import { printableJson } from "../../src/base/printable.ts";
import { VERSION } from "../../src/base/version.ts";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { note } from "../output.ts";
import { collectPages } from "../paging.ts";
import { plain } from "../plain.ts";
import { publicAgent } from "../private-data.ts";
import { Command } from "../session.ts";
import { UsageError } from "../usage-error.ts";

const DEAD_LETTERS_MAX = 100;
const ACTORS_MAX = 20;
const EVERY_AGENT = { namespace: "", pageSize: 1000, pageToken: "" };

interface BundlePart {
  readonly name: string;
  readonly read: (client: CaxtonClient) => Promise<unknown>;
}

const PARTS: readonly BundlePart[] = [
  { name: "nodes.json", read: ({ node }) => node.listNodes({}) },
  { name: "config.json", read: ({ node }) => node.getConfig({}) },
  {
    name: "supervisor.json",
    read: ({ supervisor }) => supervisor.getTree({ actorsMax: ACTORS_MAX }),
  },
  { name: "dead-letters.json", read: deadLetters },
  { name: "cluster.json", read: ({ cluster }) => cluster.getCluster({}) },
];

export function supportCommand(): Command {
  const command = new Command("support").description("collect data for a bug report");
  command
    .command("bundle")
    .description(
      "write versions, configuration, status, metrics and the newest log lines of a server to a file; has what agents log, except for deleted actors, but no messages or state",
    )
    .option("--file <path>", "path of the .tar.gz file (default: a name with node and time)")
    .inSession(async ({ client, printer }, { file }: { file?: string }) => {
      // Reads the version outside PARTS, so that the command fails if the server can't be reached.
      const version = await client.node.getVersion({});
      const { nodeId = "node" } = (await client.node.getStatus({})).status ?? {};
      const { files, failures } = await collect(client);
      files.set("versions.json", json({ client: VERSION, server: version }, String));
      if (failures.length > 0) files.set("failures.txt", `${failures.join("\n")}\n`);
      for (const failure of failures) note(`left out: ${failure}`);
      const at = new Date().toISOString().slice(0, 19).replaceAll(":", "");
      const path = file ?? `caxton-support-${nodeId}-${at}.tar.gz`;
      await write(path, files);
      printer.sentence(`Wrote ${path}. Check it for private data before you share it.`, {
        path,
        files: [...files.keys()].sort(),
      });
    });
  return command;
}

async function collect(
  client: CaxtonClient,
): Promise<{ files: Map<string, string>; failures: string[] }> {
  const files = new Map<string, string>();
  const failures: string[] = [];
  let hide = keyHider([]);
  const attempt = async (name: string, work: () => Promise<void>): Promise<void> => {
    try {
      await work();
    } catch (error) {
      failures.push(`${name}: ${hide(ensureError(error).message)}`);
    }
  };
  await attempt("agents.json", async () => {
    const { agents } = await client.agents.listAgents(EVERY_AGENT);
    hide = keyHider(agents.flatMap(({ manifest }) => manifest ?? []));
    files.set("agents.json", json(agents.map(publicAgent), hide));
  });
  for (const { name, read } of PARTS) {
    await attempt(name, async () => void files.set(name, json(await read(client), hide)));
  }
  await attempt("diagnostics", async () => {
    const { metrics, logLines, ...machine } = await client.node.getDiagnostics({});
    files.set("metrics.txt", metrics);
    files.set("server.log", logLines.map((line) => json(JSON.parse(line), hide, 0)).join(""));
    files.set("machine.json", json(machine, hide));
  });
  return { files, failures };
}

/**
 * Returns dead letters without their messages, because messages are private. Keeps the receiver and the id of each
 * message.
 */
async function deadLetters({ deadLetters: service }: CaxtonClient): Promise<unknown> {
  return collectPages(
    DEAD_LETTERS_MAX,
    async (pageSize, pageToken) => {
      const { deadLetters, nextPageToken } = await service.listDeadLetters({ pageSize, pageToken });
      const items = deadLetters.map(({ message, ...letter }) => {
        return { ...letter, receiver: message?.receiver, messageId: message?.id };
      });
      return { items, nextPageToken };
    },
    `The bundle has only the first ${DEAD_LETTERS_MAX} dead letters.`,
  );
}

async function write(path: string, files: ReadonlyMap<string, string>): Promise<void> {
  const entries = [...files]
    .sort()
    .map(([name, data]) => ({ name: `caxton-support/${name}`, data }));
  const bytes = await createTarGzip(entries, { attrs: { mode: "600" } });
  try {
    writeFileSync(path, bytes, { flag: "wx", mode: 0o600 });
  } catch (error) {
    throw new UsageError(`Can't write ${path}: ${ensureError(error).message}`);
  }
}

/** Hides keys before the texts are escaped, because an escaped key would not be found. */
function json(value: unknown, hide: (text: string) => string, indent = 2): string {
  const hiding = (_: string, inner: unknown): unknown =>
    typeof inner === "string" ? hide(inner) : inner;
  return `${printableJson(JSON.stringify(plain(value), hiding, indent))}\n`;
}
