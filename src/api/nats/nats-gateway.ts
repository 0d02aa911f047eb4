/**
 * Lets NATS clients send messages, ask agents and receive events without a Caxton library. docs/clients/nats.md is the guide
 * for these clients.
 *
 * JetStream stores a published message in the send stream. A `SendConsumer` reads the message and passes it to the
 * kernel's `Ingress`, which forwards it to the receiver's partition. When the message is durable in the partition's
 * log, the kernel notifies `SendConsumers`, which trims the stream.
 */
import { jetstream, type JetStreamClient, jetstreamManager } from "@nats-io/jetstream";
import { type NatsConnection, nuid } from "@nats-io/transport-node";
import { supports } from "../../base/cluster-version.ts";
import { apiPrefixOf } from "../../base/config/config-nats.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { OwnServerClients } from "../../base/nats/client-policy.ts";
import { gatewaySubjectsOf } from "../../base/nats/subjects.ts";
import { systemScheduler } from "../../base/scheduler.ts";
import { Throttle } from "../../base/throttle.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { maxPayloadOf } from "../../base/nats/max-payload.ts";
import type { Storage } from "../../storage/index.ts";
import type { ApiContext } from "../request.ts";
import { clusterVersionOf } from "../service/granting.ts";
import { accountOf } from "./account.ts";
import { AskService } from "./ask-service.ts";
import { ClientAccess } from "./client-access.ts";
import { DeadLetters } from "./dead-letters.ts";
import { eraseStreams } from "./erase-streams.ts";
import { EventPublisher } from "./event-publisher.ts";
import { watchBacklogs } from "./backlog-watch.ts";
import { KnownLetters } from "./known-letters.ts";
import { untilAnswered } from "./outages.ts";
import { SendConsumers } from "./send-consumers.ts";
import { sendStreamOf } from "./send-stream.ts";
import { SenderProofs } from "./sender-proofs.ts";
import type { ConsumerPorts } from "./stream-consumer.ts";
import { originOf, setUpStreams, STREAM_SIZES, type StreamSizes } from "./streams.ts";
import { TopicConsumer } from "./topic-consumer.ts";
import { TopicOverflow } from "./topic-overflow.ts";
import { Topics } from "./topics.ts";
import { type UserMessagePorts, UserMessages } from "./user-messages.ts";

export interface NatsGatewayOptions {
  /** Connection of a NATS user with all permissions. It stays open when the gateway stops. */
  readonly connection: NatsConnection;
  readonly api: ApiContext;
  readonly records: Storage["records"];
  /** Undefined if the node has no nats-server of its own. */
  readonly clients?: OwnServerClients | undefined;
  readonly cluster: string;
  /** Number of replicas of the gateway's streams. */
  readonly replicas: number;
  readonly sizes?: Partial<StreamSizes>;
}

export interface NatsGateway {
  /** Accepts no more messages, and finishes the messages in flight. */
  stop(): Promise<void>;
}

/**
 * Name of the gateway as a consumer of events. The kernel stores the position of each event consumer under its name.
 */
export const EVENT_CONSUMER = "nats";
const ASK_DRAIN_MS = 5000;
const FLUSH_MS = 1000;
const WARN_EVERY_MS = 10_000;
/**
 * Timeout of requests to the JetStream API. It is short, because a server that has just started may miss the first
 * request.
 */
const API_TIMEOUT_MS = 2000;

