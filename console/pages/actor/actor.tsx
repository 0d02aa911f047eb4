/** The page of an actor. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Actor, GetActorResponse } from "../../../src/gen/caxton/v1/actor.ts";
import { readActor } from "../../api/client.ts";
import type { Json } from "../../api/json.ts";
import { changes, isAllowed, OFTEN_MS, useLoad } from "../../api/load.ts";
import { useStore } from "../../api/store.ts";
import { Text } from "../../ui/content.tsx";
import { bytesText, many, shortVersion, wholeNumber } from "../../ui/format.ts";
import { Badge, Card, Facts, PageHead, Tabs } from "../../ui/parts.tsx";
import { agentHref, numberIn, route } from "../../ui/route.ts";
import { GuardedBy, Loaded } from "../../ui/states.tsx";
import { Log } from "../log.tsx";
import { Delete, Fork, Release, Revert } from "./actions.tsx";
import { SendForm } from "./send-form.tsx";
import { TimeTravel } from "./time-travel.tsx";
import { PAGE_TURNS, Turns, useSteps } from "./turns.tsx";
import { Waits } from "./waits.tsx";

/** New turns are not loaded by themselves if that takes longer, because it keeps the server busy. */
const FOLLOWED_MS_MAX = 500;

/** The newest step that the page shows, and the number of the user's changes by then. */
type Seen = Pick<Actor, "turns" | "attempts"> & { readonly changed?: number };

type ActorPageProps = Readonly<Record<"namespace" | "agent" | "actorKey" | "tab", string>>;

export function ActorPage({ namespace, agent: name, actorKey, tab }: ActorPageProps): VNode {
  const agent = `${namespace}/${name}`;
  const address = `${agent}/${actorKey}`;
  const found = useLoad([], (signal) => readActor(address, signal), OFTEN_MS);
  const actor = found.data?.actor;
  const [seen, setSeen] = useState<Seen>();
  const life = useLife(actor);
  const reading = useLoad([], () => isAllowed("contents.read", address));
  return (
    <>
      <PageHead
        title={actorKey}
        above={
          <>
            Actor of <a href={agentHref(agent, "actors")}>{agent}</a>
          </>
        }
        status={actor && <Badge text={actor.status} />}
      >
        {actor && <Actions actor={actor} />}
      </PageHead>
      <Loaded load={found}>
        {(data) => (
          <>
            <Summary {...data} />
            <Tabs
              base={["actors", namespace, name, actorKey]}
              titles={{ "": "Turns", log: "Log" }}
            />
          </>
        )}
      </Loaded>
      {actor && tab === "log" && (
        <GuardedBy allowed={reading} permission="contents.read" resource={address}>
          <Log agent={agent} actorKey={actorKey} />
        </GuardedBy>
      )}
      <div class="columns past" hidden={tab === "log"}>
        {actor && tab !== "log" && (
          <GuardedBy allowed={reading} permission="contents.read" resource={address}>
            <NewestTurns key={life} actor={actor} seen={seen ?? actor} setSeen={setSeen} />
          </GuardedBy>
        )}
        <div class="stack side">
          {actor && tab !== "log" && reading.data && (
            <TimeTravel key={life} address={address} newest={(seen ?? actor).turns} />
          )}
          {actor && (
            <Card title="Waits for">
              <Waits {...found.data} />
            </Card>
          )}
          {(actor ?? (found.error?.code === "ACTOR_NOT_FOUND" || found.error?.isRetryable)) && (
            <Card title="Send a message">
              <SendForm address={address} />
            </Card>
          )}
        </div>
      </div>
    </>
  );
}

/** Returns a number that changes when the actor has ended and was created again, even if both have the same number of turns. */
function useLife(actor: Json<Actor> | undefined): number {
  const known = useRef({ life: 0, turns: -1, turnFrame: 0 }).current;
  const { turns = -1, turnFrame = 0 } = actor ?? {};
  const isFewer = turns >= 0 && turns < known.turns;
  if (isFewer || (turns === known.turns && turnFrame > known.turnFrame)) known.life++;
  if (turns !== known.turns || turnFrame > 0) Object.assign(known, { turns, turnFrame });
  return known.life;
}

function Actions({ actor: { address, status, turns } }: { readonly actor: Json<Actor> }): VNode {
  const turn = numberIn(route.value.query["turn"]);
  return (
    <>
      {status === "quarantined" && <Release address={address} />}
      <Fork address={address} turn={turn} />
      {turn !== undefined && turn < turns && <Revert address={address} turn={turn} />}
      <Delete address={address} />
    </>
  );
}

function Summary({ actor: given }: Json<GetActorResponse>): VNode {
  const actor = given!;
  const facts = {
    Turns: wholeNumber(actor.turns),
    Mailbox: many(actor.mailboxMessages, "message"),
    Version: (
      <>
        <code>{shortVersion(actor.version)}</code> {actor.pinned && <Badge text="pinned" />}
      </>
    ),
    Memory: actor.memoryBytes === 0 ? "unloaded" : bytesText(actor.memoryBytes),
    State: `${many(actor.stateKeys, "key")}, ${bytesText(actor.stateBytes)}`,
    Partition: actor.partition,
  };
  return (
    <>
      <Facts facts={facts} />
      {actor.status === "quarantined" && (
        <div class="notice bad">
          It handles no messages until it is released.
          <Text text={actor.reason} />
        </div>
      )}
      {actor.upgradeWaitsFor && (
        <p class="notice">
          It still runs an old version, also for messages that you retry, because{" "}
          {actor.upgradeWaitsFor === "timers" ? (
            <>
              it has timers. Export <code>importTimers</code> in the new code
            </>
          ) : (
            "a handler is open. Wait for its end"
          )}
          , or deploy with <code>spec.upgrade.drainMs</code> to end such work.
        </p>
      )}
      {actor.upgradeFailure && (
        <div class="notice bad">
          Its upgrade has failed, so it runs its old version. Deploy code that accepts its state.
          <Text text={actor.upgradeFailure} />
        </div>
      )}
    </>
  );
}

interface NewestTurnsProps {
  readonly actor: Json<Actor>;
  readonly seen: Seen;
  readonly setSeen: (seen: Seen) => void;
}

function NewestTurns({ actor, seen, setSeen }: NewestTurnsProps): VNode {
  const { address, turns, attempts } = actor;
  const changed = useStore(changes);
  const steps = useSteps(address, seen.turns, seen.attempts);
  const isCheap =
    !steps.isStale && steps.tookMs < FOLLOWED_MS_MAX && turns - seen.turns <= PAGE_TURNS;
  const catchUp = (): void => setSeen({ turns, attempts, changed });
  useEffect(() => {
    if (isCheap || changed !== seen.changed || turns < seen.turns) catchUp();
  }, [turns, attempts]);
  const more = turns > seen.turns && (
    <button type="button" onClick={catchUp}>
      Show {many(turns - seen.turns, "new turn")}
    </button>
  );
  return <Turns address={address} steps={steps} newest={seen.turns} tools={more} />;
}
