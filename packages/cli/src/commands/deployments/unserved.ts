import { unservedHeadline } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { printCheckGroups } from "../../shared/replay-check-view.ts";

export const unserved: Command = defineCommand({
  description:
    "An invocation is listed if its deployment was removed or is unreachable, its handler no longer exists, or the code is incompatible with its journal. " +
    "No progress is lost.",
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast deployments unserved", help: "group by cause, with suggested fixes" },
    {
      line: "holdfast deployments unserved --json | jq -r '.groups[].invocations[].id'",
      help: "print only the invocation IDs",
    },
  ],
  async run({ options, out, environment }) {
    const report = await connectClient(options, environment).admin.deployments.unserved();
    out.result(report, () => {
      out.print(`${unservedHeadline(report.total)}.`);
      printCheckGroups(out, report.groups);
    });
  },
});
