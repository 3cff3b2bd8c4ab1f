import { unservedHeadline } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { printGroups } from "../../shared/check-view.ts";
import { connectTo } from "../../shared/connect-to.ts";

export const unserved: Command = defineCommand({
  description:
    "Their deployment was removed or cannot be reached, their handler is gone, or the code at their address does not fit their journal. " +
    "Nothing of them is lost.",
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast deployments unserved", help: "by cause, each with its way out" },
    { line: "holdfast deployments unserved --json | jq -r '.groups[].invocations[].id'", help: "their ids" },
  ],
  async run({ options, out, environment }) {
    const report = await connectTo(options, environment).admin.deployments.unserved();
    out.result(report, () => {
      out.print(`${unservedHeadline(report.total)}.`);
      printGroups(out, report.groups);
    });
  },
});
