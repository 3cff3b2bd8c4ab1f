import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { formatJobProgress } from "../../invocations/job-progress.ts";
import { relativeTime } from "../../output/format-time.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const list: Command = defineCommand({
  args: [],
  options: connectionOptions,
  examples: [{ line: "holdfast jobs list", help: "list running jobs and the last 100 finished jobs" }],
  async run({ options, out, environment }) {
    const jobs = await connectClient(options, environment).admin.invocations.bulkActions();
    const done = jobs.filter(({ dryRun }) => !dryRun);
    out.listResult(done, [
      ["ID", ({ id }) => id],
      ["STARTED", ({ startedAt }) => relativeTime(startedAt, out.now)],
      ["BY", ({ by }) => by?.name ?? by?.role],
      ["ACTION", ({ action }) => action],
      ["STATE", formatJobProgress, "shrinks"],
      ["REASON", ({ reason }) => reason, "shrinks"],
    ]);
  },
});
