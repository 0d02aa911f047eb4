import type { ActorInfo } from "../../actors/index.ts";
import {
  type Actor,
  ActorStatus,
  type ActorServiceService,
  type ListActorsRequest,
} from "../../gen/caxton/v1/actor.ts";
import type { ApiContext } from "../request.ts";
import { decodeActorStatus, encodeActor } from "./encode.ts";
import type { Methods } from "./method.ts";
import { replacementMethods } from "./replacement-methods.ts";
import { agentFilter, checkRequired, pageRequest, refuse } from "./validate.ts";
import { viewable } from "./visible.ts";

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
    getActor: oneActor((address) => kernel.actors.get(address)),
    releaseActor: oneActor((address) => kernel.actors.release(address)),
    deleteActor: async ({ address }) => {
      checkRequired("address", address);
      return kernel.erasure.deleteActor(address);
    },
    resetActor: oneActor((address) => kernel.actors.reset(address)),
  };
}

function actorFilter(request: ListActorsRequest) {
  const status = decodeActorStatus(request.status);
  if (status === undefined && request.status !== ActorStatus.UNSPECIFIED) {
    refuse([{ at: "status", message: "is not known to this server" }]);
  }
  return {
    ...agentFilter(request),
    ...(status !== undefined && { status }),
  };
}
