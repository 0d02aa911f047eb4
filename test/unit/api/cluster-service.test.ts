/** The API for operations on a cluster. */
import { expect, test } from "vitest";
import { ANONYMOUS } from "../../../src/api/auth/caller.ts";
import type { ApiContext } from "../../../src/api/index.ts";
import { clusterService } from "../../../src/api/service/cluster-service.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import type { ClusterOperations } from "../../../src/cluster/index.ts";

const CALL = {
  caller: ANONYMOUS,
  traceparent: undefined,
  remainingMs: Infinity,
};

/** Returns the service on a cluster whose leader is `a`, and the changes that the service makes to it. */
function serviceWith(nodes: Readonly<Record<string, "alive" | "draining" | "dead">>) {
  const changes: string[] = [];
  const cluster: Pick<ClusterOperations, keyof ClusterOperations> = {
    status: () => ({
      answeredBy: "a",
      leader: "a",
      term: 1,
      voters: ["a", "c", "witness"],
      nodes: Object.entries(nodes).map(([id, state]) => {
        const [isAlive, isDraining] = [state !== "dead", state === "draining"];
        return {
          id,
          isAlive,
          isDraining,
          zone: "",
          version: "1",
          clusterVersionMax: 2,
          trouble: undefined,
          cutFrom: [],
        };
      }),
      clusterVersion: 2,
      partitions: [],
    }),
    forget: (node) => void changes.push(`forget ${node}`),
    askAll: async () => [],
    setDraining: async (node, isDraining) => {
      changes.push(`${isDraining ? "drain" : "undrain"} ${node}`);
    },
    transferLeadership: async (node) => {
      changes.push(`lead ${node}`);
    },
  };
  const servers: ApiContext["servers"] = {
    incompleteCopies: () => Promise.reject(new Error("no majority")),
  };
  const config = new LiveConfig({});
  return { service: clusterService({ cluster, servers, config } as ApiContext), changes };
}

test("the last node that can own partitions can't be drained", async () => {
  const { service, changes } = serviceWith({ a: "alive", b: "draining", c: "dead" });
  await expect(service.drainNode({ node: "a" }, CALL)).rejects.toMatchObject({
    code: "NO_OTHER_NODE",
  });
  expect(changes).toEqual([]);
});

test("the leader does not transfer the leadership to itself", async () => {
  const { service, changes } = serviceWith({ a: "alive", c: "alive" });
  await service.transferLeadership({ node: "a" }, CALL);
  expect(changes).toEqual([]);
});

test("the status says that the storage is unavailable", async () => {
  const { cluster } = await serviceWith({ a: "alive" }).service.getCluster({}, CALL);
  expect(cluster).toMatchObject({ storageUnavailable: true, incompleteCopies: [] });
});
