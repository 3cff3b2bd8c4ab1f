import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { formatJobProgress } from "../../invocations/job-progress.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const stop: Command = defineCommand({
  description:
    "Actions that were already applied are not undone. The remaining invocations are left unchanged.",
  args: [{ name: "job", help: "job ID (bulk_…)" }],
  options: changeOptions,
  examples: [{ line: "holdfast jobs stop bulk_1cPQ", help: "stop a running job" }],
  async run({ args, options, out, environment }) {
    const job = await connectClient(options, environment).admin.invocations.stopBulk(args[0] ?? "");
    out.result(job, () => out.print(`${job.id}: ${formatJobProgress(job)}`));
  },
});
