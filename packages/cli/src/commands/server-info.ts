/** The commands that show a server's limits and settings, and the identity of the admin token. */

import { formatBytes, formatDuration, formatSetting, type LimitInfo, UNLIMITED } from "@holdfast/protocol";

import { type CliCommand, connectFlags, defineCommand } from "../command.ts";

export const whoami: CliCommand = defineCommand({
  description: "See docs/operations/security.md#roles for the permissions of each role.",
  options: connectFlags,
  examples: [
    { line: "holdfast whoami --json | jq -r .role", help: "print the role: viewer, operator or admin" },
  ],
  async run({ out, admin }) {
    const who = await admin.whoami();
    out.result(who, () => out.print(who.name === undefined ? who.role : `${who.name}, ${who.role}`));
  },
});

export const limits: CliCommand = defineCommand({
  options: connectFlags,
  examples: [
    {
      line: "holdfast limits",
      help: "list each limit with its value, setting and error code",
    },
  ],
  async run({ out, admin }) {
    const items = await admin.limits();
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

export const config: CliCommand = defineCommand({
  description: "docs/reference/configuration.md describes every setting.",
  options: {
    changed: { type: "boolean", help: "only settings that differ from their default" },
    ...connectFlags,
  },
  examples: [{ line: "holdfast config --changed", help: "show changed settings and their sources" }],
  async run({ options, out, admin }) {
    const all = await admin.config();
    const items = options.changed ? all.filter(({ source }) => source !== "default") : all;
    out.listResult(items, [
      ["SETTING", ({ key }) => key],
      ["VALUE", ({ value, unit }) => formatSetting(value, unit), "shrinks"],
      ["SOURCE", ({ source }) => source],
      ["DESCRIPTION", ({ meaning }) => meaning, "shrinks"],
    ]);
  },
});
