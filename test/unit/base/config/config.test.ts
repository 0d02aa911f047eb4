import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import {
  type ConfigSources,
  loadConfig,
  readConfig,
  variableName,
} from "../../../../src/base/config/config.ts";
import { itemsOf } from "../../../../src/base/config/setting-types.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-config-"));
afterAll(() => rmSync(folder, { recursive: true }));

let files = 0;

function yaml(text: string): ConfigSources {
  const file = join(folder, `${files++}.yaml`);
  writeFileSync(file, text);
  return { file };
}

function refusal(sources: ConfigSources): CaxtonError {
  try {
    loadConfig(sources);
  } catch (error) {
    if (error instanceof CaxtonError) return error;
    throw error;
  }
  throw new Error("the configuration was accepted");
}

function findings(sources: ConfigSources): string[] {
  const error = refusal(sources);
  expect(error.code).toBe("INVALID_CONFIG");
  return error.findings.map(({ at, message, hint }) =>
    [`${at}: ${message}`, ...(hint === undefined ? [] : [hint])].join(" | "),
  );
}

test.for(["key", "..data/key"])("refuses the key file %s in the data directory", (file) => {
  const sets = ["storage.directory=/data", `egress.encryptionKeyFile=/data/${file}`];
  expect(findings({ sets })).toEqual([expect.stringContaining("must be outside")]);
});

/** What a setting needs beside it, so that it contradicts nothing. */
function besides(path: string): Record<string, string> {
  if (path === "api.tls.cert") return { CAXTON_API_TLS_KEY: "key.pem" };
  if (path === "api.tls.clientCa") return { CAXTON_API_TLS_CERT: "a", CAXTON_API_TLS_KEY: "b" };
  if (path === "api.tls.key") return { CAXTON_API_TLS_CERT: "cert.pem" };
  if (path === "backup.s3.accessKeyId") return { CAXTON_BACKUP_S3_SECRET_ACCESS_KEY_FILE: "a" };
  if (path === "backup.s3.secretAccessKeyFile") return { CAXTON_BACKUP_S3_ACCESS_KEY_ID: "a" };
  if (/^rates\.redis\.(ca|cert|key)File$/.test(path)) {
    const files = { CAXTON_RATES_REDIS_CERT_FILE: "a", CAXTON_RATES_REDIS_KEY_FILE: "a" };
    return { CAXTON_RATES_REDIS_URL: "rediss://localhost", ...files };
  }
  const engine = { CAXTON_STORAGE_ENGINE: "jetstream" };
  const peers = { ...engine, CAXTON_CLUSTER_PEERS: "a,b,c" };
  if (/^cluster\.(peers|host)$/.test(path)) return peers;
  if (path.startsWith("cluster.tls.")) {
    const files = { CAXTON_CLUSTER_TLS_CERT: "a", CAXTON_CLUSTER_TLS_KEY: "b" };
    return { ...peers, ...files, CAXTON_CLUSTER_TLS_CA: "c" };
  }
  if (!path.startsWith("storage.nats.")) return {};
  if (/\.(servers|clientPasswordFile|clientsMax|usersMax|cluster)$/.test(path)) return engine;
  return {
    ...engine,
    CAXTON_STORAGE_NATS_SERVERS: "localhost",
    ...(path.endsWith(".passwordFile") && { CAXTON_STORAGE_NATS_USER: "caxton" }),
    ...(path.endsWith(".cert") && { CAXTON_STORAGE_NATS_TLS_KEY: "key.pem" }),
    ...(path.endsWith(".key") && { CAXTON_STORAGE_NATS_TLS_CERT: "cert.pem" }),
  };
}

/** A text that the setting takes if it takes texts. */
function textFor(path: string): string {
  if (path === "cluster.peers") return "a,b,localhost";
  if (path === "api.rest.agentHosts") return "chat.example.org=shop/chat";
  if (path === "api.console.url") return "http://localhost/";
  if (path === "audit.include") return "reads";
  if (path === "auth.admins") return "group:ops";
  if (path === "rates.callerOverrides") return "users=5";
  if (path === "rates.redis.url") return "redis://localhost";
  if (path === "egress.allowedAddresses") return "127.0.0.1";
  if (path === "egress.vaultUrl") return "http://localhost/v1/secret/data/caxton";
  return /\.endpoint$|^egress\.proxy$|Origins$/.test(path) ? "http://localhost" : "localhost";
}

