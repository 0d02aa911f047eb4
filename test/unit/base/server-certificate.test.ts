import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { afterAll, expect, test } from "vitest";
import { ServerCertificate } from "../../../src/base/tls/server-certificate.ts";
import { makeCertificate } from "../../support/certificates.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-certificate-"));
afterAll(() => rmSync(folder, { recursive: true }));

const good = makeCertificate(folder, "good");
const other = makeCertificate(folder, "other");
const noise = join(folder, "noise.pem");
writeFileSync(noise, "not a certificate");

/** Returns the messages that were logged. */
async function open(cert: string, key: string): Promise<unknown[]> {
  const lines: string[] = [];
  const log = pino({ level: "warn" }, { write: (line: string) => lines.push(line) });
  (await ServerCertificate.open({ section: "api.tls", files: { cert, key }, log })).stop();
  return lines.map((line) => (JSON.parse(line) as { msg: string }).msg);
}

test.each([
  ["a missing file", join(folder, "absent"), good.keyFile, "api.tls.cert", /^ENOENT/],
  ["no certificate", noise, good.keyFile, "api.tls.cert", /^must contain a certificate in PEM/],
  ["no key", good.certFile, noise, "api.tls.key", /^must contain a key without a passphrase/],
  ["a foreign key", good.certFile, other.keyFile, "api.tls.key", /^does not belong to the first/],
])("refuses %s, and names the setting", async (_, cert, key, at, message) => {
  await expect(open(cert, key)).rejects.toMatchObject({
    code: "INVALID_CONFIG",
    findings: [{ at, message: expect.stringMatching(message) }],
  });
});

test("warns of a certificate that has expired or expires soon", async () => {
  expect(await open(good.certFile, good.keyFile)).toEqual([]);
  const expired = makeCertificate(folder, "expired", { days: 0 });
  expect(await open(expired.certFile, expired.keyFile)).toEqual([
    expect.stringMatching(/^the certificate (has expired|expires soon)/),
  ]);
});
