/** A node that waits for the nats-servers of other nodes reports why they are missing. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import type { CertificateAndKey } from "../../../../src/base/tls/server-certificate.ts";
import {
  refuseNamesake,
  surveyPeers,
} from "../../../../src/storage/jetstream/nats-server/peer-check.ts";
import { makeCertificate } from "../../../support/certificates.ts";
import { temporaryDirectory } from "../support.ts";

/** Starts a server that greets and then answers a login. With a certificate, it uses TLS. Returns its address. */
async function peer(greeting: object, answer: string, pem?: CertificateAndKey): Promise<string> {
  const serve = (socket: Socket): void => {
    socket.write(`INFO ${JSON.stringify(greeting)}\r\n`);
    socket.once("data", () => socket.write(`${answer}\r\n`));
    socket.on("error", () => undefined);
  };
  const server =
    pem === undefined ? createServer(serve) : createTlsServer({ ...pem, requestCert: true }, serve);
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const clusterOf = (peers: readonly string[]) => ({
  name: "caxton-default",
  serverName: "n1",
  stage: "empty" as const,
  host: "127.0.0.1",
  port: 6222,
  peers,
  certificate: undefined,
  serverPassword: "p",
  nodePassword: "p",
});

function problems(...peers: string[]): Promise<string[]> {
  return problemsWith(undefined, peers);
}

async function problemsWith(
  pem: CertificateAndKey | undefined,
  peers: readonly string[],
): Promise<string[]> {
  const certificate = pem && { paths: pem, current: pem };
  const { problems: found } = await surveyPeers({ ...clusterOf(peers), certificate });
  return found.map((each) => `${peers.indexOf(each.peer)} ${each.isMistake} ${each.problem}`);
}

const info = (name: string, id = name) => ({ server_id: id, server_name: name });

test("servers that would accept this one are no problem, one that does not run is", async () => {
  const peers = [await peer(info("n1"), "PONG"), await peer(info("n2"), "PONG"), "127.0.0.1:1"];
  expect(await problems(...peers)).toEqual(["2 false ECONNREFUSED"]);
});

test.each([
  [
    "another secret",
    "-ERR 'Authorization Violation'",
    "has another cluster secret, or another storage.nats.cluster",
  ],
  ["another cluster", "-ERR 'Rejecting connection'", "Rejecting connection"],
])("%s is a mistake", async (_, answer, problem) => {
  expect(await problems(await peer(info("n2"), answer))).toEqual([`0 true ${problem}`]);
});

test("a port for clients is a mistake", async () => {
  const address = await peer({ ...info("n2"), client_id: 5 }, "PONG");
  expect(await problems(address)).toEqual([
    "0 true is the port for clients, not the one for servers",
  ]);
});

test("two nodes with one id, and one node with two addresses, are mistakes", async () => {
  const addresses = [
    await peer(info("n1", "A"), "PONG"),
    await peer(info("n1", "B"), "PONG"),
    await peer(info("n3", "C"), "PONG"),
    await peer(info("n3", "C"), "PONG"),
  ];
  expect(await problems(...addresses)).toEqual([
    "1 true has the same node.id as another node: n1",
    "3 true is another address of a node in the list",
  ]);
});

test("a server does not join if another one has its name", async () => {
  const others = [await peer(info("n2"), "PONG"), "127.0.0.1:1"];
  await refuseNamesake(clusterOf(others));
  const namesake = await peer(info("n1"), "-ERR 'Duplicate'");
  await expect(refuseNamesake(clusterOf([...others, namesake]))).rejects.toMatchObject({
    code: "INVALID_CONFIG",
    findings: [{ at: "node.id", message: "n1 is the id of another running node" }],
  });
});

test("servers must all have TLS or none, and accept each other's certificates", async () => {
  const folder = await temporaryDirectory();
  const [own, other] = ["own", "other"].map((name): CertificateAndKey => {
    const { cert, key } = makeCertificate(folder, name);
    return { cert, key, ca: cert };
  });
  const secured = await peer(info("n1"), "PONG", own);
  const peers = [secured, await peer(info("n2"), "PONG"), await peer(info("n3"), "PONG", other)];
  expect(await problemsWith(own, peers)).toEqual([
    "1 true has no TLS: set cluster.tls on all nodes",
    "2 true has a certificate that this node refuses: DEPTH_ZERO_SELF_SIGNED_CERT",
  ]);
  expect(await problems(secured)).toEqual(["0 true needs TLS: set cluster.tls on all nodes"]);
});