describe("values", () => {
  test("nothing given: the documented defaults", () => {
    const config = loadConfig({});
    expect(config.api).toEqual({
      console: { enabled: true, host: "127.0.0.1", port: 8476, url: "" },
      grpc: {
        host: "127.0.0.1",
        port: 50051,
        streamsMax: 10_000,
        keepAliveMs: 300_000,
        keepAliveTimeoutMs: 20_000,
        connectionAgeMs: 0,
        connectionAgeGraceMs: 30_000,
      },
      drainMs: 2000,
      rest: {
        host: "127.0.0.1",
        port: 8080,
        corsOrigins: "",
        agentDomain: "localhost",
        agentHosts: "",
      },
      http: { host: "127.0.0.1", port: 9090 },
      tls: { proxy: false },
      allowedHosts: "",
      socketsMax: 50_000,
      socketPingMs: 20_000,
    });
    expect(config.storage.directory).toBe(resolve(".caxton"));
    expect(config.partitions.count).toBe(16);
    expect(config.workers.count).toBeGreaterThan(0);
    expect(config.limits).toMatchObject({
      messageBytesMax: 33_554_432,
      effectsBytesMax: 524_288,
      frameBytesMax: 1_032_192,
      dedupWindowMs: 120_000,
    });
    expect(config.node.id).toMatch(/^[a-z0-9-]{1,63}$/);
  });

  test("an empty file and a file of comments are the defaults", () => {
    expect(loadConfig(yaml(""))).toEqual(loadConfig({}));
    expect(loadConfig(yaml("# nothing\n"))).toEqual(loadConfig({}));
  });

  test("a section whose keys are all comments has its defaults", () => {
    const text = "log:\n  # level: debug\nstorage:\n  nats:\nnode: {id: a}\n";
    expect(loadConfig(yaml(text))).toEqual(loadConfig(yaml("node: {id: a}")));
  });

  test("lines may end as on any system", () => {
    const lines = ["# Two sections", "node:", "  id: a", "api: {drainMs: 1}"];
    for (const end of ["\n", "\r\n", "\r"]) {
      const { node, api } = loadConfig(yaml(`\uFEFF${lines.join(end)}${end}`));
      expect([node.id, api.drainMs]).toEqual(["a", 1]);
    }
  });

  test("a path may begin with the home directory", () => {
    const sets = ["storage.directory=~/data", "egress.caFile=~/ca.pem"];
    const { storage, egress } = loadConfig({ sets });
    expect(storage.directory).toBe(join(homedir(), "data"));
    expect(egress.caFile).toBe(join(homedir(), "ca.pem"));
  });

  test("file, then environment, then --set", () => {
    const sources = {
      ...yaml("api: {grpc: {port: 1001}, http: {port: 1002}}\nlog: {level: warn}\n"),
      env: { CAXTON_API_GRPC_PORT: "2001", CAXTON_API_HTTP_PORT: "2002" },
      sets: ["api.http.port=3002"],
    };
    const config = loadConfig(sources);
    expect(config.api.grpc.port).toBe(2001);
    expect(config.api.http.port).toBe(3002);
    expect(config.log.level).toBe("warn");
  });

  test("the collector's common variable counts, and the server's own wins", () => {
    const common = { OTEL_EXPORTER_OTLP_ENDPOINT: "http://127.0.0.1:4318" };
    const file = yaml("tracing: {endpoint: 'http://127.0.0.1:1'}");
    const { config, origins } = readConfig({ ...file, env: common });
    expect(config.tracing.endpoint).toBe("http://127.0.0.1:4318");
    expect(origins.get("tracing.endpoint")).toBe("environment");
    const env = { ...common, CAXTON_TRACING_ENDPOINT: "http://127.0.0.1:2" };
    expect(loadConfig({ env }).tracing.endpoint).toBe("http://127.0.0.1:2");
  });

  test("a text setting keeps its text, digits or not", () => {
    const config = loadConfig({ env: { CAXTON_NODE_ID: "12345" }, sets: ["storage.directory=7"] });
    expect(config.node.id).toBe("12345");
    expect(config.storage.directory).toBe(resolve("7"));
  });

  test("the result is frozen throughout", () => {
    const config = loadConfig({});
    expect(Object.isFrozen(config)).toBe(true);
    expect(Object.isFrozen(config.api.grpc)).toBe(true);
    expect(Object.isFrozen(config.limits)).toBe(true);
  });

  test.each(readConfig({}).settings)("$path can be set from the environment", (setting) => {
    const text = textFor(setting.path);
    const env = { ...besides(setting.path), [variableName(setting.path)]: text };
    if (setting.type === "string" && setting.choices.length === 0) {
      const leaf = setting.path
        .split(".")
        .reduce<unknown>(
          (value, key) => (value as Record<string, unknown>)[key],
          loadConfig({ env }),
        );
      expect((leaf as string).endsWith(text)).toBe(true);
    } else {
      expect(findings({ env })).toEqual([
        expect.stringMatching(`^${setting.path}: (expected|can't read)`),
      ]);
    }
  });

  test("an empty variable only clears a text", () => {
    const file = yaml("api: {allowedHosts: a}\nlog: {level: warn}\nworkers: {count: 1}");
    const names = ["API_ALLOWED_HOSTS", "LOG_LEVEL", "WORKERS_COUNT"];
    const env = Object.fromEntries(names.map((name) => [`CAXTON_${name}`, ""]));
    const { api, log, workers } = loadConfig({ ...file, env });
    expect([api.allowedHosts, log.level, workers.count]).toEqual(["", "warn", 1]);
    expect(findings({ env: { CAXTON_API_OPERATOR_TOKEN_FILE: "" } })).toHaveLength(1);
  });

  test("variables of orchestrators and secrets are left alone", () => {
    const env = {
      CAXTON_SECRET_PROXY: "not the setting egress.proxy",
      CAXTON_SERVICE_HOST: "10.0.0.1",
      CAXTON_PORT: "tcp://10.0.0.1:50051",
      CAXTON_PORT_50051_TCP_ADDR: "10.0.0.1",
      CAXTON_ENDPOINT: "elsewhere:1",
    };
    expect(loadConfig({ env })).toEqual(loadConfig({}));
  });
});

