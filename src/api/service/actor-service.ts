import type { ActorInfo, ActorWait } from "../../actors/contract/index.ts";
import { plainAddress } from "../../actors/message/index.ts";
import {
  type Actor,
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
import { agentFilter, checkRequired, pageRequest, refuse } from "./validate.ts";
import { viewable } from "./visible.ts";

const WAIT_KIND: Readonly<Record<ActorWait["kind"], WaitKind>> = {
  handler: WaitKind.HANDLER,
  reply: WaitKind.REPLY,
  http: WaitKind.HTTP,
  timer: WaitKind.TIMER,
  retry: WaitKind.RETRY,
  mailbox: WaitKind.MAILBOX,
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
    resetActor: oneActor((address) => kernel.actors.reset(address)),
  };
}

function encodeWait({ kind, name, ...wait }: ActorWait): Wait {
  const plain = plainAddress(name);
  return { ...wait, kind: WAIT_KIND[kind], name: kind === "http" ? plain.split("/")[2]! : plain };
}

function actorFilter(request: ListActorsRequest) {
  const status = decodeActorStatus(request.status);
  if (status === undefined && request.status !== ActorStatus.UNSPECIFIED) {
    refuse([{ at: "status", message: "is not known to this server" }]);
  }
  const { keyPrefix = "", upgradeFailed = false, sorted = false } = request;
  if (keyPrefix !== "" && (request.namespace === "" || request.agent === "")) {
    refuse([{ at: "key_prefix", message: "needs a namespace and an agent" }]);
  }
  return {
    keyPrefix,
    hasFailedUpgrade: upgradeFailed,
    isSorted: sorted,
    ...agentFilter(request),
    ...(status !== undefined && { status }),
  };
}
