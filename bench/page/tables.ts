/** The tables of measured figures in the manual. In a cell, `{name}` stands for a figure or a ratio that the row's command reports, and `{name_ms_in_us}` for a figure in another unit. */

export interface Table {
  readonly head: readonly string[];
  /** Each row begins with its command: a scenario with its options. */
  readonly rows: readonly (readonly [command: string, ...cells: string[]])[];
}

const TELL = "tell-durable --actors 1000 --seconds 12";
const DOOR = "door --seconds 6";
const RESTATE = "peer-restate --seconds 5";
const WORKERD = "peer-workerd";
const INTERPRETER = "interpreter --seconds 6";
const CHATS = "real-agents --before=";
const NEIGHBOURS = "neighbours --before=";
const OUTSIDE = "outside --seconds 5";
const LARGE = "large-contents";
const WEB = "web --seconds 5";
const HISTORY = "history --seconds 4";
const CONSOLE = "console --seconds 5 --rounds 10";
const IDLE = "idle-cluster --before 34f44d5d";
const SLEEPERS = "sleepers --no-archive --split 64";
const SLEEPERS_ON_NATS = "sleepers --no-archive --storage jetstream --takeover";

/** A column of this name has the row's command. */
export const COMMAND = "command";
const RESULTS = ["what", "result", COMMAND];

const CHAT_SDKS = {
  openai: "`openai`",
  ai: "`ai`",
  agents: "`@openai/agents`",
  python: "`openai` in Python",
};

const PROGRAMS = Object.entries({
  counter: "a counter behind a route",
  chat: "a chat with `generateText`",
  stream: "a chat that streams 300 words",
});

const PURPOSES = ["author", "runtime", "metering", "turns_and_commits", "transport"];

const SIZED_AGENTS = Object.entries({
  small: "counter in AssemblyScript",
  js: "counter in TypeScript",
  python: "counter in Python",
  model: "LLM agent with streaming and a tool",
});

const SLEEPER_COSTS = [
  ["idle_pss_mb", "memory of the idle node", "MB"],
  ["written_bytes_per_round", "written for each round of checkpoints", "bytes"],
  ["start_cpu_seconds", "CPU time of a start", "s"],
  ["deploy_ms", "a deployment", "ms"],
  ["ask_p99_ms", "p99 of asks to active actors", "ms"],
  ["wake_p99_ms", "p99 of waking a random sleeper", "ms"],
] as const;

/** `own` is a cost that only this command measures. */
function sleepersTable(command: string, own: readonly [string, string, string]): Table {
  return {
    head: ["what", "with 30,000", "with 1,000,000", "ratio"],
    rows: [...SLEEPER_COSTS, own].map(([name, what, unit]) => [
      command,
      what,
      `{few_${name}} ${unit}`,
      `{many_${name}} ${unit}`,
      `{${name}}`,
    ]),
  };
}

