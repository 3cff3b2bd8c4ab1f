import { formatSetting } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { connectClient } from "../shared/connect-client.ts";

export const config: Command = defineCommand({
  description: "docs/reference/configuration.md describes every setting.",
  args: [],
  options: {
    changed: { type: "boolean", help: "only settings that differ from their default" },
    ...connectionOptions,
  },
  examples: [{ line: "holdfast config --changed", help: "show changed settings and their sources" }],
  async run({ options, out, environment }) {
    const all = await connectClient(options, environment).admin.config();
    const items = options.changed ? all.filter(({ source }) => source !== "default") : all;
    out.listResult(items, [
      ["SETTING", ({ key }) => key],
      ["VALUE", ({ value, unit }) => formatSetting(value, unit), "shrinks"],
      ["SOURCE", ({ source }) => source],
      ["DESCRIPTION", ({ meaning }) => meaning, "shrinks"],
    ]);
  },
});
