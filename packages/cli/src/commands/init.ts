import { createRequire } from "node:module";
import { join, relative, resolve } from "node:path";

import { shownLine } from "@holdfast/protocol";

import { defineCommand, type Command } from "../command.ts";
import { install, installationsFor } from "../init/install-tools.ts";
import { writeProject } from "../init/write-project.ts";

export const init: Command = defineCommand({
  description:
    "Creates a small project with a workflow, a test, and scripts to run them. Existing files are not overwritten. The command then installs " +
    "typescript and @types/node for editor completion and type checking. It also installs Node 24 if your version is older.",
  args: [{ name: "directory", help: "project directory; default: the current directory", optional: true }],
  options: {
    "no-install": { type: "boolean", help: "do not install packages" },
  },
  examples: [
    { line: "holdfast init", help: "create a project in the current directory" },
    { line: "holdfast init my-app", help: "create a project in a new directory" },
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
        : [["npm install …", "use the file or Git URL from which you got Holdfast"]]),
      ...missing.map((command) => [command, ""] as const),
      [commands.test, "test a 20-second workflow without waiting"],
      [commands.dev, "run the workflow and print example calls"],
    ] as const;
    const width = Math.max(14, ...next.flatMap(([line, what]) => (what === "" ? [] : [line.length])));
    out.result({ directory, written, services, commands, installed }, () => {
      out.print(
        written.length === 0
          ? "No files written: all of them already exist."
          : `Wrote ${written.join(", ")}.`,
      );
      if (installed.length > 0) out.print(`Installed ${installed.join(", ")}.`);
      out.print("Next:");
      for (const [line, what] of next) out.print(`  ${line.padEnd(width)} ${what}`.trimEnd());
      out.print(`Add your own services to ${services}. The dev server reloads the file when you save it.`);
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
