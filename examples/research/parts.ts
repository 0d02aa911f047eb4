/** Starts the parts of the example: a node with two agents, and the programs of two queues. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type CaxtonClient, CaxtonError, connect } from "../../sdk/client-ts/index.ts";
import { deployFolder, type Model, modelPlace, modelSpec } from "../assistant/agents.ts";
import { NodeProcess } from "../wordcount/node-process.ts";
import { archive, createTables, type Finding } from "./archive.ts";

const HERE = import.meta.dirname;
const PYTHON_CLIENT = join(HERE, "../../sdk/client-python");
const POLL_MS = 100;

export interface Study {
  readonly question: string;
  readonly documents: Readonly<Record<string, string>>;
}

/** The value of the key `status` in a lead's key-value state. */
export interface Status {
  readonly step: "working" | "waiting" | "filed" | "cancelled" | "failed";
  readonly findings?: readonly Finding[];
  /** A POST to this path approves the findings. */
  readonly path?: string;
  readonly reason?: string;
}

export interface Owner {
  readonly folder: string;
  /** Called with each part that must end with the example. */
  add(part: { kill(): Promise<void> }): void;
}

/** Returns the path of a Python with pandas. The first call installs the packages. */
export function installPython(): string {
  const packages = readFileSync(join(HERE, "requirements.txt"), "utf8").trim().split("\n");
  const args = [join(PYTHON_CLIENT, "tools.sh"), "research", ...packages];
  try {
    const folder = execFileSync("sh", args, {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "inherit"],
    });
    return join(folder.trim(), "python");
  } catch {
    throw new Error(
      "pandas can't be installed. The example needs python3, version 3.15 or newer, with venv.",
    );
  }
}

export class Research {
  readonly caxton: CaxtonClient;
  readonly node: NodeProcess;
  /** Rejects when a part has ended. */
  readonly #failed: Promise<never>;

  private constructor(caxton: CaxtonClient, node: NodeProcess, failed: Promise<never>) {
    [this.caxton, this.node, this.#failed] = [caxton, node, failed];
    failed.catch(() => undefined);
  }

  static async start(
    owner: Owner,
    python: string,
    model: Model,
    database: string,
  ): Promise<Research> {
    await createTables(database);
    const place = { folder: owner.folder, grpcPort: 0, storage: "embedded" } as const;
    const node = new NodeProcess({ ...place, ...modelPlace(model) });
    owner.add(node);
    const endpoint = await node.ready;
    const caxton = connect({ endpoint });
    // The program ends with its standard input, so it does not outlast this process.
    const figures = spawn(python, [join(HERE, "figures.py"), endpoint], {
      stdio: ["pipe", "inherit", "inherit"],
      env: { ...process.env, PYTHONPATH: join(PYTHON_CLIENT, "src"), PYTHONDONTWRITEBYTECODE: "1" },
      detached: true,
    });
    owner.add({ kill: () => Promise.try(() => void figures.kill("SIGKILL")) });
    owner.add({ kill: () => Promise.try(() => caxton.close()) });
    await deployFolder(caxton, join(HERE, "worker"), { spec: modelSpec(model) });
    await deployFolder(caxton, join(HERE, "lead"));
    await caxton.serve("default/archive", (task) => archive(database, task)).ready;
    const ends = [
      node.ended.then(() => "the node"),
      once(figures, "exit").then(() => "figures.py"),
    ];
    const failed = Promise.race(ends).then((part) =>
      Promise.reject(new Error(`${part} has ended`)),
    );
    return new Research(caxton, node, failed);
  }

  /** The study's name is the key of its lead, and the id of its message. */
  async begin(name: string, study: Study): Promise<void> {
    await this.caxton.send(leadOf(name), study, { id: name });
  }

  async approve({ path }: Status): Promise<void> {
    const { status } = await fetch(`http://${await this.node.rest}${path!}`, { method: "POST" });
    if (status !== 204) throw new Error("the study no longer waits for an approval");
  }

  async cancel(name: string): Promise<void> {
    await this.caxton.cancel(leadOf(name), name);
  }

  /** Resolves when the study has begun, and is at none of the steps. */
  async statusAfter(name: string, ...steps: Status["step"][]): Promise<Status> {
    for (;;) {
      const status = await Promise.race([this.#failed, this.#statusOf(name)]);
      if (status !== undefined && !steps.includes(status.step)) return status;
      await delay(POLL_MS);
    }
  }

  async #statusOf(name: string): Promise<Status | undefined> {
    try {
      const { entry } = await this.caxton.state.getState({ address: leadOf(name), key: "status" });
      return JSON.parse(Buffer.from(entry!.value).toString()) as Status;
    } catch (error) {
      if (error instanceof CaxtonError && error.code === "STATE_NOT_FOUND") return undefined;
      throw error;
    }
  }
}

export function leadOf(name: string): string {
  return `default/lead/${name}`;
}
