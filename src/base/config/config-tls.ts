/** The settings below api.tls. They apply to all listeners of the node. */
import * as z from "zod";
import type { Finding } from "../errors.ts";
import { filePath } from "./setting-types.ts";

export const tlsSchema = z
  .strictObject({
    cert: filePath(
      "File with the node's certificate and the certificates that it was signed with, PEM. gRPC, REST, health and metrics then use TLS. The node reads the file again when it changes.",
    ),
    key: filePath("File with the key of the certificate, PEM."),
    clientCa: filePath(
      "File with the authorities whose certificates log clients in as cert:NAME, PEM. Every call then needs a certificate or a token. The node reads the file again when it changes.",
    ),
    proxy: z.boolean().default(false).meta({
      description:
        "A proxy in front of the node ends TLS, and other machines reach the node only through this proxy. Allows listeners without TLS that are not on loopback.",
    }),
  })
  .prefault({});

export type TlsConfig = Readonly<z.output<typeof tlsSchema>>;

/** Returns a finding if only one of certificate and key is set, or if clientCa is set without them. */
export function tlsConflicts({ cert, key, clientCa }: TlsConfig): Finding[] {
  if (clientCa !== undefined && cert === undefined) {
    return [{ at: "api.tls.cert", message: "is required with api.tls.clientCa" }];
  }
  if ((cert === undefined) === (key === undefined)) return [];
  const [missing, there] = cert === undefined ? ["cert", "key"] : ["key", "cert"];
  return [{ at: `api.tls.${missing}`, message: `is required with api.tls.${there}` }];
}
