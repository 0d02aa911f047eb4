/** Measures overlapping sends through each client library: on a stream, and as single calls to a release that has none. */
import { join } from "node:path";
import { Driver } from "../../test/clients/driver.ts";
import { install, type Language, LANGUAGES } from "../../test/clients/languages.ts";
import { fixtureModule, manifest } from "../../test/support/wire.ts";
import { launcherOf } from "../../test/upgrade/versions.ts";
import { cpuSecondsOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { LAUNCHER, ServerProcess } from "../harness/server-process.ts";
import { Wire } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

export interface ClientsOptions extends ScenarioOptions {
  readonly before: string;
}

const RECEIVERS = Array.from({ length: 100 }, (_, key) => `default/adder/${key}`);
const IN_FLIGHT = 1000;
/** Each send in flight takes a thread there. */
const IN_FLIGHT_OF_THREADS = 64;
/** The sends of one command of the driver take at least this long. */
const ROUND_MS = 500;

export async function clients(
  options: ClientsOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { directory, before, say } = options;
  const launchers = { stream: LAUNCHER, single: launcherOf(before) };
  for (const library of new Set(LANGUAGES.map((language) => language.library))) {
    say(`installing the library ${library}`);
    await install(library, join(directory, library));
  }
  const figures: Record<string, number> = {};
  const ratios: Record<string, number> = {};
  for (const language of LANGUAGES) {
    say(language.name);
    const name = language.name.replace("-", "_");
    for (const [way, launcher] of Object.entries(launchers)) {
      const { perSecond, cpuUs, serverCpuUs } = await measure(
        language,
        launcher,
        `${name}-${way}`,
        options,
      );
      figures[`${name}_${way}_per_second`] = perSecond;
      figures[`${name}_${way}_client_cpu_us`] = cpuUs;
      figures[`${name}_${way}_server_cpu_us`] = serverCpuUs;
    }
    ratios[`${name}_stream_to_single`] =
      figures[`${name}_stream_per_second`]! / figures[`${name}_single_per_second`]!;
  }
  return { figures, ratios };
}

async function measure(
  language: Language,
  launcher: string,
  folder: string,
  { directory, seconds }: ClientsOptions,
) {
  const server = await ServerProcess.start(
    join(directory, folder),
    ["workers.count=1"],
    1,
    launcher,
  );
  const wire = new Wire(server.endpoint);
  // The tests switch Java's optimizing compiler off.
  const command = language.driver.filter((word) => !word.startsWith("-XX:TieredStopAtLevel"));
  const driver = new Driver(command, join(directory, language.library));
  try {
    await wire.deploy(manifest("adder"), { $case: "module", value: fixtureModule("adder") });
    const client = await driver.connect({ endpoints: [server.endpoint] });
    const width = language.name === "python" ? IN_FLIGHT_OF_THREADS : IN_FLIGHT;
    let [count, total] = [width, 0];
    const sendFor = async (forSeconds: number) => {
      const [startMs, startCpu, first] = [performance.now(), cpuSecondsOf(driver.pid), total];
      const startServerCpu = server.cpuSeconds();
      while (performance.now() - startMs < forSeconds * 1000) {
        const roundMs = performance.now();
        await client("sendMany", { receivers: RECEIVERS, count, width });
        total += count;
        if (performance.now() - roundMs < ROUND_MS) count *= 2;
      }
      const cpuUs = ((cpuSecondsOf(driver.pid) - startCpu) * 1e6) / (total - first);
      const serverCpuUs = ((server.cpuSeconds() - startServerCpu) * 1e6) / (total - first);
      return {
        serverCpuUs,
        perSecond: ((total - first) * 1000) / (performance.now() - startMs),
        cpuUs,
      };
    };
    // Warms up.
    await sendFor(seconds);
    const measured = await sendFor(seconds);
    const counted = await countedBy(wire);
    if (counted !== total) throw new Error(`the actors counted ${counted} of ${total} messages`);
    return measured;
  } finally {
    driver.kill();
    wire.close();
    await server.kill();
  }
}

async function countedBy(wire: Wire): Promise<number> {
  const replies = await Promise.all(RECEIVERS.map((to) => wire.ask(to, Buffer.from("0"))));
  const counts = replies.map((reply) => Number(Buffer.from(reply).toString().split(" ")[1]) - 1);
  return counts.reduce((sum, count) => sum + count, 0);
}
