/**
 * The servers outside, and the gateway that calls them (src/actors/egress/http-gateway.ts).
 *
 * 1. A request that must not be repeated reaches its server at most once.
 * 2. A response that has begun to arrive is lost with its connection. It does not begin again.
 * 3. Each request is whole, also if the log has only its start.
 */
import type { HttpCall } from "../../src/actors/egress/http-gateway.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { EPHEMERAL } from "./agents.ts";
import type { Coverage } from "./coverage.ts";
import { EXIT_CORRECTNESS, SimFailure } from "./failure.ts";
import { contentOf, type Plan } from "./plan.ts";

/** Keys of the addresses of a server that repeats change nothing at, and of one that does something for each request. */
export const SERVERS = ["reads", "pays"] as const;
/** Key of the address of a server whose responses are piped to clients. */
export const SPEAKER = "speaks";

export interface OutsidePorts {
  readonly coverage: Coverage;
  readonly random: SeededRandom;
  /** Whether the log may have lost the entry that says that a request leaves. */
  hasLostTail(): boolean;
  /** Called when a promise is broken. An error of a call would only reach the agent. */
  failed(error: Error): void;
}

export class Outside {
  private readonly ports: OutsidePorts;
  /** Ids of the requests that must not be repeated and that have reached their server. */
  private readonly done = new Set<string>();
  /** Ids of the requests whose responses have begun. */
  private readonly begun = new Set<string>();

  constructor(ports: OutsidePorts) {
    this.ports = ports;
  }

  /** Makes a request of a node. `pause` lets time pass, and never resolves if the node ends meanwhile. */
  async call(
    { id, agent, request, mayHaveLeft, recordDeparture, piped }: HttpCall,
    pause: (delayMs: number) => Promise<void>,
  ): Promise<Uint8Array> {
    const { coverage, random } = this.ports;
    const server = this.serverOf(Buffer.from(request).toString());
    await pause(random.below(20));
    if (server === "pays") {
      if (mayHaveLeft) {
        coverage.hit("outcome of an HTTP request unknown");
        throw new CaxtonError("OUTCOME_UNKNOWN");
      }
      await recordDeparture(true);
      await pause(random.below(20));
      // An ephemeral actor forgets its requests, and their ids may be used again after a crash.
      const isKnown = agent !== EPHEMERAL && !this.ports.hasLostTail();
      if (isKnown && this.done.has(id)) {
        this.ports.failed(
          new SimFailure(EXIT_CORRECTNESS, `the request ${id} reached its server twice`),
        );
      }
      if (isKnown) this.done.add(id);
    }
    if (server === SPEAKER) {
      if (this.begun.has(id)) {
        coverage.hit("rest of an HTTP response lost");
        throw new CaxtonError("OUTCOME_UNKNOWN");
      }
      this.begun.add(id);
      for (let pieces = random.below(5); pieces > 0; pieces--) {
        piped(Buffer.from(`${pieces} to come`));
        await pause(random.below(50));
      }
    }
    coverage.hit("HTTP request made");
    await pause(random.below(300));
    if (random.chance(0.1)) throw new CaxtonError("HTTP_CALL_FAILED");
    return Buffer.from("HTTP/1.1 200 OK\r\n\r\n");
  }

  private serverOf(request: string): string | undefined {
    const [json = ""] = request.split("\n", 1);
    const plan = json.endsWith("}") ? (JSON.parse(json) as Plan) : undefined;
    if (plan === undefined || request !== contentOf(plan)) {
      this.ports.failed(new SimFailure(EXIT_CORRECTNESS, `the request ${json} has no end`));
      return undefined;
    }
    return plan.padding?.trimEnd();
  }
}