describe("refusals name the key and the way out", () => {
  test.each([
    [
      "an unknown key",
      "storage: {directroy: x}",
      'storage.directroy: unknown key | Did you mean "directory"?',
    ],
    [
      "an unknown key that is near to nothing",
      "log: {zzzzzz: 1}",
      "log.zzzzzz: unknown key | Known here: level, format, slowTurnMs.",
    ],
    ["an unknown section", "limit: {}", 'limit: unknown key | Did you mean "limits"?'],
    [
      "a text for a number",
      "api: {grpc: {port: http}}",
      'api.grpc.port: expected a number, found "http"',
    ],
    [
      "a count with a unit",
      "api: {socketsMax: 5k}",
      'api.socketsMax: expected a number, found "5k" | Write only digits, without quotes, unit and separators.',
    ],
    [
      "a list for a text",
      "api: {allowedHosts: [a, b]}",
      'api.allowedHosts: expected a string, found ["a","b"] | Write one text, with commas between the items.',
    ],
    ["a fraction", "api: {grpc: {port: 1.5}}", "api.grpc.port: expected a whole number, found 1.5"],
    ["no number", "api: {grpc: {port: .nan}}", "api.grpc.port: expected a number, found NaN"],
    ["too much", "api: {grpc: {port: 70000}}", "api.grpc.port: must be at most 65535, found 70000"],
    ["too little", "limits: {askChainMax: 0}", "limits.askChainMax: must be at least 1, found 0"],
    ["no section", "api: 5", "api: expected keys with values, found 5"],
    [
      "an unknown choice",
      "log: {level: inof}",
      'log.level: expected one of "debug", "info", "warn", "error", "silent", found "inof" | Did you mean "info"?',
    ],
    ["no power of two", "partitions: {count: 12}", "partitions.count: must be a power of two"],
    [
      "no URL for a collector",
      "tracing: {endpoint: 'localhost:4318'}",
      "tracing.endpoint: must be an http:// or https:// URL without user and password",
    ],
    [
      "a password in a URL",
      "tracing: {endpoint: 'http://a:b@localhost:4318'}",
      "tracing.endpoint: must be an http:// or https:// URL without user and password",
    ],
    [
      "a network that is none",
      "egress: {allowedAddresses: '10.0.0.0/8, 10.0.0.0/33'}",
      "egress.allowedAddresses: must be addresses or networks such as 10.1.0.0/16 or fd00::/8, separated by commas",
    ],
    [
      "a proxy with a password",
      "egress: {proxy: 'http://a:b@10.0.0.1:3128'}",
      "egress.proxy: must be a URL such as http://10.0.0.1:3128, without a path; user and password belong in egress.proxyLoginFile",
    ],
    ["a bad node id", "node: {id: Node_1}", "node.id: must be 1 to 63 of a-z, 0-9 and -"],
    [
      "an origin with a path",
      "api: {rest: {corsOrigins: 'https://a.example, https://b.example/x'}}",
      "api.rest.corsOrigins: must be origins such as https://example.org, separated by commas, or *",
    ],
    [
      "more workers than partitions",
      "{workers: {count: 9}, partitions: {count: 8}}",
      "workers.count: must be at most partitions.count (8), found 9",
    ],
    [
      "effects that fill a frame",
      "limits: {effectsBytesMax: 524288, frameBytesMax: 524288}",
      "limits.effectsBytesMax: must be at least 131072 below limits.frameBytesMax (524288), found 524288",
    ],
    [
      "a message no turn could send",
      "limits: {messageBytesMax: 300000, effectsBytesMax: 290000}",
      "limits.messageBytesMax: must be at most limits.effectsBytesMax (290000), found 300000",
    ],
    [
      "one port twice",
      "api: {http: {port: 50051}}",
      "api.http.port: is the same as api.grpc.port (50051)",
    ],
  ])("%s", (_, text, expected) => {
    expect(findings(yaml(text))).toEqual([expected]);
  });

  test("all of them at once", () => {
    const sources = {
      ...yaml("api: {grpc: {prot: 1}}\nlog: {level: loud}\nextra: 1\n"),
      env: { CAXTON_STORAGE_DIRECTROY: "x", CAXTON_WORKERS_COUNT: "many" },
      sets: ["api.grcp.port=1", "nonsense"],
    };
    expect(findings(sources)).toEqual([
      "CAXTON_STORAGE_DIRECTROY: unknown environment variable | Did you mean CAXTON_STORAGE_DIRECTORY?",
      'api.grcp.port: unknown key | Did you mean "api.grpc.port"?',
      "--set nonsense: expected key=value",
      'api.grpc.prot: unknown key | Did you mean "port"?',
      'workers.count: expected a number, found "many"',
      expect.stringContaining("log.level: expected one of"),
      expect.stringContaining("extra: unknown key"),
    ]);
  });

  test("a file that is no YAML, with the place", () => {
    const [finding] = findings(yaml("api:\n  grpc: {port: 1\n"));
    expect(finding).toMatch(/\.yaml line \d+, column \d+: /);
  });

  test("a key twice", () => {
    expect(findings(yaml("insecure: true\ninsecure: true\n"))[0]).toMatch(
      /line 2, column 1: .*unique/,
    );
  });

  test("a file that is a list", () => {
    expect(findings(yaml("- 1\n"))[0]).toContain("expected keys with values");
  });

  test("a file in another encoding", () => {
    const { file } = yaml("");
    writeFileSync(file!, "storage: {directory: läden}", "latin1");
    expect(findings({ file })[0]).toContain("is not UTF-8");
  });

  test("a file that is not there", () => {
    expect(findings({ file: join(folder, "absent.yaml") })[0]).toContain("ENOENT");
  });
});

