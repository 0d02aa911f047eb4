import type { ActivityOrder, ActorInfo, ActorWait } from "../../actors/contract/index.ts";
import { httpServerOf, plainAddress } from "../../actors/message/index.ts";
import {
  type Actor,
  ActorOrder,
  ActorStatus,
  type ActorServiceService,
  type ListActorsRequest,
  type Wait,
  WaitKind,
} from "../../gen/caxton/v1/actor.ts";
import type { ApiContext } from "../request.ts";
import { decodeActorStatus, encodeActor } from "./encode.ts";
import type { Methods } from "./method.ts";
import { replacementMethods } from "./replacement-methods.ts";
import { agentFilter, checkRequired, nameFindings, pageRequest, refuse } from "./validate.ts";
import { viewable } from "./visible.ts";

const WAIT_KIND: Readonly<Record<ActorWait["kind"], WaitKind>> = {
  handler: WaitKind.HANDLER,
  reply: WaitKind.REPLY,
  http: WaitKind.HTTP,
  task: WaitKind.TASK,
  timer: WaitKind.TIMER,
  retry: WaitKind.RETRY,
  mailbox: WaitKind.MAILBOX,
};

const ORDERS: Readonly<Partial<Record<ActorOrder, ActivityOrder>>> = {
  [ActorOrder.NEWEST]: "newest",
  [ActorOrder.OLDEST]: "oldest",
};

export function actorService(api: ApiContext): Methods<ActorServiceService> {
  const { kernel } = api;
  const oneActor =
    (run: (address: string) => Promise<ActorInfo>) =>
    async ({ address }: { address: string }): Promise<{ actor: Actor }> => {
      checkRequired("address", address);
      return { actor: encodeActor(await run(address)) };
    };
  return {
    listActors: async (request: ListActorsRequest, { caller }) => {
      const [rights, wanted] = [api.gate.rightsOf(caller), actorFilter(request)];
      const { filter, shows } = viewable<ActorInfo>(rights, wanted, ({ address }) => address);
      const page = await kernel.actors.list(filter, { ...pageRequest(request), shows });
      return { actors: page.items.map(encodeActor), nextPageToken: page.nextPageToken ?? "" };
    },
    ...replacementMethods(api),
    getActor: async ({ address }) => {
      checkRequired("address", address);
      const { actors } = kernel;
      const [actor, waits] = await Promise.all([actors.get(address), actors.waits(address)]);
      return { actor: encodeActor(actor), waits: waits.map(encodeWait) };
    },
    releaseActor: oneActor((address) => kernel.actors.release(address)),
    deleteActor: async ({ address }) => {
      checkRequired("address", address);
      return kernel.erasure.deleteActor(address);
    },
    deleteActors: async (request) => {
      const { namespace, agent, keyPrefix, dryRun } = request;
      refuse([...nameFindings("namespace", namespace), ...nameFindings("agent", agent)]);
      checkRequired("key_prefix", keyPrefix);
      // Rejects if the name is mistyped, which would otherwise look like a success.
      await kernel.agents.get(namespace, agent);
      const deleted = await kernel.erasure.deleteActors(
        { namespace, agent, keyPrefix, isDryRun: dryRun },
        pageRequest(request),
      );
      const { items, nextPageToken = "", ...times } = deleted;
      return { addresses: items.map(plainAddress), nextPageToken, ...times };
    },
    resetActor: oneActor((address) => kernel.actors.reset(address)),
  };
}

function encodeWait({ kind, name, ...wait }: ActorWait): Wait {
  const plain = plainAddress(name);
  return { ...wait, kind: WAIT_KIND[kind], name: kind === "http" ? httpServerOf(plain) : plain };
}

function actorFilter(request: ListActorsRequest) {
  const status = decodeActorStatus(request.status);
  if (status === undefined && request.status !== ActorStatus.UNSPECIFIED) {
    refuse([{ at: "status", message: "is not known to this server" }]);
  }
  const {
    keyPrefix = "",
    upgradeFailed = false,
    nearMemoryLimit = false,
    sorted = false,
    order = ActorOrder.UNSPECIFIED,
  } = request;
  if (ORDERS[order] === undefined && order !== ActorOrder.UNSPECIFIED)
    refuse([{ at: "order", message: "is not known to this server" }]);
  if (keyPrefix !== "" && (request.namespace === "" || request.agent === "")) {
    refuse([{ at: "key_prefix", message: "needs a namespace and an agent" }]);
  }
  return {
    keyPrefix,
    hasFailedUpgrade: upgradeFailed,
    isNearMemoryLimit: nearMemoryLimit,
    isSorted: sorted,
    order: ORDERS[order],
    ...agentFilter(request),
    ...(status !== undefined && { status }),
  };
}
