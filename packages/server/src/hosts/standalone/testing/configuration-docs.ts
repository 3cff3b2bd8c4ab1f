/** Generates `docs/reference/configuration.md` from the table of settings. */

import { formatSetting } from "@holdfast/protocol";

import type { Setting } from "../setting-kinds.ts";
import { environmentName, settings } from "../settings.ts";

const HEADER = `# Configuration

The server reads its settings from the following sources. A later source overrides an earlier one.

1. The defaults listed on this page
2. A JSON file, specified with \`--config FILE\` or \`HOLDFAST_CONFIG\`
3. Environment variables
4. Command-line arguments, such as \`--set ingress.bodyBytesMax=20MiB\`

Run \`holdfast config\` to see the effective value of each setting and where it was set.

To check a file without a server, run \`holdfast config --config FILE\`. The command also reads your environment variables and the
TLS files that the settings name. It lists the resulting settings, or fails with the error that a start would report. It does not
check the data directory, the ports, or the settings of a shared log, a cluster, partitions or backups beyond their types.

Write a duration with a unit, such as \`10m\` or \`3d\`. A number without a unit means milliseconds and produces a warning. You can write
a size with a unit, such as \`10MiB\`. Write a list as comma-separated values or as a JSON array. In a JSON file, you can write
\`true\` for \`on\` and \`false\` for \`off\`.

Where a setting accepts \`Infinity\`, it means unlimited. In a JSON file, write it as a string. All other settings reject it.

An unknown setting is an error, and the message suggests the closest match. An unknown \`HOLDFAST_…\` variable is ignored with a warning.
However, a variable that differs from a setting by only one or two letters is treated as a typo and is an error. The server silently
ignores the CLI's variables and the variables that Kubernetes sets for services.

The description of a limit names the error for exceeding it.

**File descriptors.** Each connection uses one file descriptor. On Linux, the server reserves 64 descriptors for its log, its checkpoint
and its connections to handlers. If \`ulimit -n\` is too low for \`ingress.connectionsMax\` and \`admin.connectionsMax\`, the server lowers both
limits and logs a warning at startup. It gives three quarters of the available descriptors to the ingress and one quarter to the admin API.

This page is generated from \`packages/server/src/hosts/standalone/settings.ts\`.
`;

const TABLE = "| Setting | Default | Description | Environment variable |\n|---|---|---|---|\n";

/** Returns the document, with one section for each top-level key prefix. */
export function generateConfigDocs(): string {
  let text = HEADER;
  let section = "";
  for (const [key, setting] of Object.entries(settings as Record<string, Setting>)) {
    const [word = key] = key.split(".");
    if (word !== section) text += `\n## \`${word}\`\n\n${TABLE}`;
    section = word;
    const error =
      setting.type === "number" && setting.code !== undefined
        ? ` Error: [${setting.code}](../errors.md#${setting.code}).`
        : "";
    const meaning = setting.meaning.replaceAll(/docs\/([\w/#.-]+\w)/g, "[$&](../$1)");
    const unlimited = "unlimited" in setting ? " Accepts `Infinity`." : "";
    text += `| \`${key}\` | ${formatDefault(setting)} | ${meaning}.${unlimited}${error} | \`${environmentName(key)}\` |\n`;
  }
  return text;
}

function formatDefault(setting: Setting): string {
  switch (setting.type) {
    case "text":
    case "choice":
      return setting.default === "" ? "" : `\`${setting.default}\``;
    case "list":
      return setting.default.map((item) => `\`${item}\``).join(" ");
    case "number":
      return formatSetting(String(setting.default), setting.unit);
  }
}
