import { formatDuration, shownBytes, UNLIMITED, type LimitInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { connectTo } from "../shared/connect-to.ts";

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
    const items = await connectTo(options, environment).admin.limits();
    out.result(items, () =>
      out.list(items, [
        ["SETTING", ({ configKey }) => configKey],
        ["VALUE", ({ value, unit }) => shownAmount(value, unit), "right"],
        ["SOURCE", ({ source }) => source],
        ["ERROR", ({ code }) => code],
        ["DESCRIPTION", ({ meaning }) => meaning, "shrinks"],
      ]),
    );
  },
});

function shownAmount(value: number, unit: LimitInfo["unit"]): string {
  if (value === UNLIMITED) return "unlimited";
  if (unit === "bytes") return shownBytes(value);
  return unit === "ms" ? formatDuration(value) : String(value);
}
