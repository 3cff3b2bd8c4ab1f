import {
  compareInvocationSteps,
  comparedStepDiffText,
  formatDuration,
  escapeLine,
  type ComparedStepOutcome,
  type InvocationDetail,
} from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { connectFlags, defineCommand, type CliCommand } from "../../command.ts";
import {
  addressScopeFlag,
  INVOCATION_ARGUMENT_HELP,
  resolveInvocationArgument,
} from "../../invocations/single-invocation.ts";
import { invocationStatusCell } from "../../invocations/summary-table.ts";
import { formatValuePreview } from "../../output/print-value.ts";
import type { CliCell } from "../../output/table.ts";

export const compare: CliCommand = defineCommand({
  args: [
    { name: "invocation", help: INVOCATION_ARGUMENT_HELP },
    {
      name: "other",
      help: "the invocation to compare with; default: the one that it was restarted from",
      optional: true,
    },
  ],
  options: {
    all: { type: "boolean", help: "also show identical steps" },
    ...addressScopeFlag,
    ...connectFlags,
  },
  examples: [
    {
      line: "holdfast invocations compare inv_1bcDe",
      help: "compare a restarted invocation with the original",
    },
    {
      line: "holdfast invocations compare inv_1bcDe inv_1xyZa --all",
      help: "show all steps of two invocations",
    },
  ],
  async run({ args: [id = "", provided], options, out, client }) {
    const { invocations } = client.admin;
    const read = async (one: string): Promise<InvocationDetail> =>
      invocations.withJournal(
        await invocations.get(await resolveInvocationArgument(one, { client, out, scope: options.scope })),
      );
    const named = await read(id);
    const before = provided ?? named.restartedFrom;
    if (before === undefined)
      throw usageError(
        `${named.id} is not a restart of another invocation: specify a second ID to compare it with`,
      );
    const other = await read(before);
    // The older run comes first.
    const [first, second] = provided === undefined ? [other, named] : [named, other];
    const steps = compareInvocationSteps(first, second);
    const visible = options.all ? steps : steps.filter(({ differences }) => differences.length > 0);
    out.result({ first: first.id, second: second.id, steps }, () => {
      for (const [title, run] of [
        ["First", first],
        ["Second", second],
      ] as const)
        out.fields([
          [title, `${run.id}  ${escapeLine(run.target)}`],
          ["Status", invocationStatusCell(run)],
        ]);
      out.print();
      if (visible.length === 0)
        out.print(`No differences in ${steps.length} ${steps.length === 1 ? "step" : "steps"}.`);
      else {
        out.list(visible, [
          ["STEP", ({ type, name }) => `${type} ${name}`.trimEnd(), "shrinks"],
          ["FIRST", ({ sides }) => toCell(sides[0]), "shrinks"],
          ["SECOND", ({ sides }) => toCell(sides[1]), "shrinks"],
          ["DIFFERENCE", comparedStepDiffText],
        ]);
      }
    });
  },
});

function toCell(side: ComparedStepOutcome | undefined): CliCell {
  if (side === undefined) return "–";
  const { isOpen, failure, value = side.entry.value, tookMs } = side;
  if (isOpen) return { text: "no result", style: "yellow" };
  const took = tookMs === undefined ? "" : `${formatDuration(tookMs)}  `;
  if (failure !== undefined) return { text: took + failure.message, style: "red" };
  return took + (value === undefined ? "" : formatValuePreview(value));
}
