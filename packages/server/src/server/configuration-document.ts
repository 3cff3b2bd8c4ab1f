/** Generates `docs/configuration.md` from the table of settings. */

import { shownSetting } from "@holdfast/protocol";

import { environmentName, settings, type Setting } from "./settings.ts";

const HEADER = `# Configuration

Settings come from these places; later ones override earlier ones:

1. the defaults below
2. a JSON file: \`--config FILE\` or \`HOLDFAST_CONFIG\`
3. environment variables, named in the last column
4. arguments: \`--set ingress.bodyBytesMax=20MiB\`

Write durations with their unit, "10m" or "3d": a number alone is milliseconds, and gives a warning. Sizes can be written as "10MiB",
lists with commas or as JSON. An unknown key is an error with a suggestion. A setting with an error is a
limit, and the error names it. \`holdfast config\` shows the values in force and where they were set.

An unknown variable \`HOLDFAST_…\` is ignored with a warning, unless it is a letter or two from a setting: that is an error. The variables of
the command line, and those that Kubernetes sets for services, are ignored silently.

**File descriptors.** Each connection takes one. On Linux the server keeps 64 for its log, its checkpoint and connections to handlers. If
\`ulimit -n\` is too low for \`ingress.connectionsMax\` and \`admin.connectionsMax\`, it lowers them, three parts for the ingress to one for the
admin API, and prints a warning at the start.

This page is generated from \`packages/server/src/server/settings.ts\`.
`;

const TABLE = "| key | default | meaning | error | environment |\n|---|---|---|---|---|\n";

/** Returns the document, with one section for each top-level key prefix. */
export function configurationDocument(): string {
  let text = HEADER;
  let section = "";
  for (const [key, setting] of Object.entries(settings as Record<string, Setting>)) {
    const [word = key] = key.split(".");
    if (word !== section) text += `\n## ${word}\n\n${TABLE}`;
    section = word;
    const error =
      setting.type === "number" && setting.code !== undefined
        ? `[${setting.code}](errors.md#${setting.code})`
        : "";
    text += `| \`${key}\` | ${showDefault(setting)} | ${setting.meaning} | ${error} | \`${environmentName(key)}\` |\n`;
  }
  return text;
}

function showDefault(setting: Setting): string {
  switch (setting.type) {
    case "text":
    case "choice":
      return setting.default === "" ? "" : `\`${setting.default}\``;
    case "list":
      return setting.default.map((item) => `\`${item}\``).join(" ");
    case "number":
      return shownSetting(String(setting.default), setting.unit);
  }
}
