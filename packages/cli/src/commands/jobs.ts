/** The commands for bulk jobs. */

import type { BulkProgress } from "@holdfast/protocol";

import { mutationFlags, type CliCommand, connectFlags, defineCommand } from "../command.ts";
import { printBulkReport } from "../invocations/bulk-run.ts";
import { printRepairResult } from "../invocations/repair-output.ts";
import { formatTimeWithRelative, relativeTime } from "../output/format-time.ts";

export const list: CliCommand = defineCommand({
  options: connectFlags,
  examples: [{ line: "holdfast jobs list", help: "list running jobs and the last 100 finished jobs" }],
  async run({ out, admin }) {
    const jobs = await admin.invocations.bulkActions();
    const done = jobs.filter(({ dryRun }) => !dryRun);
    out.listResult(done, [
      ["ID", ({ id }) => id],
      ["STARTED", ({ startedAt }) => relativeTime(startedAt, out.now)],
      ["BY", ({ by }) => by?.name ?? by?.role],
      ["ACTION", actionOf],
      ["STATE", formatJobProgress, "shrinks"],
      ["REASON", ({ reason }) => reason, "shrinks"],
    ]);
  },
});

export const describe: CliCommand = defineCommand({
  args: [{ name: "job", help: "job ID (bulk_…)" }],
  options: connectFlags,
  examples: [
    { line: "holdfast jobs describe bulk_1cPQ", help: "show progress and failures" },
    {
      line: "holdfast jobs describe bulk_1cPQ --json | jq -r .failed[].id",
      help: "for scripts: print the IDs of the invocations for which the action failed",
    },
  ],
  async run({ args, out, admin }) {
    const job = await admin.invocations.bulkProgress(args[0] ?? "");
    out.result(job, () => {
      out.fields([
        ["Job", job.id],
        ["Action", actionOf(job)],
        ["Filter", JSON.stringify(job.repair?.selection ?? job.filter ?? {})],
        ["Requested by", job.by?.name ?? job.by?.role],
        ["Reason", job.reason],
        ["Started", formatTimeWithRelative(job.startedAt, out.now)],
        ["Finished", formatTimeWithRelative(job.finishedAt, out.now)],
        ["State", formatJobProgress(job)],
      ]);
      const { repair } = job;
      if (repair === undefined) printBulkReport(job, out);
      else if (!job.dryRun) printRepairResult({ ...job, repair }, out);
    });
  },
});

export const stop: CliCommand = defineCommand({
  description:
    "Actions that were already applied are not undone. The remaining invocations are left unchanged.",
  args: [{ name: "job", help: "job ID (bulk_…)" }],
  options: mutationFlags,
  examples: [{ line: "holdfast jobs stop bulk_1cPQ", help: "stop a running job" }],
  async run({ args, out, admin }) {
    const job = await admin.invocations.stopBulk(args[0] ?? "");
    out.result(job, () => out.print(`${job.id}: ${formatJobProgress(job)}`));
  },
});

function actionOf({ action, repair }: BulkProgress): string {
  return repair === undefined ? action : "repair";
}

/** Formats a job's progress, such as "412 of 500 done, 3 failed". Includes the reason if the job stopped early. */
function formatJobProgress(job: BulkProgress): string {
  const { matched, done, failedCount, needsChoiceCount = 0, leftOutCount, finished, stopped } = job;
  const failed = failedCount - needsChoiceCount;
  const parts = [
    `${done} of ${matched} done`,
    ...(failed === 0 ? [] : [`${failed} failed`]),
    ...(needsChoiceCount === 0 ? [] : [`${needsChoiceCount} with open questions`]),
    ...(leftOutCount === 0 ? [] : [`${leftOutCount} skipped`]),
    ...(finished ? [] : ["in progress"]),
    ...(stopped === undefined ? [] : [stopped]),
  ];
  return parts.join(", ");
}
