/** Makes a certificate authority, and the certificates of servers and clients. */
import { createPrivateKey, KeyObject, randomBytes, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { ensureError } from "../../src/base/errors.ts";
import { UsageError } from "../usage-error.ts";
import { provideMetadata } from "./reflect-metadata.ts";

provideMetadata();
const x509 = await import("@peculiar/x509");

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const AUTHORITY_LIFETIME_MS = 3650 * 86_400_000;
/** Makes a new certificate valid on machines whose clocks are behind. */
const BACKDATED_MS = 3_600_000;

/** Both in PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface Holder {
  readonly use: "serverAuth" | "clientAuth";
  readonly commonName: string;
  /** Host names, IP addresses and URIs. */
  readonly names: readonly string[];
  readonly lifetimeMs: number;
}

export async function newAuthority(): Promise<KeyPair> {
  const keys = await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    // Tells the old authority from the new one while both are trusted.
    name: [{ CN: [`Caxton authority ${randomBytes(4).toString("hex")}`] }],
    notBefore: new Date(Date.now() - BACKDATED_MS),
    notAfter: new Date(Date.now() + AUTHORITY_LIFETIME_MS),
    keys,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pairOf(cert.toString("pem"), keys.privateKey);
}

/** The certificate expires with the authority at the latest. */
export async function newCertificate(authority: KeyPair, holder: Holder): Promise<KeyPair> {
  const { use, commonName, names, lifetimeMs } = holder;
  const signingKey = signingKeyOf(authority);
  const issuer = new x509.X509Certificate(authority.cert);
  const keys = await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const alternatives = names.map((value) => ({ type: typeOf(value), value }));
  const cert = await x509.X509CertificateGenerator.create({
    subject: new x509.Name([{ CN: [{ utf8String: commonName }] }]),
    issuer: issuer.subjectName,
    notBefore: new Date(Date.now() - BACKDATED_MS),
    notAfter: new Date(Math.min(Date.now() + lifetimeMs, issuer.notAfter.getTime())),
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage[use]]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
      ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(alternatives)] : []),
    ],
  });
  return pairOf(cert.toString("pem"), keys.privateKey);
}

function signingKeyOf({ cert, key }: KeyPair): CryptoKey {
  try {
    const [certificate, privateKey] = [new X509Certificate(cert), createPrivateKey(key)];
    if (!certificate.ca) throw new Error("its certificate is not that of an authority");
    if (!certificate.checkPrivateKey(privateKey))
      throw new Error("its key is of another certificate");
    if (certificate.validToDate.getTime() < Date.now()) throw new Error("it has expired");
    return privateKey.toCryptoKey(ALGORITHM, false, ["sign"]);
  } catch (error) {
    const hint = "Name the folder that 'caxton tls init' has made with --directory.";
    throw new UsageError(`The authority can't sign: ${ensureError(error).message}.`, hint);
  }
}

function typeOf(name: string): "ip" | "url" | "dns" {
  if (isIP(name) !== 0) return "ip";
  return name.includes("://") ? "url" : "dns";
}

function pairOf(cert: string, key: CryptoKey): KeyPair {
  return { cert: `${cert}\n`, key: KeyObject.from(key).export({ type: "pkcs8", format: "pem" }) };
}
