import type { Client } from "@holdfast/client";
import {
  rollbackSourceRelease,
  rollbackPlanWarnings,
  describeRollbackFailures,
  describeRollback,
  escapeLine,
  countUnknownVerdicts,
  type RestartChoices,
  type RollBack,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { mutationFlags, type CliCommand, yesFlag, defineCommand, stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { actionCliFlags, parseActionFlags } from "../invocations/action-options.ts";
import { printBulkReport, runBulkActions, type BulkReport } from "../invocations/bulk-run.ts";
import type { EnteredCliCommand } from "../invocations/restart-questions.ts";
import type { CliOutput } from "../output/output.ts";
import { connectClient } from "../shared/connect-client.ts";
import { printIncompatibleGroups } from "../shared/replay-check-view.ts";
import { showTriggerChanges } from "../shared/trigger-changes-view.ts";

const CHOICES = new Set(["keep", "rerun", "repeat-step", "undone", "others", "reread-state"]);

const choiceOptions = Object.fromEntries(
  Object.entries(actionCliFlags("restart"))
    .filter(([option]) => CHOICES.has(option))
    .map(([option, spec]) => [option, { ...spec, help: `with --restart-failed, like restart --${option}` }]),
) as object;

export const rollBack: CliCommand = defineCommand({
  description:
    "Routes new calls to the last healthy release. In-flight invocations of later releases move to it if a replay shows that " +
    "they are compatible. Failing invocations are retried immediately. The command shows the plan and asks for confirmation. A repeated " +
    "rollback moves only the remaining invocations. To go further back, or forward again, use --to.",
  args: [{ name: "service", help: "name of the service" }],
  options: {
    to: stringFlag("RELEASE", "name or ID of a release, or ID of a deployment"),
    breaking: {
      type: "boolean",
      help: "with --yes, allow removing handlers that exist only in the newer deployment",
    },
    unchecked: {
      type: "boolean",
      help: "also move invocations whose verdict is unknown; incompatible ones are never moved",
    },
    "restart-failed": {
      type: "boolean",
      help: "also restart invocations that failed permanently since the release, from their failed step",
    },
    ...choiceOptions,
    "dry-run": { type: "boolean", help: "show the plan without applying it" },
    ...yesFlag,
    ...mutationFlags,
  },
  examples: [
    {
      line: 'holdfast services rollback billing --reason "payments fail"',
      help: "roll back to the last healthy release",
    },
    {
      line: "holdfast services rollback billing --dry-run",
      help: "preview the rollback",
    },
  ],
  async run({ args, options, out, environment }) {
    const [service = ""] = args;
    const { to, unchecked, yes } = options;
    const because = options.because ?? "";
    if (because.trim() === "" && !options["dry-run"])
      throw usageError("A rollback requires a reason", { hint: 'For example: --reason "payments fail"' });
    const choices: RestartChoices = await parseActionFlags("restart", { args, options, environment });
    if (Object.keys(choices).length > 0 && !options["restart-failed"])
      throw usageError(
        "--keep, --rerun, --repeat-step, --undone, --others and --reread-state require --restart-failed",
      );
    const client = connectClient({ ...options, because: because || undefined }, environment);
    const { services } = client.admin;
    let request = { because, unchecked, breaking: options.breaking, ...(to !== undefined && { to }) };
    if (options["dry-run"] || !yes) {
      const plan = await services.rollBack(service, { ...request, dryRun: true });
      if (options["dry-run"])
        return out.result(plan, () => {
          show(plan, out);
          if (!changesNothing(plan))
            out.note("To apply this plan, repeat the command with --reason TEXT instead of --dry-run.");
        });
      if (!out.isJson) show(plan, out);
      if (!(await out.confirm(`Roll back ${plan.services.map((each) => each.service).join(", ")}?`))) {
        out.note("No changes were made.");
        return ExitCode.failed;
      }
      // Restrict the request to exactly the plan that the operator confirmed.
      const confirmed = {
        to: plan.releases?.to.id ?? plan.to.id,
        from: rollbackSourceRelease(plan),
        breaking: plan.breaks.length > 0,
      };
      request = { ...request, ...confirmed };
    }
    const done = await services.rollBack(service, request);
    if (!out.isJson) show(done, out);
    const restarts = await restartFailed(done, client, out, {
      isWanted: options["restart-failed"],
      asks: !yes,
      choices,
      command: { name: "services rollback", args, options: { ...options, "restart-failed": true } },
    });
    out.result({ ...done, ...(restarts && { restarts }) }, () => {
      const undo = done.undo.map(
        (each) => `holdfast services rollback ${each.service} --to ${each.release ?? each.to} --reason undo`,
      );
      const what = done.services.every(({ wasBack }) => wasBack) ? "the earlier rollback" : "it";
      if (undo.length > 0) out.print(`\nTo undo ${what}: ${undo.join(", then ")}`);
    });
    return restarts !== undefined && (restarts.failedCount > 0 || restarts.stopped !== undefined)
      ? ExitCode.failed
      : ExitCode.ok;
  },
});

function changesNothing({ services, going }: RollBack): boolean {
  return going.count === 0 && services.every(({ wasBack }) => wasBack);
}

function headingText(rollBack: RollBack): string {
  if (rollBack.dryRun) return "Rollback plan:";
  return changesNothing(rollBack) ? "Nothing to roll back." : "Rolled back.";
}

function show(rollBack: RollBack, out: CliOutput): void {
  out.print(out.paint("bold", headingText(rollBack)));
  for (const sentence of describeRollback(rollBack, out.now)) out.print(escapeLine(sentence));
  showTriggerChanges(rollBack.triggers, out);
  for (const caution of rollbackPlanWarnings(rollBack)) out.print(out.paint("yellow", escapeLine(caution)));
  const failures = describeRollbackFailures(rollBack);
  if (failures !== undefined) out.print(escapeLine(failures));
  if ((rollBack.failed.errors?.length ?? 0) > 1)
    out.print("To restart only one kind of failure, see: holdfast invocations failures");
  printIncompatibleGroups(out, rollBack.staying);
  if (countUnknownVerdicts(rollBack) > 0)
    out.print(
      "\nUse --unchecked to also move invocations whose verdict is unknown. Read the reasons first: such an invocation can fail, repeat a step, or continue with different values.",
    );
}

type RestartOptions = {
  readonly isWanted: boolean;
  readonly asks: boolean;
  readonly choices: RestartChoices;
  readonly command: EnteredCliCommand;
};

async function restartFailed(
  { failed: { ids, count } }: RollBack,
  client: Client,
  out: CliOutput,
  { isWanted, asks, choices, command }: RestartOptions,
): Promise<BulkReport | undefined> {
  if (count === 0) return undefined;
  if (
    !isWanted &&
    !(
      asks &&
      (await out.confirm(
        `Restart ${ids.length} ${ids.length === 1 ? "invocation" : "invocations"} from the failed step?`,
      ))
    )
  ) {
    out.note("To restart them from their failed step, repeat the command with --restart-failed.");
    return undefined;
  }
  const report = await runBulkActions(
    client,
    out,
    // Explicit IDs would otherwise include work that has been superseded since it was listed.
    [{ action: "restart", fromCommand: "failed", includeSkipped: false, ...choices, filter: { ids } }],
    [],
  );
  if (!out.isJson) out.print(`${report.done} of ${count} restarted.`);
  if (count > ids.length) out.note("Repeat the command to restart the rest.");
  printBulkReport(report, out, command);
  return report;
}
