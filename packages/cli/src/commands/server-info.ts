/** The commands that show a server's limits and settings, and the identity of the admin token. */

import { formatBytes, formatDuration, formatSetting, type LimitInfo, UNLIMITED } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { type CliCommand, connectFlags, defineCommand, stringFlag } from "../command.ts";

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
    config: stringFlag("FILE", "check this settings file and the environment, without a server"),
    ...connectFlags,
  },
  examples: [
    { line: "holdfast config --changed", help: "show changed settings and their sources" },
    { line: "holdfast config --config holdfast.json --changed", help: "check a file before a restart" },
  ],
  async run(context) {
    const { options, out, environment } = context;
    if (options.config === "") throw usageError("--config needs the path of a file");
    if (options.config !== undefined && options["admin-url"] !== undefined)
      throw usageError("--config checks a file without a server, so it cannot be combined with --admin-url");
    const check = async (file: string): ReturnType<typeof context.admin.config> => {
      // Load the server's code only here, because the other commands start faster without it.
      const { checkSettingsFile } = await import("../server/check-settings-file.ts");
      return checkSettingsFile(file, environment, out);
    };
    const all = await (options.config === undefined ? context.admin.config() : check(options.config));
    const items = options.changed ? all.filter(({ source }) => source !== "default") : all;
    out.listResult(items, [
      ["SETTING", ({ key }) => key],
      ["VALUE", ({ value, unit }) => formatSetting(value, unit), "shrinks"],
      ["SOURCE", ({ source }) => source],
      ["DESCRIPTION", ({ meaning }) => meaning, "shrinks"],
    ]);
  },
});