describe("the storage engine", () => {
  const jetstream = (nats: string) => yaml(`storage: {engine: jetstream, nats: {${nats}}}`);

  test("jetstream without servers has a nats-server of its own", () => {
    const { engine, nats } = loadConfig({ sets: ["storage.engine=jetstream"] }).storage;
    expect(engine).toBe("jetstream");
    expect(nats).toMatchObject({ managed: true, port: 0, durability: "durable", replicas: 1 });
    expect(loadConfig({}).storage.nats.managed).toBe(false);
  });

  test("given servers are used instead", () => {
    const servers = "nats://10.0.0.1:4222, tls://example.org, [::1]:4222";
    const { nats } = loadConfig(jetstream(`servers: "${servers}", replicas: 3`)).storage;
    expect(nats).toMatchObject({ managed: false, servers, replicas: 3 });
    expect(itemsOf(nats.servers)).toEqual(servers.split(", "));
  });

  test("defaults that are written out contradict nothing", () => {
    const nats = "{managed: false, servers: '', port: 0, durability: durable, replicas: 1}";
    expect(loadConfig(yaml(`storage: {engine: embedded, nats: ${nats}}`))).toEqual(loadConfig({}));
  });

  test.each([
    [
      "a URL with a password",
      "servers: 'nats://a:b@host:4222'",
      "servers: must be servers such as",
    ],
    ["a port out of range", "servers: 'host:70000'", "servers: must be servers such as"],
    ["two copies", "servers: host, replicas: 2", "replicas: must be 1 or 3"],
    ["an unfit name", "cluster: 'a.b'", "cluster: must be 1 to 32 of"],
    [
      "managed and servers",
      "managed: true, servers: host",
      "servers: is for existing servers, but the node starts its own (storage.nats.managed)",
    ],
    ["managed and credentials", "user: a", "user: is for existing servers"],
    ["managed and TLS", "tls: {ca: ca.pem}", "tls.ca: is for existing servers"],
    ["managed in three copies", "replicas: 3", "replicas: needs several servers"],
    [
      "neither managed nor servers",
      "managed: false",
      "servers: is empty, and storage.nats.managed",
    ],
    ["a port of given servers", "servers: host, port: 4222", "port: is for the node's own"],
    [
      "two ways in",
      "servers: host, user: a, tokenFile: t",
      "tokenFile: conflicts with storage.nats.user; set only one",
    ],
    [
      "a password of nobody",
      "servers: host, passwordFile: p",
      "passwordFile: needs storage.nats.user",
    ],
    [
      "a certificate without its key",
      "servers: host, tls: {cert: c.pem}",
      "tls.key: is required with storage.nats.tls.cert",
    ],
  ])("%s is refused", (_, nats, expected) => {
    expect(findings(jetstream(nats))).toEqual([
      expect.stringMatching(new RegExp(`^storage\\.nats\\.${expected.replace(/[().]/g, "\\$&")}`)),
    ]);
  });

  test("settings of NATS with the embedded engine are refused", () => {
    expect(findings(yaml("storage: {nats: {managed: true, durability: fast}}"))).toEqual([
      "storage.nats.managed: is set, but storage.engine is embedded | Set storage.engine to jetstream, or remove this setting.",
      "storage.nats.durability: is set, but storage.engine is embedded | Set storage.engine to jetstream, or remove this setting.",
    ]);
  });

  test("the variables of NATS that are no settings are not taken for typos", () => {
    const names = ["CAXTON_NATS_SERVER", "CAXTON_NATS_PASSWORD", "CAXTON_NATS_TOKEN"];
    const env = Object.fromEntries(names.map((name) => [name, "x"]));
    expect(loadConfig({ env })).toEqual(loadConfig({}));
  });
});