// prettier-ignore
export const TABLES: Readonly<Record<string, Table>> = {
  headline: { head: ["what", "result"], rows: [
    [TELL, "durable messages between compiled actors, on one core", "{messages_per_second} a second"],
    [DOOR, "durable sends from a client, server on one core", "{sends_per_second} a second"],
    [WORKERD, "a chat in TypeScript that streams an answer of 300 words", "{stream_caxton_cpu_ms} ms of CPU time"],
    [CHATS, "memory of a chat with `@openai/agents`", "{agents_kb_per_actor} KB per conversation"],
    [RESTATE, "messages between compiled actors, beside Restate with TypeScript", "{sends_of_restate} times its rate"],
    ["tasks", "tasks, beside the queues of DBOS", "{tasks_of_dbos} times their rate"],
    [WORKERD, "a counter, a chat and a streamed chat in TypeScript, beside Durable Objects on workerd", "**Caxton needs more CPU time:** {counter_cpu_to_workerd}, {chat_cpu_to_workerd} and {stream_cpu_to_workerd} times as much"],
  ] },
  rivals: { head: RESULTS, rows: [
    [RESTATE, "messages between compiled actors, beside Restate with TypeScript", "{sends_of_restate} times its rate"],
    [RESTATE, "asks, beside Restate's single calls", "{asks_of_restate} times its rate with single REST calls, {batched_asks_of_restate} times with batches"],
    ["tasks", "tasks, beside the queues of DBOS", "{tasks_of_dbos} times their rate; one task at a time takes {p50_to_dbos_at_1} of their p50"],
    ...PROGRAMS.map(([name, what]) => [WORKERD, `${what}, beside workerd`, `{${name}_cpu_to_workerd} times its CPU time: {${name}_caxton_cpu_ms} ms against {${name}_workerd_cpu_ms} ms`] as const),
    [WORKERD, "delay of a word, with eight streams on one core", "p50 {stream_caxton_late_p50_ms} ms and p99 {stream_caxton_late_p99_ms} ms, against workerd's {stream_workerd_late_p50_ms} ms and {stream_workerd_late_p99_ms} ms"],
  ] },
  purposes: { head: ["CPU time of a request", "author's code", "runtime", "metering", "turns and commits", "transport"], rows:
    PROGRAMS.map(([name, what]) => [WORKERD, what, ...PURPOSES.map((purpose) => `{${name}_split_${purpose}_ms} ms`)]) },
  actors: { head: RESULTS, rows: [
    [TELL, "durable messages, on one core", "{messages_per_second}/s, p50 {p50_ms} ms, p99 {p99_ms} ms, {cpu_us_per_message} µs of CPU time each"],
    [TELL, "the same code in a bare loop, which shows the machine's speed", "{hot_loop_messages_per_second}/s"],
    ["tell-half-load --seconds 15", "latency at half load", "p50 {p50_ms} ms, p99 {p99_ms} ms, at {messages_per_second}/s"],
    ["history-cost --seconds 6", "with continuous backup", "{archive_of_history} of the rate without"],
    ["tell-durable --storage jetstream --actors 1000 --seconds 8", "with storage on JetStream", "{messages_per_second}/s"],
    ["tell-ephemeral --actors 1000 --seconds 6", "ephemeral agents, which have no log", "{messages_per_second}/s"],
    ["throughput-cores --seconds 5", "two cores against one", "{durable_2_to_1} times the durable rate, {ephemeral_2_to_1} times the ephemeral rate"],
    ["fan-out --before=", "800 asks at once, against groups of 50", "{at_once_to_grouped} times the CPU time"],
  ] },
  clients: { head: RESULTS, rows: [
    [DOOR, "durable sends, server on one core", "{sends_per_second}/s, {sends_of_tell_durable} of the rate between actors"],
    [DOOR, "CPU time of such a send", "{sends_cpu_us} µs, {main_thread_of_send_cpu} of it on the main thread"],
    [DOOR, "asks, which the client library batches", "{asks_per_second}/s with 4,000 in flight, {asks_at_64_per_second}/s with 64"],
    ["clients --seconds 3", "sends per second of each library", "TypeScript {typescript_stream_per_second}, Go {go_stream_per_second}, Java {java_stream_per_second}, Python {python_asyncio_stream_per_second} with asyncio and {python_stream_per_second} with threads"],
    ["invoke --seconds 12", "one ask at a time over gRPC", "p50 {p50_ms} ms, {of_echo_and_commit} times a bare call plus a commit"],
    ["rest --seconds 8", "one ask at a time over REST", "p50 {ask_p50_ms} ms, of which {overhead_p50_ms} ms are the API's"],
    ["native --storage jetstream-fast --messages 200000 --seconds 4", "a plain NATS client", "{handled_per_second} messages/s; an ask takes {ask_p50_ms} ms"],
  ] },
  chats: { head: ["SDK", "CPU time per message", "against a plain program", "memory per actor"], rows:
    Object.entries(CHAT_SDKS).map(([name, sdk]) => [CHATS, sdk, `{${name}_cpu_ms_per_message} ms`, `{${name}_cpu_to_plain} times`, `{${name}_kb_per_actor} KB`]) },
  features: { head: RESULTS, rows: [
    [INTERPRETER, "JavaScript in an actor, against the bare interpreter", "{calls_to_bare} times the CPU time for calls, {json_to_bare} for JSON, {promises_to_bare} for promises"],
    [OUTSIDE, "a durable HTTP call", "adds {added_p50_ms} ms; 10,000 in flight take {mb_for_10000_calls} MB"],
    [OUTSIDE, "a handler that waits for a person", "continues {wake_p50_ms} ms after the event"],
    [WEB, "the first word of a streamed response", "{added_p50_ms} ms later than without Caxton, {ai_sdk_added_p50_ms} ms later with the AI SDK"],
    [WEB, "10,000 idle WebSockets whose actors are unloaded", "{mb_for_10000_sockets} MB"],
    ["tasks", "tasks in an outside program", "{caxton_per_second_best} a second; p50 {caxton_p50_ms_at_1} ms for one at a time"],
    ["tasks", "beside 100,000 waiting tasks", "{tasks_beside_backlog} times as many tasks, and {ask_p99_beside_backlog} times the p99 of asks"],
    [LARGE, "30 MiB through two actors and back", "{large_mean_ms} ms and {large_peak_mb} MB: {time} and {memory} times as much as 3 MiB"],
    [LARGE, "p99 of another agent's asks meanwhile", "{neighbour_p99_beside_large} times as long; {neighbour_p99_beside_small} times beside 3 MiB"],
    ["retrieval --seconds 3", "a search of 1,000 embeddings", "{matrix_cpu_ms} ms with `nearest`, {loop_cpu_ms} ms with a loop"],
    ["activate --seconds 4", "waking a counter", "adds {small_ask_more_p50_us} µs; {js_ask_more_p50_us} µs in TypeScript"],
    [CHATS, "waking a chat with `@openai/agents`", "adds {agents_wake_more_p50_ms} ms at p50, {agents_wake_more_p99_ms} ms at p99"],
    ["upgrade --rounds 4 --actors 20", "upgrading an actor", "{upgrade_p50_ms_at_100_kb} ms with 100 KB of variables, {upgrade_p50_ms_at_10000_kb} ms with 10 MB"],
    [HISTORY, "reading the variables at one of 100,000 turns", "p50 {variables_p50_ms} ms, at most {variables_max_ms} ms"],
    [HISTORY, "searching 10,000 sleeping actors", "{find_seconds} s; the p99 of other asks is {ask_p99_during_find_of_alone} times as long"],
  ] },
  sleepers: sleepersTable(SLEEPERS, ["split_seconds", "a split from 16 to 64 partitions", "s"]),
  takeovers: sleepersTable(SLEEPERS_ON_NATS, ["takeover_ms", "a takeover among three nodes", "ms"]),
  operations: { head: RESULTS, rows: [
    [NEIGHBOURS, "p99 of an ask beside a busy namespace with 50 agents", "{crowd} times as long; {crowd_with_quota} times if that namespace has a quota"],
    [NEIGHBOURS, "the same beside one agent that computes, fails, logs, stores, or sends", "{computes}, {fails}, {logs}, {stores}, or {sends} times"],
    [CONSOLE, "console pages with 100,000 actors, from an empty cache", "overview {overview_ms} ms, agent {agent_ms} ms, actor list {actors_ms} ms, trace {trace_ms} ms"],
    [CONSOLE, "the page of an actor with 100,000 turns", "{actor_ms} ms, {actor_first_ms} ms the first time; {middle_turn_ms} ms for a turn in the middle"],
    [CONSOLE, "durable messages with five open consoles", "{watched_of_unwatched} of the rate without"],
    ["recover", "a restart with 100,000 actors", "ready after {ready_seconds} s; {replayed_turns_per_second} turns/s replayed"],
    [IDLE, "three idle nodes with their nats-servers", "{cpu_percent} % of one core, {to_before} times as much as the third release of 0.1.0"],
    ["cluster-throughput --replicas 1 --seconds 6 --rounds 3", "a message on three nodes with one standby", "{cpu_3_nodes_to_1} times the CPU time on one node"],
    ["remote-ask --replicas 1 --seconds 6", "an ask through another node", "adds {forwarding_p50_ms} ms"],
    ["failover --replicas 1", "failover after a node is killed", "p50 {p50_ms} ms, at most {max_ms} ms"],
    ["failover --kill-nats --rounds 4", "the same if its nats-server dies too", "p50 {p50_ms} ms, at most {max_ms} ms"],
    ["cancellation --replicas 1", "the last model call of three agents on three nodes, after a cancellation", "p50 {last_call_p50_ms} ms, at most {last_call_max_ms} ms"],
    ["handover --replicas 1 --rounds 4", "draining a node", "clients wait at most {longest_wait_ms} ms, with {errors} errors"],
  ] },
  messages: { head: ["agent", "CPU time per message", "fuel per message", "log per message"], rows: [
    ...SIZED_AGENTS.map(([kind, agent]) => ["sizing", agent, `{${kind}_cpu_us_per_message} µs`, `{${kind}_fuel_per_message}`, `{${kind}_log_bytes_per_message} bytes`] as const),
    ...PROGRAMS.slice(1).map(([name, what]) => [WORKERD, what, `{${name}_caxton_cpu_ms_in_us} µs`, `{${name}_caxton_fuel}`, `{${name}_caxton_log_bytes} bytes`] as const),
  ] },
  memory: { head: ["agent", "memory per live actor", "live actors per further GB", "linear memory", "stored actor"], rows:
    SIZED_AGENTS.map(([kind, agent]) => ["sizing", agent, `{${kind}_rss_kb_per_actor} KB`, `{${kind}_actors_per_gb}`, `{${kind}_linear_kb_per_actor} KB`, `{${kind}_stored_bytes_per_actor} bytes`]) },
  node: { head: ["node with one worker, without its actors", "memory"], rows: [
    ["sizing", "after the start", "{small_empty_node_mb} MB"],
    ["sizing", "after work", "{small_working_node_mb} MB with counters in AssemblyScript, {model_working_node_mb} MB with the LLM agent"],
  ] },
};
