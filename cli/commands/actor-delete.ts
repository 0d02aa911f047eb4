import type { DeleteActorsResponse } from "../../src/gen/caxton/v1/actor.ts";
import { agentName } from "../arguments.ts";
import { requireConfirmation, withYes, type YesOptions } from "../confirm.ts";
import { erasureText } from "../erasure-text.ts";
import { progressNotes } from "../output.ts";
import type { Command, Session } from "../session.ts";
import { UsageError } from "../usage-error.ts";

const PAGE_SIZE = 1000;
/** Addresses that a dry run shows. */
const EXAMPLES_MAX = 10;

interface DeleteOptions extends YesOptions {
  readonly keyPrefix?: string;
  readonly dryRun: boolean;
}

export function addActorDelete(actor: Command): void {
  withYes(actor.command("delete"))
    .description("delete an actor with its state, messages and history")
    .argument(
      "<address>",
      "namespace/agent/key; without a key: default. With --key-prefix: the agent",
    )
    .option("--key-prefix <text>", "delete all actors of the agent whose keys begin with this")
    .option("--dry-run", "with --key-prefix: only count the actors, and show some", false)
    .inSession(async (session, address: string, options: DeleteOptions) => {
      if (options.keyPrefix !== undefined)
        return deleteByPrefix(session, address, options.keyPrefix, options);
      if (options.dryRun)
        throw new UsageError(
          "--dry-run needs --key-prefix.",
          "To see one actor, use 'caxton actor inspect'.",
        );
      await requireConfirmation(
        `Delete ${address} and its history? This can't be undone.`,
        options,
      );
      const deleted = await session.client.actors.deleteActor({ address });
      const what = deleted.existed
        ? "is deleted"
        : "did not exist, had ended or was deleted before";
      session.printer.sentence(`${address} ${what}. ${erasureText(deleted)}`, deleted);
    });
}

/** The sum of all pages. */
interface PrefixResult extends Pick<DeleteActorsResponse, "erasedByMs" | "archiveErasedByMs"> {
  readonly actors: number;
  readonly examples: readonly string[];
}

async function deleteByPrefix(
  { client, printer }: Session,
  name: string,
  keyPrefix: string,
  options: DeleteOptions,
): Promise<void> {
  const { namespace, name: agent } = agentName(name);
  const showProgress = progressNotes();
  const run = async (
    dryRun: boolean,
    progress: (actors: number) => string,
  ): Promise<PrefixResult> => {
    let result: PrefixResult = { actors: 0, examples: [], erasedByMs: 0, archiveErasedByMs: 0 };
    let pageToken = "";
    do {
      const request = { namespace, agent, keyPrefix, dryRun, pageSize: PAGE_SIZE, pageToken };
      const { addresses, nextPageToken, ...times } = await client.actors.deleteActors(request);
      const examples = [...result.examples, ...addresses].slice(0, EXAMPLES_MAX);
      result = { ...times, actors: result.actors + addresses.length, examples };
      showProgress(progress(result.actors));
      pageToken = nextPageToken;
    } while (pageToken !== "");
    return result;
  };
  const found = await run(true, (actors) => `found ${actors} actors`);
  const selection = (actors: number): string =>
    `${actors} ${actors === 1 ? "actor" : "actors"} of ${name} with the key prefix "${keyPrefix}"`;
  if (options.dryRun || found.actors === 0) {
    const more = found.actors > EXAMPLES_MAX ? ["..."] : [];
    printer.sentence(
      [`Found ${selection(found.actors)}. Nothing was deleted.`, ...found.examples, ...more],
      found,
    );
    return;
  }
  await requireConfirmation(
    `Delete ${selection(found.actors)}, and their history? This can't be undone.`,
    options,
  );
  const deleted = await run(false, (actors) => `deleted ${actors} of ${found.actors} actors`);
  printer.sentence(
    `Deleted ${selection(deleted.actors)}. ${erasureText(deleted, "Their")}`,
    deleted,
  );
}