export async function startNatsGateway(options: NatsGatewayOptions): Promise<NatsGateway> {
  const { connection, api, cluster, replicas } = options;
  const { kernel, log } = api;
  const { storage } = api.config.current;
  const { count: partitions } = api.config.current.partitions;
  const hasOwnServers = storage.nats.managed;
  const subjects = gatewaySubjectsOf(cluster);
  const apiPrefix = apiPrefixOf(storage.nats);
  const jsm = await untilAnswered(() =>
    jetstreamManager(connection, { apiPrefix, timeout: API_TIMEOUT_MS }),
  );
  const sizes = { ...STREAM_SIZES, ...options.sizes };
  const layout = { ...sizes, subjects, partitions, replicas, hasOwnServers };
  await untilAnswered(() => setUpStreams(jsm, layout));
  const clients = new ClientAccess(api, await accountOf(connection));
  const proofs = await SenderProofs.open(options);
  const origin = originOf(await untilAnswered(() => jsm.streams.info(subjects.topicStream)));
  const js = jetstream(connection, { apiPrefix });
  const isClosed = clients.isClosed.bind(clients);
  const shared = consumerPorts(connection, api, js);
  const knownLetters = new KnownLetters({ ...shared, jsm }, subjects.deadLetterStream);
  const letterPorts = { ...shared, connection, jsm, api, knownLetters, isClosed };
  const deadLetters = new DeadLetters(letterPorts, subjects.deadLetterStream);
  const ports = { ...shared, api, clients, proofs, deadLetters, knownLetters };
  const stopRequests = await serveRequests(options, ports);
  const { stall, topicAgeMs: ageMs } = sizes;
  const { actors } = kernel;
  const overflow = new TopicOverflow({ jsm, log, ageMs, stall, actors }, subjects.topicStream);
  const topics = new Topics({ ...ports, origin, overflow });
  const publishesTopic = topics.publishes.bind(topics);
  const hasKeys = (): boolean => supports(clusterVersionOf(api), "eventKeys");
  const publisher = new EventPublisher({ ...ports, connection, isClosed, publishesTopic, hasKeys });
  const stopEvents = kernel.events.consume(EVENT_CONSUMER, publisher);
  kernel.erasure.eraseWith((isDeleted) =>
    eraseStreams({ jetstream: js, jsm, subjects }, isDeleted),
  );
  const stream = sendStreamOf(jsm, subjects);
  const isTrimmedByAll = (): boolean => supports(clusterVersionOf(api), "topicsTrimmed");
  const topicConsumer = new TopicConsumer(
    { ...ports, jsm, topics, overflow, ageMs, isTrimmedByAll, tasks: kernel.tasks },
    subjects.topicStream,
  );
  const unwatch = kernel.messages.watchPartitions((open) => {
    topicConsumer.setActive(open.has(0));
  });
  const unwatchNamespaces = kernel.namespaces.watch(() => {
    topics.namespacesChanged();
    void options.clients?.check();
  });
  const sendConsumers = new SendConsumers({ ...ports, stream, partitions, stall });
  const unwatchBacklogs = watchBacklogs(kernel, sendConsumers, topicConsumer);
  const consumers = [sendConsumers, topicConsumer];
  for (const consumer of consumers) consumer.start();
  void resetOnReconnect(connection, consumers);
  return {
    stop: async () => {
      unwatch();
      unwatchNamespaces();
      await stopEvents();
      await Promise.all([
        stopRequests(),
        unwatchBacklogs(),
        deadLetters.stop(),
        ...consumers.map((each) => each.stop()),
      ]);
      // Sends the buffered messages. The timeout is necessary because `flush` never resolves if no server is reachable.
      await withTimeout(
        FLUSH_MS,
        connection.flush().catch(() => undefined),
      );
    },
  };
}

/**
 * Answers asks, and the messages of users. Resolves with the function that stops this, when the clients that logged in during the
 * node's start have been checked. No event may be published before.
 */
async function serveRequests(
  { connection, cluster, clients: ownServer }: NatsGatewayOptions,
  ports: Omit<UserMessagePorts, "connection" | "asks">,
): Promise<() => Promise<unknown>> {
  const { api, clients } = ports;
  const asks = new AskService({ connection, api, cluster, clients }, nuid.next());
  const users = ownServer && new UserMessages({ ...ports, connection, asks }, ownServer.userRoot);
  api.gate.onCheck(() => void ownServer?.check());
  await ownServer?.enforce(clients);
  return () => Promise.all([users?.stop(ASK_DRAIN_MS), asks.stop(ASK_DRAIN_MS)]);
}

function consumerPorts(
  connection: NatsConnection,
  { kernel, log }: ApiContext,
  jetstream: JetStreamClient,
): ConsumerPorts {
  return {
    jetstream,
    log,
    warnings: new Throttle(WARN_EVERY_MS),
    ready: async () => {
      const { ready } = await kernel.node.status();
      if (!ready) throw new CaxtonError("NOT_READY");
    },
    payloadBytesMax: maxPayloadOf(connection),
    scheduler: systemScheduler,
  };
}

/**
 * Resets all consumers after each reconnect. They then read the messages again that were lost in flight when the
 * connection broke. Returns when the connection is closed.
 */
async function resetOnReconnect(
  connection: NatsConnection,
  consumers: readonly { reset(): void }[],
): Promise<void> {
  for await (const { type } of connection.status()) {
    if (type === "reconnect") for (const consumer of consumers) consumer.reset();
  }
}
