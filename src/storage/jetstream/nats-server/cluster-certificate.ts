/** The certificate that the node's own nats-server shows to the servers of other nodes and to NATS clients. */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { resolve } from "node:path";
import type { ClusterConfig } from "../../../base/config/config-cluster.ts";
import { itemsOf } from "../../../base/config/setting-types.ts";
import { invalidConfig } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import {
  type CertificateAndKey,
  certificatesIn,
  ServerCertificate,
} from "../../../base/tls/server-certificate.ts";
import { hostOf } from "../client/server-address.ts";

/** Object identifiers of the uses that a certificate can allow: everything, TLS servers, and TLS clients. */
const [ANY_USE, SERVER_USE, CLIENT_USE] = [
  "2.5.29.37.0",
  "1.3.6.1.5.5.7.3.1",
  "1.3.6.1.5.5.7.3.2",
] as const;

/**
 * Opens the certificate. Returns undefined if the cluster has no TLS. Rejects with INVALID_CONFIG if other servers
 * would refuse the certificate.
 */
export async function openClusterCertificate(
  { tls: { cert, key, ca }, peers }: Pick<ClusterConfig, "tls" | "peers">,
  log: Logger,
): Promise<ServerCertificate | undefined> {
  if (cert === undefined || key === undefined || ca === undefined) return undefined;
  // The nats-server keeps these paths, and may outlive a node that was started in another folder.
  const files = { cert: resolve(cert), key: resolve(key), ca: resolve(ca) };
  const check = (pem: CertificateAndKey): void => {
    const problem = problemOf(pem, itemsOf(peers).map(hostOf));
    if (problem !== undefined) throw invalidConfig({ at: "cluster.tls.cert", ...problem });
  };
  return ServerCertificate.open({ section: "cluster.tls", files, check, log });
}

function problemOf(
  { cert, ca = "" }: CertificateAndKey,
  hosts: readonly string[],
): { readonly message: string; readonly hint: string } | undefined {
  const certificate = new X509Certificate(cert);
  const { validFromDate, validToDate, keyUsage: uses, subjectAltName } = certificate;
  if (Date.now() < validFromDate.getTime() || Date.now() > validToDate.getTime()) {
    const [from, to] = [validFromDate, validToDate].map((date) => date.toISOString());
    return { message: `is valid from ${from!} to ${to!} only`, hint: "Renew the certificate." };
  }
  if (!isFor(uses, SERVER_USE) || !isFor(uses, CLIENT_USE)) {
    const message = "is not for TLS servers and clients, and a nats-server is both";
    return { message, hint: "Create it with the extended key usages serverAuth and clientAuth." };
  }
  if (!hosts.some((host) => isNamed(certificate, host))) {
    const message = `is for ${subjectAltName ?? "no address"}, which is not in cluster.peers`;
    const hint =
      "The certificate needs the address of this node in cluster.peers as subjectAltName.";
    return { message, hint };
  }
  if (isIssued(certificatesIn(cert), certificatesIn(ca))) return undefined;
  const message = "was not signed by an authority in cluster.tls.ca";
  return { message, hint: "Add missing intermediate certificates to cluster.tls.cert." };
}

/** `uses` is undefined if the certificate may be used for everything. */
function isFor(uses: readonly string[] | undefined, use: string): boolean {
  return uses === undefined || uses.includes(use) || uses.includes(ANY_USE);
}

/** Returns true if the certificate names the host. nats-servers ignore the common name, so this function does too. */
function isNamed(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  return certificate.checkHost(host, { subject: "never" }) !== undefined;
}

/** Returns true if the first certificate, or one that it was signed with, comes from one of the authorities. */
function isIssued(
  [first, ...others]: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  if (first === undefined) return false;
  const isIssuer = (each: X509Certificate): boolean =>
    each.raw.equals(first.raw) || (first.checkIssued(each) && first.verify(each.publicKey));
  if (authorities.some(isIssuer)) return true;
  const next = others.findIndex(isIssuer);
  return next >= 0 && isIssued(others.slice(next), authorities);
}
