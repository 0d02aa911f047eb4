/** Names the npm packages that can't work in an agent, for warnings, refusals and failures. A deployment is never refused for a name alone. */
import type { Finding } from "../errors.ts";
import { IN_A_TASK } from "./other-ways.ts";

const PACKAGES: Readonly<Record<string, string>> = {
  sockets: `pg pg-pool postgres mysql mysql2 mariadb tedious mongodb mongoose redis @redis/client ioredis
    amqplib kafkajs nodemailer ssh2`,
  processes: "playwright playwright-core puppeteer puppeteer-core",
  "native code": "better-sqlite3 sqlite3",
};
const NEEDS = new Map(
  Object.entries(PACKAGES).flatMap(([need, names]) =>
    names.split(/\s+/).map((name) => [name, need]),
  ),
);
/** Captures the name of a package. */
export const PACKAGE_IN_PATH = /node_modules\/((?:@[\w.-]+\/)?[\w.-]+)(?=\/)/g;

export const PACKAGE_HINT = `Run that code ${IN_A_TASK}.`;

/** Returns why a package can't work. Returns undefined for any other package. */
export function packageObstacle(name: string): string | undefined {
  const need = NEEDS.get(name);
  return need && `needs ${need}, which an agent does not have`;
}

/** Returns a finding for each such package whose files a program's source map lists. */
export function packageFindings(sourceMap: string): Finding[] {
  const names = new Set(sourceMap.matchAll(PACKAGE_IN_PATH).map(([, name]) => name!));
  // Other packages of the table bring these along, so one finding is enough.
  for (const name of names) for (const part of ["pool", "core"]) names.delete(`${name}-${part}`);
  if (names.has("redis")) names.delete("@redis/client");
  return [...names].flatMap((name) => {
    const message = packageObstacle(name);
    return message === undefined ? [] : { at: `package ${name}`, message, hint: PACKAGE_HINT };
  });
}
