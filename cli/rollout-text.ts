import type { Rollout } from "../src/gen/caxton/v1/release.ts";

export function rolloutText(rollout: Rollout): string {
  const { namespace, name, version, state, step, steps, percent } = rollout;
  const subject = `${namespace}/${name} version ${version.slice(0, 12)}`;
  if (hasEnded(rollout)) return `${subject} is ${state.replace("-", " ")}`;
  const verb = state === "paused" ? "is paused" : "is rolling out";
  return `${subject} ${verb}: step ${step} of ${steps}, ${percent} % of keys`;
}

export function hasEnded({ state }: Rollout): boolean {
  return state !== "running" && state !== "paused";
}