describe("the servers of several nodes", () => {
  const peers = "cluster: {peers: '10.0.0.1, [::1]:7000, node3.example.org:6222'}";

  test("peers imply three replicas, a known port for clients and a cluster of nodes", () => {
    const { storage, cluster } = loadConfig(yaml(`{storage: {engine: jetstream}, ${peers}}`));
    expect(storage.nats).toMatchObject({ managed: true, replicas: 3, port: 4222 });
    expect(cluster).toMatchObject({ enabled: true, host: "0.0.0.0", port: 6222 });
    expect(itemsOf(cluster.peers)).toEqual(["10.0.0.1", "[::1]:7000", "node3.example.org:6222"]);
    expect(loadConfig({}).cluster.enabled).toBe(false);
  });

  test("five nodes keep five replicas, so that any two may be lost", () => {
    const five = "{storage: {engine: jetstream}, cluster: {peers: 'a, b, c, d, e'}}";
    expect(loadConfig(yaml(five)).storage.nats.replicas).toBe(5);
  });

  test.each([
    [
      "the embedded engine",
      peers,
      "cluster.peers: needs storage.engine jetstream, found embedded | Set storage.engine to jetstream.",
    ],
    [
      "existing servers",
      `storage: {engine: jetstream, nats: {servers: a}}, ${peers}`,
      "cluster.peers: is for the nodes' own nats-servers, but storage.nats.managed is false | Remove it: the servers of storage.nats.servers already form a cluster.",
    ],
    [
      "two nodes",
      "storage: {engine: jetstream}, cluster: {peers: 'a, b, a'}",
      "cluster.peers: must name at least 3 nodes, found 2 | Name all nodes, this one too. Each message is stored by three of them.",
    ],
    [
      "a port of no server",
      "storage: {engine: jetstream}, cluster: {port: 7000}",
      "cluster.port: is for the servers of cluster.peers, which is empty",
    ],
    [
      "a certificate without authorities",
      "storage: {engine: jetstream}, cluster: {peers: 'a, b, c', tls: {cert: a.pem, key: a.key}}",
      "cluster.tls.ca: is required with cluster.tls.cert",
    ],
    [
      "a URL as a peer",
      "storage: {engine: jetstream}, cluster: {peers: 'nats://a, b, c'}",
      "cluster.peers: must be addresses such as 10.0.0.1 or node1.example.org:6222, separated by commas",
    ],
  ])("%s is refused", (_, text, expected) => {
    expect(findings(yaml(`{${text}}`))).toEqual([expected]);
  });
});

