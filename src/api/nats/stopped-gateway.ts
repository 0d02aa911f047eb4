/** Examines and closes the gateway of a server whose nodes must be stopped. */
import { type JetStreamManager, jetstreamManager } from "@nats-io/jetstream";
import { type NatsConnection, RequestError } from "@nats-io/transport-node";
import type { StreamPosition } from "../../actors/contract/index.ts";
import { apiPrefixOf } from "../../base/config/config-nats.ts";
import type { Config } from "../../base/config/config-schema.ts";
import {
  type GatewaySubjects,
  gatewaySubjectsOf,
  nodeSubjectsOf,
} from "../../base/nats/subjects.ts";
import { untilAnswered } from "./outages.ts";
import { isPositionIn, sendStreamOf } from "./send-stream.ts";
import { PING_SUBJECT } from "./service-info.ts";
import { infoOf, withoutTransform } from "./streams.ts";

/** NATS reports at once that nobody listens. Listeners need not answer. */
const PROBE_MS = 2000;

export class StoppedGateway {
  readonly #connection: NatsConnection;
  readonly #nats: Config["storage"]["nats"];
  readonly #subjects: GatewaySubjects;

  constructor(connection: NatsConnection, nats: Config["storage"]["nats"]) {
    this.#connection = connection;
    this.#nats = nats;
    this.#subjects = gatewaySubjectsOf(nats.cluster);
  }

  /** Whether a gateway listens, or a node of a cluster that may still be starting. */
  async isInUse(): Promise<boolean> {
    const probes = [PING_SUBJECT, nodeSubjectsOf(this.#nats.cluster).allNodes].map((subject) =>
      this.#connection.request(subject, "", { timeout: PROBE_MS }).then(
        () => true,
        (error: unknown) => !(error instanceof RequestError && error.isNoResponders()),
      ),
    );
    return (await Promise.all(probes)).includes(true);
  }

  /** Gives the send stream a subject that no client may use, as a restore does. A starting gateway sets the stream up again. */
  async closeSends(): Promise<void> {
    const { sendStream: name, restoring } = this.#subjects;
    const closed = withoutTransform({ subjects: [`${restoring(name)}.>`] });
    await this.#withStream((jsm) => jsm.streams.update(name, closed));
  }

  /** Errs towards true, if the stream may have lost messages and used their numbers again. */
  async hasWaitingSends(partition: number, position: StreamPosition): Promise<boolean> {
    const found = await this.#withStream(async (jsm) => {
      const stream = sendStreamOf(jsm, this.#subjects);
      const state = await stream.state();
      const { incarnation, floor, upToS } = position;
      const isSame = isPositionIn(state, incarnation, upToS);
      if (isSame && upToS > 0 && (await stream.firstSince(partition, upToS + 1))) return true;
      const restored = state.earlier.find((each) => each.incarnation === incarnation);
      return stream.hasAfter(partition, isSame ? floor : Math.min(floor, restored?.upTo ?? 0));
    });
    return found === true;
  }

  /** Does nothing if no node has created the send stream yet. */
  #withStream<T>(work: (jsm: JetStreamManager) => Promise<T>): Promise<T | undefined> {
    return untilAnswered(async () => {
      const options = { apiPrefix: apiPrefixOf(this.#nats), checkAPI: false };
      const jsm = await jetstreamManager(this.#connection, options);
      return (await infoOf(jsm, this.#subjects.sendStream)) && work(jsm);
    });
  }
}
