import type { FlagComparison, FlagInfo, FlagName } from "../../actors/index.ts";
import {
  type Flag,
  type FlagServiceService,
  FlagVerdict,
  type ListFlagsRequest,
  type SetFlagRequest,
} from "../../gen/caxton/v1/flag.ts";
import type { ApiContext } from "../request.ts";
import type { Methods } from "./method.ts";
import { agentFilter, checkRequired, nameFindings, refusal, refuse } from "./validate.ts";

const VERDICTS: Readonly<Record<FlagComparison["verdict"], FlagVerdict>> = {
  "too-little-data": FlagVerdict.TOO_LITTLE_DATA,
  "could-be-chance": FlagVerdict.COULD_BE_CHANCE,
  significant: FlagVerdict.SIGNIFICANT,
};

export function flagService({ kernel }: ApiContext): Methods<FlagServiceService> {
  const { flags } = kernel;
  return {
    listFlags: async (request: ListFlagsRequest) => ({
      flags: (await flags.list(agentFilter(request))).map(encodeFlag),
    }),
    setFlag: async (request: SetFlagRequest) => {
      const { split, variant, keys, restart } = request;
      if (split.length > 0 && variant !== "") {
        throw refusal({ at: "variant", message: "must be empty if there is a split" });
      }
      const flag = await flags.set(checked(request), {
        ...(split.length > 0 && { split }),
        ...(variant !== "" && { variant }),
        keys: Object.entries(keys),
        restart,
      });
      return { flag: encodeFlag(flag) };
    },
    removeFlag: async (request: FlagName) => {
      const flag = await flags.remove(checked(request));
      return { flag: flag && encodeFlag(flag) };
    },
    getFlagReport: async (request: FlagName) => {
      const { variants, comparisons, outcomesIgnored } = await flags.report(checked(request));
      return {
        variants: variants.map((variant) => ({ ...variant, outcomes: [...variant.outcomes] })),
        comparisons: comparisons.map(({ isOutcome, verdict, ...numbers }) => ({
          ...numbers,
          outcome: isOutcome,
          verdict: VERDICTS[verdict],
        })),
        outcomesIgnored,
      };
    },
  };
}

function checked({ namespace, agent, name }: FlagName): FlagName {
  refuse([...nameFindings("namespace", namespace), ...nameFindings("agent", agent)]);
  checkRequired("name", name);
  return { namespace, agent, name };
}

function encodeFlag({ split, keys, isSet, isInManifest, ...names }: FlagInfo): Flag {
  const source = { set: isSet, inManifest: isInManifest };
  return { ...names, ...source, split: [...split], keys: Object.fromEntries(keys) };
}
