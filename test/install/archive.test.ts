/** The archive of this machine's platform, unpacked outside the checkout. Needs no root. */
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { archiveFor, scratchFolder, sh, VERSION } from "./support/installed.ts";

const PLATFORM = `${process.platform}-${process.arch}`;
const scratch = scratchFolder();
const installed = join(scratch, `caxton-${VERSION}-${PLATFORM}`);

/** Has only the programs of the system and a link to the command, and the `node` on PATH fails. */
function asUser(name: string, script: string): string {
  mkdirSync(join(scratch, name));
  return sh(join(scratch, name), script, { PATH: `${scratch}/bin:/usr/bin:/bin` });
}

beforeAll(() => {
  const script =
    'tar -xf "$ARCHIVE"; mkdir bin; ln -s "$INSTALLED/bin/caxton" bin; ln -s /bin/false bin/node';
  sh(scratch, script, { ARCHIVE: archiveFor(PLATFORM), INSTALLED: installed });
});

test("runs the quick start with a kill, on its own nats-server, and changes none of its files", () => {
  const output = asUser("quick", 'sh "$SUPPORT/killed-server.sh" --storage jetstream');
  expect(output).toContain("python: Hello Ada, you are number 3.");
  const files = sh(
    installed,
    "sha256sum --check SHA256SUMS | wc -l; find . -type f ! -path ./SHA256SUMS | wc -l",
  );
  const [checked, found] = files.trim().split(/\s+/);
  expect(checked).toBe(found);
});

test("runs the demo", () => {
  const output = asUser(
    "demo",
    "echo one two two > text; caxton demo --once --json --storage jetstream --input text",
  );
  expect(output).toMatch(/"counts":{"two":2,"one":1}.*"exact":true/);
});

test("has the pages of the API, the console, the completion of shells, and its version", () => {
  const output = asUser(
    "pages",
    `caxton server --ports-file ports --set api.grpc.port=0 --set api.http.port=0 --set api.rest.port=0 --set log.format=pretty &
    trap 'kill $!; wait' EXIT
    until [ -f ports ]; do kill -0 $!; sleep 0.1; done
    port() { sed "s/.*$1Port.:\\([0-9]*\\).*/\\1/" ports; }
    for page in docs openapi.json; do curl -fsSo /dev/null "http://127.0.0.1:$(port rest)/api/v1/$page"; done
    for file in "" main.js main.css icon.svg; do curl -fsSo /dev/null --compressed "http://127.0.0.1:$(port console)/$file"; done
    printf '\\0\\0\\0\\0\\2\\72\\0' | curl -sS --http2-prior-knowledge --data-binary @- -H 'content-type: application/grpc' -H 'te: trailers' \\
      "http://127.0.0.1:$(port grpc)/grpc.reflection.v1.ServerReflection/ServerReflectionInfo" | tr -cd '[:print:]'
    caxton completion bash
    echo "version $(caxton --version)"`,
  );
  expect(output).toContain("caxton.v1.MessageService");
  expect(output).toContain("complete ");
  expect(output).toContain(`version ${VERSION}`);
});

test("gives an agent the same version as the checkout does", () => {
  const output = asUser(
    "same",
    `echo 'import { join } from "node:path"; import { Readable } from "node:stream"; import { inspect } from "node:util";
      export const onMessage = () => inspect([join("a", "b"), typeof Readable, new ReadableStream().locked]);' > a.ts
    caxton server --ports-file ports --set api.grpc.port=0 --set api.http.port=0 --set api.rest.port=0 >/dev/null 2>&1 &
    trap 'kill $!; wait' EXIT
    until [ -f ports ]; do kill -0 $!; sleep 0.1; done
    export CAXTON_ENDPOINT=127.0.0.1:$(sed 's/.*grpcPort.:\\([0-9]*\\).*/\\1/' ports)
    for command in caxton "$REPOSITORY/bin/caxton"; do "$command" agent deploy a.ts -o json | grep '"version"' | head -1; done
    caxton message ask --to default/a/a --content x`,
  );
  const versions = output.match(/[0-9a-f]{64}/g)!;
  expect(versions).toEqual([versions[0], versions[0]]);
  expect(output).toContain("[ 'a/b', 'function', false ]");
});

test("lists its components, each with its licence", () => {
  const { components } = JSON.parse(readFileSync(join(installed, "sbom.cdx.json"), "utf8"));
  const names = (components as { name: string }[]).map(({ name }) => name);
  const some = [
    "node",
    "cpython",
    "github.com/nats-io/nats-server/v2",
    "esbuild",
    "assemblyscript",
    "zod",
  ];
  expect(names).toEqual(expect.arrayContaining(some));
  expect(names).not.toContain("vitest");
  expect(readdirSync(join(installed, "licenses"))).toHaveLength(names.length);
  const node = readdirSync(join(installed, "licenses")).find((name) => /^node-\d/.test(name))!;
  expect(readFileSync(join(installed, "licenses", node), "utf8")).toContain("OpenSSL");
});
