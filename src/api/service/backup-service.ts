import { type PauseState, plainAddress } from "../../actors/index.ts";
import type { BackupServiceService, PauseReport } from "../../gen/caxton/v1/backup.ts";
import type { ApiContext } from "../request.ts";
import type { Methods } from "./method.ts";

export function backupService({ kernel }: ApiContext): Methods<BackupServiceService> {
  return {
    getBackupStatus: async () => {
      const status = await kernel.archive?.status();
      if (status === undefined)
        return { url: "", timeline: "", timelines: [], lastError: undefined };
      const timelines = status.timelines.map((timeline) => ({
        ...timeline,
        gaps: timeline.gaps.map((gap) => ({ ...gap, partitions: [...gap.partitions] })),
      }));
      return { ...status, timelines };
    },
    getPause: async ({ erasuresPage = 0 }) => {
      const { names, hasMore } = await kernel.pause.laterErasures(erasuresPage);
      const report = encodePause(await kernel.pause.report());
      return {
        report: { ...report, laterErasures: names.map(plainAddress), moreErasures: hasMore },
      };
    },
    resumeServer: async ({ stoppedAtMs, repeatCalls: repeatsCalls }) => {
      const request = { stoppedAtMs: stoppedAtMs === 0 ? undefined : stoppedAtMs, repeatsCalls };
      return { report: encodePause(await kernel.pause.resume(request)) };
    },
  };
}

function encodePause({
  pause,
  cutMs,
  doubtUntilMs,
  agents,
  callsInDoubt,
  rollouts,
}: PauseState): PauseReport {
  return {
    paused: pause !== undefined,
    pausedAtMs: pause?.atMs ?? 0,
    reason: pause?.reason ?? "",
    restoredToMs: cutMs ?? 0,
    doubtUntilMs: doubtUntilMs ?? 0,
    laterErasures: [],
    moreErasures: false,
    agents: [...agents],
    rollouts: [...rollouts],
    callsInDoubt: callsInDoubt.map((call) => ({ ...call, actor: plainAddress(call.actor) })),
  };
}
