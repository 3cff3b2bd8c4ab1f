import type { Client } from "@holdfast/client";
import {
  rollBackCautions,
  rollBackFailures,
  rollBackSentences,
  shownLine,
  uncheckable,
  type RollBack,
} from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, confirmOption, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { noteRest, runBulk, type Report } from "../../invocations/bulk-run.ts";
import type { Output } from "../../output/output.ts";
import { printGroups } from "../../shared/check-view.ts";
import { connectTo } from "../../shared/connect-to.ts";

export const rollBack: Command = defineCommand({
  description:
    "New calls go to the deployment that served the service before. The open invocations of the present one go there too, if a check " +
    "says that they fit, and those that retry or have given up are tried at once. It shows the plan and asks first. A second roll back " +
    "only moves what is left; to go further back, or forward again, name the deployment.",
  args: [{ name: "service", help: "name of the service" }],
  options: {
    to: { type: "string", value: "ID", help: "another deployment than the one before" },
    breaking: {
      type: "boolean",
      help: "with --yes: allow handlers to disappear that only the newer deployment has",
    },
    unchecked: { type: "boolean", help: "also move invocations of Restate's SDKs, which cannot be checked" },
    "restart-failed": {
      type: "boolean",
      help: "also run again, from its failed step, what has failed for good since the release",
    },
    "dry-run": { type: "boolean", help: "show the plan, and change nothing" },
    ...confirmOption,
    ...changeOptions,
  },
  examples: [
    { line: 'holdfast services roll-back billing --because "payments fail"', help: "to the version before" },
    {
      line: "holdfast services roll-back billing --dry-run",
      help: "what would go back, and what would stay",
    },
  ],
  async run({ args: [service = ""], options, out, environment }) {
    const { because = "", to, unchecked, yes } = options;
    if (because.trim() === "" && !options["dry-run"])
      throw usageError("A roll back needs a reason", { hint: 'For example: --because "payments fail"' });
    const client = connectTo(options, environment);
    const { services } = client.admin;
    let request = { because, unchecked, breaking: options.breaking, ...(to !== undefined && { to }) };
    if (options["dry-run"] || !yes) {
      const plan = await services.rollBack(service, { ...request, dryRun: true });
      if (options["dry-run"]) return out.result(plan, () => show(plan, out));
      if (!out.isJson) show(plan, out);
      if (!(await out.confirm(`Roll back ${plan.services.map((each) => each.service).join(", ")}?`))) {
        out.note("Nothing was done.");
        return ExitCode.failed;
      }
      // What was confirmed, and nothing else.
      const confirmed = {
        to: plan.to.id,
        from: plan.services[0]?.from ?? "",
        breaking: plan.breaks.length > 0,
      };
      request = { ...request, ...confirmed };
    }
    const done = await services.rollBack(service, request);
    if (!out.isJson) show(done, out);
    const restarts = await restartFailed(done, client, out, {
      isWanted: options["restart-failed"],
      asks: !yes,
    });
    out.result({ ...done, ...(restarts && { restarts }) }, () => {
      const undo = done.undo.map(
        (each) => `holdfast services roll-back ${each.service} --to ${each.to} --because "…"`,
      );
      out.print(`\nTo undo it: ${undo.join(", then ")}`);
    });
    return restarts !== undefined && restarts.failedCount > 0 ? ExitCode.failed : ExitCode.ok;
  },
});

function show(rollBack: RollBack, out: Output): void {
  out.print(out.paint("bold", rollBack.dryRun ? "The plan:" : "Rolled back."));
  for (const sentence of rollBackSentences(rollBack, out.now)) out.print(shownLine(sentence));
  for (const caution of rollBackCautions(rollBack)) out.print(out.paint("yellow", shownLine(caution)));
  const failures = rollBackFailures(rollBack);
  if (failures !== undefined) out.print(shownLine(failures));
  printGroups(out, rollBack.staying);
  if (uncheckable(rollBack) > 0)
    out.print("\nIf both versions make the same calls of ctx, --unchecked moves these too.");
}

async function restartFailed(
  { failed: { ids, count } }: RollBack,
  client: Client,
  out: Output,
  { isWanted, asks }: { readonly isWanted: boolean; readonly asks: boolean },
): Promise<Report | undefined> {
  if (count === 0) return undefined;
  if (!isWanted && !(asks && (await out.confirm(`Run ${ids.length} again, each from its failed step?`)))) {
    out.note("To run them again from their failed step, repeat the command with --restart-failed.");
    return undefined;
  }
  const report = await runBulk(
    client,
    out,
    [{ action: "restart", fromCommand: "failed", filter: { ids } }],
    [],
  );
  if (!out.isJson) out.print(`${report.done} of ${count} run again.`);
  if (count > ids.length) out.note("Repeat the command for the rest.");
  noteRest(report, out);
  return report;
}
