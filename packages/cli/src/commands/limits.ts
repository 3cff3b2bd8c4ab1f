import { formatDuration, formatBytes, UNLIMITED, type LimitInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { connectClient } from "../shared/connect-client.ts";

export const limits: Command = defineCommand({
  args: [],
  options: connectionOptions,
  examples: [
    {
      line: "holdfast limits",
      help: "list each limit with its value, setting and error code",
    },
  ],
  async run({ options, out, environment }) {
    const items = await connectClient(options, environment).admin.limits();
    out.listResult(items, [
      ["SETTING", ({ configKey }) => configKey],
      ["VALUE", ({ value, unit }) => formatAmount(value, unit), "right"],
      ["SOURCE", ({ source }) => source],
      ["ERROR", ({ code }) => code],
      ["DESCRIPTION", ({ meaning }) => meaning, "shrinks"],
    ]);
  },
});

function formatAmount(value: number, unit: LimitInfo["unit"]): string {
  if (value === UNLIMITED) return "unlimited";
  if (unit === "bytes") return formatBytes(value);
  return unit === "ms" ? formatDuration(value) : String(value);
}
