import type { BackupServiceService } from "../../gen/caxton/v1/backup.ts";
import type { ApiContext } from "../request.ts";
import type { Methods } from "./method.ts";

export function backupService({ kernel }: ApiContext): Methods<BackupServiceService> {
  return {
    getBackupStatus: async () =>
      (await kernel.archive?.status()) ?? {
        url: "",
        timeline: "",
        timelines: [],
        lastError: undefined,
      },
    getPause: async ({ erasuresPage = 0 }) => {
      return { report: await kernel.pause.report(erasuresPage) };
    },
    resumeServer: async ({ stoppedAtMs, repeatCalls: repeatsCalls }) => {
      const request = { stoppedAtMs: stoppedAtMs === 0 ? undefined : stoppedAtMs, repeatsCalls };
      return { report: await kernel.pause.resume(request) };
    },
  };
}
