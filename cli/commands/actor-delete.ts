import type { Command } from "commander";
import { requireConfirmation, withYes, type YesOptions } from "../confirm.ts";
import { erasureText } from "../erasure-text.ts";
import { inSession } from "../session.ts";

export function addActorDelete(actor: Command): void {
  withYes(actor.command("delete"))
    .description("delete an actor with its state, messages and history")
    .argument("<address>", "namespace/agent/key; without a key: default")
    .action((address: string, options: YesOptions, own: Command) =>
      inSession(own, async ({ client, printer }) => {
        await requireConfirmation(
          `Delete ${address} and its history? This can't be undone.`,
          options,
        );
        const deleted = await client.actors.deleteActor({ address });
        const what = deleted.existed ? "is deleted" : "was deleted before";
        printer.sentence(`${address} ${what}. ${erasureText(deleted)}`, deleted);
      }),
    );
}
