import { SECRET_NAME } from "../../actors/egress/index.ts";
import type { Finding } from "../../base/errors.ts";
import type { SecretServiceService, SetSecretRequest } from "../../gen/caxton/v1/secret.ts";
import type { ApiContext } from "../request.ts";
import type { Methods } from "./method.ts";
import { nameFindings, refuse } from "./validate.ts";

const VALUE_LENGTH_MAX = 8192;
/** Matches values that can be sent in a header, because agents' requests have secrets there. */
const VALUE = /^[\x21-\x7e]([\t\x20-\x7e]*[\x21-\x7e])?$/;

export function secretService({ kernel: { secrets } }: ApiContext): Methods<SecretServiceService> {
  return {
    setSecret: async (request) => {
      refuse(findingsIn(request));
      const { namespace, name, value } = request;
      return { secret: await secrets.set(namespace, name, value) };
    },
    listSecrets: async () => ({ secrets: [...(await secrets.list())] }),
    removeSecret: async ({ namespace, name }) => {
      await secrets.remove(namespace, name);
      return {};
    },
  };
}

/** The findings don't have the value. */
function findingsIn({ namespace, name, value }: SetSecretRequest): Finding[] {
  const findings = nameFindings("namespace", namespace);
  if (!SECRET_NAME.test(name)) {
    const message = "must be 1 to 253 of A-Z, a-z, 0-9, _, - and ., no dot first";
    findings.push({ at: "name", message });
  }
  if (value.length > VALUE_LENGTH_MAX || !VALUE.test(value)) {
    const message = `must be one line of 1 to ${VALUE_LENGTH_MAX} printable ASCII characters`;
    findings.push({ at: "value", message });
  }
  return findings;
}
