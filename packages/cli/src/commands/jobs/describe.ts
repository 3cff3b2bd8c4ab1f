import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { showBulkDetails } from "../../invocations/bulk-run.ts";
import { formatJobProgress } from "../../invocations/job-progress.ts";
import { fullTime } from "../../output/format-time.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const describe: Command = defineCommand({
  args: [{ name: "job", help: "job ID (bulk_…)" }],
  options: connectionOptions,
  examples: [
    { line: "holdfast jobs describe bulk_1cPQ", help: "show progress and failures" },
    {
      line: "holdfast jobs describe bulk_1cPQ --json | jq -r .failed[].id",
      help: "for scripts: print the IDs of the invocations for which the action failed",
    },
  ],
  async run({ args, options, out, environment }) {
    const job = await connectClient(options, environment).admin.invocations.bulkProgress(args[0] ?? "");
    out.result(job, () => {
      out.fields([
        ["Job", job.id],
        ["Action", job.action],
        ["Filter", JSON.stringify(job.filter ?? {})],
        ["Requested by", job.by?.name ?? job.by?.role],
        ["Reason", job.reason],
        ["Started", fullTime(job.startedAt, out.now)],
        ["Finished", fullTime(job.finishedAt, out.now)],
        ["State", formatJobProgress(job)],
      ]);
      showBulkDetails(job, out);
    });
  },
});
