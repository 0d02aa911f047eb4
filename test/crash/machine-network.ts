/**
 * A switch with a network namespace for each machine, so that single links can fail. Changes the network of this process,
 * which must therefore run in a namespace of its own.
 */
import { execFileSync } from "node:child_process";
import { namespaceHolder } from "../support/power-disk.ts";

export const NETWORK = "10.77.0";
/** A hardware address that no machine has. The switch delivers its packets to none. */
const NOWHERE = "02:00:00:00:00:ff";

export class MachineNetwork {
  readonly #pids: number[] = [];

  /** The machines have the addresses from NETWORK.1 on. They end with this process. */
  static async create(machines: number): Promise<MachineNetwork> {
    const network = new MachineNetwork();
    const own = ["link set lo up", "link add switch type bridge", "link set switch up"];
    ip([], ...own, `addr add ${NETWORK}.254/24 dev switch`);
    for (let i = 0; i < machines; i++) {
      const pid = (await namespaceHolder("--net")).pid!;
      network.#pids.push(pid);
      const port = `port${i}`;
      ip([], `link add ${port} type veth peer name eth0 netns ${pid}`);
      ip([], `link set ${port} master switch up`);
      const address = `addr add ${NETWORK}.${i + 1}/24 dev eth0`;
      ip(network.via(i), "link set lo up", address, "link set eth0 up");
    }
    return network;
  }

  /** Runs the command that follows it on a machine. */
  via(machine: number): string[] {
    return ["nsenter", "-t", String(this.#pids[machine]), "-n"];
  }

  /** Drops all packets between two machines without a word. Returns a function that repairs the link. */
  cut(one: number, other: number): () => void {
    const both = (command: (to: string) => string): void => {
      ip(this.via(one), command(`${NETWORK}.${other + 1} dev eth0`));
      ip(this.via(other), command(`${NETWORK}.${one + 1} dev eth0`));
    };
    both((to) => `neigh replace ${to} lladdr ${NOWHERE} nud permanent`);
    return () => both((to) => `neigh del ${to}`);
  }
}

function ip(via: readonly string[], ...commands: string[]): void {
  const [program, ...words] = [...via, "ip", "-batch", "-"];
  execFileSync(program, words, { input: `${commands.join("\n")}\n` });
}
