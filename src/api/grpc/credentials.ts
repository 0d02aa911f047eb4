import { ServerCredentials } from "@grpc/grpc-js";
import type { ServerCertificate } from "../../base/tls/server-certificate.ts";
import { tlsOptionsOf } from "../http/listen.ts";

/** Returns the credentials of the gRPC listener: TLS if the node has a certificate. */
export function credentialsOf(certificate: ServerCertificate | undefined): ServerCredentials {
  return certificate === undefined
    ? ServerCredentials.createInsecure()
    : new ReplaceableCredentials(certificate);
}

/** Credentials whose certificate can be replaced while the server listens. Those of `createSsl` can't. */
class ReplaceableCredentials extends ServerCredentials {
  constructor(certificate: ServerCertificate) {
    super(tlsOptionsOf(certificate.current), tlsOptionsOf(certificate.current));
    certificate.onChange((changed) => this.updateSecureContextOptions(tlsOptionsOf(changed)));
  }

  override _equals(other: ServerCredentials): boolean {
    return other === this;
  }
}
