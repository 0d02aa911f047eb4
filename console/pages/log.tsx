/** The newest log lines of an agent or an actor. It polls, because a browser has only six connections for all tabs. */
import type { VNode } from "preact";
import type { StreamAgentLogResponse } from "../../src/gen/caxton/v1/agent.ts";
import { collect } from "../api/client.ts";
import { OFTEN_MS, useLoad } from "../api/load.ts";
import { Command } from "../ui/command.tsx";
import { commandText } from "../ui/format.ts";
import { Badge, Card, Filter, Party, Time } from "../ui/parts.tsx";
import { route } from "../ui/route.ts";
import { Empty, Loaded } from "../ui/states.tsx";

const LINES_MAX = 200;

export function Log({
  agent,
  actorKey: key,
}: {
  readonly agent: string;
  readonly actorKey?: string;
}): VNode {
  const { level } = route.value.query;
  const query = { key, level, tail: LINES_MAX };
  const lines = useLoad(
    [query],
    (signal) => collect<StreamAgentLogResponse>(`agents/${agent}/log`, { query, signal }),
    OFTEN_MS,
  );
  return (
    <Card
      title="Log, newest first"
      tools={<Filter label="Lowest level" name="level" choices={["info", "warn", "error"]} />}
    >
      <Loaded load={lines}>
        {(found) =>
          found.length === 0 ? (
            <Empty>
              No such lines are kept. An agent writes them with <code>ctx.log</code>.
            </Empty>
          ) : (
            <ol class="log">
              {found.toReversed().map((line) => (
                <li key={`${line.timeMs} ${line.address} ${line.text ?? ""}`}>
                  <Time ms={line.timeMs} isExact />
                  <Badge text={line.level ?? "info"} />
                  <span class="lines">
                    {key === undefined && (
                      <>
                        <Party address={line.address} />{" "}
                      </>
                    )}
                    {line.text} {line.rolledBack && <span class="quiet">(rolled back)</span>}
                  </span>
                </li>
              ))}
            </ol>
          )
        }
      </Loaded>
      <Command text={commandText("agent logs", [agent], { actor: key, level, follow: true })} />
    </Card>
  );
}
