import type { VNode } from "preact";
import type { BackupTimeline } from "../../../src/gen/caxton/v1/backup.ts";
import type { Json } from "../../api/json.ts";
import { backup } from "../../api/live.ts";
import { useStore } from "../../api/store.ts";
import { Command } from "../../ui/command.tsx";
import { bytesText, commandText, NOTHING } from "../../ui/format.ts";
import { Badge, Card, Time } from "../../ui/parts.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { backupConcern } from "../attention/concerns.ts";

export function Backups(): VNode {
  const read = useStore(backup);
  const columns: readonly Column<Json<BackupTimeline>>[] = [
    [
      "Timeline",
      ({ id, problem }) => (
        <>
          <code>{id}</code> {id === read.data?.timeline && <Badge text="current" />}{" "}
          {problem?.message}
        </>
      ),
    ],
    ["Restores from", ({ fromMs }) => <Time ms={fromMs} isExact />],
    ["To", ({ toMs }) => <Time ms={toMs} isExact />],
    [
      "Gaps",
      ({ gaps }) =>
        gaps.length === 0
          ? NOTHING
          : gaps.map(({ fromMs, toMs }) => (
              <p>
                <Time ms={fromMs} isExact /> to <Time ms={toMs} isExact />
              </p>
            )),
    ],
    ["Restored from", ({ parent }) => parent ?? NOTHING],
    [
      "Size",
      ({ bytes, bytesEstimated }) => `${bytesEstimated ? "about " : ""}${bytesText(bytes)}`,
      "number",
    ],
  ];
  return (
    <Card title="Archive">
      <Loaded load={read} what="Reading the archive">
        {(status) =>
          status.url === undefined ? (
            <Empty>
              This server has no archive. Set <code>backup.url</code> to a folder or a bucket, and
              it can be restored to any time.
            </Empty>
          ) : (
            <>
              <p>
                <code>{status.url}</code>{" "}
                <span class="quiet">
                  as of <Time ms={status.readAtMs} isExact />
                </span>
              </p>
              {backupConcern(status) && <p class="notice bad">{backupConcern(status)}</p>}
              <Table
                label="Timelines"
                rows={status.timelines}
                keyOf={({ id }) => id}
                columns={columns}
                empty="The archive has no complete upload. The first one may still run."
              />
            </>
          )
        }
      </Loaded>
      <Command text={commandText("backup status")} />
    </Card>
  );
}
