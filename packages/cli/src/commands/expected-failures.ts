/** The commands for the marks of expected failures. */

import { describeFailureKind, escapeLine } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { type CliCommand, connectFlags, defineCommand, mutationFlags, stringFlag } from "../command.ts";
import { relativeTime } from "../output/format-time.ts";

export const list: CliCommand = defineCommand({
  options: connectFlags,
  examples: [
    { line: "holdfast expected-failures list", help: "list the failures that send no first-failure alert" },
  ],
  async run({ out, admin }) {
    out.listResult(
      await admin.expectedFailures.list(),
      [
        ["ID", ({ id }) => id],
        ["HANDLER", ({ service, handler }) => `${service}/${handler}`],
        ["STEP", ({ step }) => step, "shrinks"],
        ["CODE", ({ code }) => code],
        ["MARKED", ({ markedAt }) => relativeTime(markedAt, out.now)],
        ["BY", ({ markedBy }) => markedBy],
      ],
      "No failures are marked as expected. See holdfast help expected-failures add.",
    );
  },
});

export const add: CliCommand = defineCommand({
  description:
    "Failures with exactly this handler, step and code then send no first-failure alert. A rise in the handler's failure rate still " +
    "opens an incident. holdfast incidents shows the complete command for the failures that it lists.",
  args: [{ name: "handler", help: "SERVICE/HANDLER" }],
  options: {
    step: stringFlag(
      "NAME",
      "step that fails; omit it for an error that the handler throws outside any step",
    ),
    code: stringFlag("CODE", "code of the error, or its status if it has no code (required)"),
    ...mutationFlags,
  },
  examples: [
    {
      line: "holdfast expected-failures add billing/charge --step pay --code card-declined",
      help: "send no alert for a declined card",
    },
  ],
  async run({ args: [address = ""], options: { step, code }, out, admin }) {
    const [service, handler, more] = address.split("/");
    if (!service || !handler || more !== undefined)
      throw usageError(`"${address}" is not in the form SERVICE/HANDLER`);
    if (code === undefined) throw usageError("--code is required");
    const mark = await admin.expectedFailures.add({
      service,
      handler,
      code,
      ...(step !== undefined && { step }),
    });
    out.result(mark, () =>
      out.print(`Marked as expected (${mark.id}): ${escapeLine(describeFailureKind(mark))}`),
    );
  },
});

const remove: CliCommand = defineCommand({
  description: "Retained failures of this kind that still need repair then send an alert.",
  args: [{ name: "id", help: "ID of the mark (exp_…)" }],
  options: mutationFlags,
  examples: [
    { line: "holdfast expected-failures delete exp_1bcde", help: "send alerts for these failures again" },
  ],
  async run({ args: [id = ""], out, admin }) {
    const mark = await admin.expectedFailures.delete(id);
    out.result(mark, () => out.print(`No longer expected: ${escapeLine(describeFailureKind(mark))}`));
  },
});
export { remove as delete };
