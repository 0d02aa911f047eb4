import type { Command } from "commander";
import { confirm, withYes, type YesOptions } from "../confirm.ts";
import { inSession } from "../session.ts";

export function addActorDelete(actor: Command): void {
  withYes(actor.command("delete"))
    .description("delete an actor with its state, messages and history")
    .argument("<address>", "namespace/agent/key; without a key: default")
    .action((address: string, options: YesOptions, own: Command) =>
      inSession(own, async ({ client, printer }) => {
        await confirm(`Delete ${address} and its history? This can't be undone.`, options);
        const deleted = await client.actors.deleteActor({ address });
        const { existed, erasedByMs, archiveErasedByMs } = deleted;
        const archive =
          archiveErasedByMs === 0 ? "" : `, and from the archive by ${timeOf(archiveErasedByMs)}`;
        const what = `${address} ${existed ? "is deleted" : "was deleted before"}`;
        printer.sentence(
          `${what}. Its bytes are gone from the storage by ${timeOf(erasedByMs)}${archive}`,
          deleted,
        );
      }),
    );
}

function timeOf(ms: number): string {
  return new Date(Math.ceil(ms / 1000) * 1000).toISOString().replace(".000", "");
}
