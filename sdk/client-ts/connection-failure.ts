/** Explains why a connection could not be made. grpc-js reports all reasons as UNAVAILABLE, in an English sentence. */

export interface ConnectionFailure {
  readonly message: string;
  readonly hint: string;
  /** True if a later attempt may succeed. */
  readonly retryable: boolean;
}

/** Patterns in the sentence of grpc-js. `message` follows the name of the server. */
const REASONS: readonly (ConnectionFailure & { readonly pattern: RegExp })[] = [
  {
    pattern: /wrong version number|packet length too long/,
    message: "does not use TLS.",
    hint: "Write the endpoint without https://, or turn on TLS in the server with api.tls.",
    retryable: false,
  },
  {
    pattern: /certificate has expired|certificate is not yet valid/,
    message: "has a certificate that is not valid today.",
    hint: "Renew the certificate of the server, and check the clocks of both machines.",
    retryable: false,
  },
  {
    pattern: /ERR_TLS_CERT_ALTNAME_INVALID/,
    message: "has a certificate for another name.",
    hint: "Use a name that the certificate contains, or add this name to the certificate. For a forwarded port, pass its name in --tls-name or 'tlsName'.",
    retryable: false,
  },
  {
    pattern: /self-signed certificate|unable to (get|verify)/,
    message: "has a certificate that this client does not trust.",
    hint: "In a program, pass the certificate of its authority as 'ca'. For the command line, name that file in CAXTON_CA_FILE or --ca-file.",
    retryable: false,
  },
  {
    pattern: /no application protocol/,
    message: "does not offer gRPC on this port.",
    hint: "Use the port of api.grpc.port. Behind a proxy, let the proxy accept HTTP/2.",
    retryable: false,
  },
  {
    pattern: /Last error: Protocol error/,
    message: "does not answer with gRPC on this port.",
    hint: "Use the port of api.grpc.port. If it uses TLS, begin the endpoint with https://.",
    retryable: false,
  },
  {
    pattern: /Last error: Failed to connect/,
    message: "closed the connection at once.",
    hint: "If it uses TLS, begin the endpoint with https://. Also check that this is the port of gRPC.",
    retryable: true,
  },
];

/** Returns true if the call was never sent, because there was no connection. `details` is the sentence of grpc-js. */
export function isConnectionFailure(details: string): boolean {
  return /^No connection established|^Name resolution failed/.test(details);
}

/** `details` is the sentence of grpc-js. */
export function connectionFailure(details: string, endpoint: string): ConnectionFailure {
  const known = REASONS.find(({ pattern }) => pattern.test(details));
  if (known === undefined) {
    return {
      message: `The server at ${endpoint} can't be reached.`,
      hint: "Start one with 'caxton server', or set CAXTON_ENDPOINT or --endpoint to the address of another.",
      retryable: true,
    };
  }
  const { message, hint, retryable } = known;
  return { message: `The server at ${endpoint} ${message}`, hint, retryable };
}
