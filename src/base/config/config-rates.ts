/** The settings below rates: the rate of each caller, and the Redis in which the nodes count all rates together. */
import * as z from "zod";
import { filePath, itemsOf } from "./setting-types.ts";

const OVERRIDE =
  /^((?:token|cert|(?:user|group)(?:@[^\s:=]+)?):\S.*|users(?:@[^\s:=]+)?)=([1-9]\d{0,8}|unlimited)$/;
/** Other characters of a login must be percent-encoded, so that hidden-keys.ts finds the end of the password. */
const REDIS_URL = /^rediss?:\/\/([\w.~!$&'()*+,;=:%-]*@)?[\w.:[\]-]+(\/\d{0,4})?$/;

/** Returns the messages per second of each subject in the setting rates.callerOverrides. */
export function overridesOf(text: string): Map<string, number> {
  return new Map(
    itemsOf(text).map((item) => {
      const [, subject, amount] = OVERRIDE.exec(item)!;
      return [subject!, amount === "unlimited" ? Infinity : Number(amount)];
    }),
  );
}

function isRedisUrl(text: string): boolean {
  try {
    decodeURIComponent(text);
  } catch {
    return false;
  }
  return REDIS_URL.test(text) && URL.canParse(text);
}

const redisSchema = z
  .strictObject({
    url: z
      .string()
      .refine(isRedisUrl, {
        error:
          "must be a URL such as redis://10.0.0.5:6379, or rediss://user@redis.example.org/2 for TLS and database 2; the password belongs in rates.redis.passwordFile",
      })
      .optional()
      .meta({
        description:
          "Redis or Valkey in which the nodes count the rates of messages, HTTP calls and model tokens together. `rediss://` uses TLS. Without it, each node allows its share of a rate.",
      }),
    passwordFile: filePath(
      "File with the password for Redis. The node reads it again when it reconnects.",
    ),
    caFile: filePath("File with the authorities that sign the certificate of Redis, PEM."),
    certFile: filePath(
      "File with the node's client certificate for Redis, PEM. The node reads it again when it reconnects.",
    ),
    keyFile: filePath("File with the private key of `rates.redis.certFile`, PEM."),
    keyPrefix: z.string().min(1).max(200).optional().meta({
      description: "Start of all keys in Redis. Clusters that share a Redis need different ones.",
      defaultText: "`caxton:`, `storage.nats.cluster` and a colon",
    }),
  })
  .refine(({ url, caFile }) => caFile === undefined || url?.startsWith("rediss:") === true, {
    path: ["caFile"],
    error: "needs a rates.redis.url that begins with rediss://",
  })
  .refine(({ url, certFile }) => certFile === undefined || url?.startsWith("rediss:") === true, {
    path: ["certFile"],
    error: "needs a rates.redis.url that begins with rediss://",
  })
  .refine(({ certFile, keyFile }) => (certFile === undefined) === (keyFile === undefined), {
    path: ["certFile"],
    error: "and rates.redis.keyFile must be set together",
  })
  .prefault({});

export const ratesSchema = z
  .strictObject({
    callerMessagesPerSecond: z.int().min(1).max(1_000_000_000).optional().meta({
      description:
        "Messages that each token, certificate or user may send in a second, to all agents together. Further ones are refused.",
      defaultText: "no limit",
      reloadable: true,
    }),
    callerOverrides: z
      .string()
      .refine((text) => itemsOf(text).every((item) => OVERRIDE.test(item)), {
        error:
          "must be subjects with their messages per second, separated by commas, such as token:import=500, group:staff=50, users=5 or cert:gateway=unlimited",
      })
      .default("")
      .meta({
        description:
          "Other rates for some callers, separated by commas, such as `token:import=500, users=5, cert:gateway=unlimited`. The rate of a group holds for each member.",
        reloadable: true,
      }),
    redis: redisSchema,
  })
  .prefault({});

export type RatesConfig = Readonly<z.output<typeof ratesSchema>>;
export type RedisConfig = RatesConfig["redis"];
