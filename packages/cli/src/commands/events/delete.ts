import { countNoun, type DeletedEvents } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, confirmOption, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { readEventSelection, eventSelectionOptions } from "./selection.ts";

export const remove: Command = defineCommand({
  description:
    "Deletes retained events, and removes them from the batches that have not started. " +
    "Invocations keep the payloads that they have received.",
  args: [{ name: "name", help: "name of the events; default all names", optional: true }],
  options: {
    ...eventSelectionOptions,
    "dry-run": { type: "boolean", help: "count the events without deleting them" },
    ...confirmOption,
    ...changeOptions,
  },
  examples: [
    { line: "holdfast events delete --key ada", help: "delete the events of all names that have this key" },
    {
      line: "holdfast events delete page/viewed --before 1d -y",
      help: "delete the older events of one name",
    },
  ],
  async run({ args: [name], options, out, environment }) {
    if (!name && !options.key && !options.scope) throw usageError("Specify a name, --key or --scope");
    const { events } = connectClient(options, environment).admin;
    const selection = { name, ...readEventSelection(options, out.now) };
    const dryRun = options["dry-run"];
    if (!dryRun && !options.yes) {
      const plan = await events.delete({ ...selection, dryRun: true });
      const question = `Delete ${totalsText(plan)}?`;
      if (plan.deleted + plan.removedFromBatches > 0 && !(await out.confirm(question)))
        return ExitCode.failed;
    }
    const result = await events.delete({ ...selection, dryRun });
    out.result(result, () => out.print(`${dryRun ? "Would delete" : "Deleted"} ${totalsText(result)}`));
    return ExitCode.ok;
  },
});

function totalsText({ deleted, removedFromBatches }: DeletedEvents): string {
  const batched =
    removedFromBatches > 0 ? ` and ${countNoun(removedFromBatches, "copy", "copies")} in open batches` : "";
  return countNoun(deleted, "event") + batched;
}
