import type { BackupServiceService } from "../../gen/caxton/v1/backup.ts";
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
  };
}