describe("listening beyond this machine", () => {
  test.each(["0.0.0.0", "::", "192.0.2.1", "example.org"])("%s is refused", (host) => {
    const error = refusal({ sets: [`api.grpc.host=${host}`] });
    expect(error.code).toBe("INSECURE_BIND");
    expect(error.findings.map(({ at }) => at)).toEqual(["api.grpc.host"]);
  });

  test("both listeners are named", () => {
    const error = refusal({ sets: ["api.grpc.host=0.0.0.0", "api.http.host=0.0.0.0"] });
    expect(error.findings.map(({ at }) => at)).toEqual(["api.grpc.host", "api.http.host"]);
  });

  test.each(["127.0.0.1", "127.1.2.3", "::1", "localhost"])("%s is this machine", (host) => {
    expect(loadConfig({ sets: [`api.grpc.host=${host}`] }).api.grpc.host).toBe(host);
  });

  test("TLS on the node or on a proxy in front allows it, a certificate without key does not", () => {
    const host = "api.grpc.host=0.0.0.0";
    expect(loadConfig({ sets: [host, "api.tls.proxy=true"] }).api.tls.proxy).toBe(true);
    loadConfig({ sets: [host, "api.tls.cert=cert.pem", "api.tls.key=key.pem"] });
    expect(findings({ sets: ["api.tls.cert=cert.pem"] })).toEqual([
      "api.tls.key: is required with api.tls.cert",
    ]);
  });

  test("--insecure allows it", () => {
    const config = loadConfig({ sets: ["api.grpc.host=0.0.0.0"], insecure: true });
    expect(config.api.grpc.host).toBe("0.0.0.0");
  });
});

describe("deprecated names of settings", () => {
  const limits = { liveActorsMax: 7, crashesPerMessageMax: 9 };
  const env = { CAXTON_LIMITS_RESIDENT_ACTORS_MAX: "7", CAXTON_LIMITS_CRASH_INTENTS_MAX: "9" };

  test.for([
    ["file", yaml("limits: {residentActorsMax: 7, crashIntentsMax: 9}")],
    ["environment", { env }],
    ["flag", { sets: ["limits.residentActorsMax=7", "limits.crashIntentsMax=9"] }],
  ] as const)("are accepted and reported from the source %s", ([source, sources]) => {
    const { config, origins, renamed } = readConfig(sources);
    expect(config.limits).toMatchObject(limits);
    expect(origins.get("limits.liveActorsMax")).toBe(source);
    expect(renamed.map(({ name }) => name)).toEqual([
      "limits.residentActorsMax",
      "limits.crashIntentsMax",
    ]);
  });

  test("override earlier sources, but not today's name in the same source", () => {
    const both = yaml("limits: {residentActorsMax: 1, liveActorsMax: 2}");
    expect(loadConfig(both).limits.liveActorsMax).toBe(2);
    expect(loadConfig({ ...both, env }).limits).toMatchObject(limits);
  });
});
