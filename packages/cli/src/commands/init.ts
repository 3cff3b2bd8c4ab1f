import { createRequire } from "node:module";
import { join, relative, resolve } from "node:path";

import { shownLine } from "@holdfast/protocol";

import { defineCommand, type Command } from "../command.ts";
import { install, installationsFor } from "../init/install-tools.ts";
import { writeProject } from "../init/write-project.ts";

export const init: Command = defineCommand({
  description:
    "Writes a small project: a workflow, its test, and scripts to run them. Files that exist stay as they are. Then it installs " +
    "typescript and @types/node, with which an editor completes and checks your code, and Node 24 if yours is older.",
  args: [{ name: "directory", help: "where; default: the current directory", optional: true }],
  options: {
    "no-install": { type: "boolean", help: "install nothing" },
  },
  examples: [
    { line: "holdfast init", help: "in the current directory" },
    { line: "holdfast init my-app", help: "in a new one" },
  ],
  async run({ args, options, out, environment }) {
    const directory = resolve(environment.directory, args[0] ?? "");
    const { written, services, commands } = writeProject(directory);
    const { platform, arch, versions } = process;
    const userAgent = environment.variables["npm_config_user_agent"];
    const installed: string[] = [];
    const missing: string[] = [];
    for (const installation of installationsFor({ platform, arch, nodeVersion: versions.node, userAgent })) {
      const { packages, command } = installation;
      if (!options["no-install"]) out.progress(`Installing ${packages.join(", ")}`);
      const isInstalled = !options["no-install"] && (await install(installation, directory, environment));
      if (isInstalled) installed.push(...packages);
      else missing.push(command);
    }
    out.endProgress();
    const path = relative(environment.directory, directory);
    const next = [
      ...(path === "" ? [] : [[`cd ${shownLine(/[^\w./\\-]/.test(path) ? `"${path}"` : path)}`, ""]]),
      ...(canImportHoldfast(directory)
        ? []
        : [["npm install …", "the file or git URL from which you have holdfast"]]),
      ...missing.map((command) => [command, ""] as const),
      [commands.test, "a workflow that takes 20 seconds, tested in no time"],
      [commands.dev, "runs it, and shows how to call it"],
    ] as const;
    const width = Math.max(14, ...next.flatMap(([line, what]) => (what === "" ? [] : [line.length])));
    out.result({ directory, written, services, commands, installed }, () => {
      out.print(
        written.length === 0 ? "Nothing to write: every file exists." : `Wrote ${written.join(", ")}.`,
      );
      if (installed.length > 0) out.print(`Installed ${installed.join(", ")}.`);
      out.print("Next:");
      for (const [line, what] of next) out.print(`  ${line.padEnd(width)} ${what}`.trimEnd());
      out.print(`Write your own into ${services}. While dev runs, it is reloaded when you save.`);
    });
  },
});

function canImportHoldfast(directory: string): boolean {
  try {
    createRequire(join(directory, "package.json")).resolve("holdfast/package.json");
    return true;
  } catch {
    return false;
  }
}
