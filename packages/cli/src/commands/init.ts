import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";

import { RELEASE_ADDRESSES } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { defineCommand, type CliCommand } from "../command.ts";
import { typeScriptVersionWarning, inspectProject, type UserPackage } from "../init/inspect-project.ts";
import {
  installPackages,
  planHoldfastInstall,
  planInitPackageInstalls,
  nodeUpgradeHint,
  nodeBinPackage,
} from "../init/install-packages.ts";
import { changeDirectoryStep, joinWarnings, printNextSteps } from "../init/next-steps.ts";
import { findPackageManager, packageScriptCommand } from "../init/package-commands.ts";
import { readPackageJson } from "../init/package-json.ts";
import { ancestorDirectories } from "../init/project-directory.ts";
import { recordRegistry } from "../init/project-registry.ts";
import { planScaffold } from "../init/scaffold-plan.ts";
import { writeScaffold } from "../init/write-scaffold.ts";

const ASSISTANT_RULES = "node_modules/holdfast/docs/start/coding-assistants.md";

export const init: CliCommand = defineCommand({
  description:
    "Adds a workflow, a test, and scripts to run them to a new or existing project. The command follows the project's package manager, " +
    "module system, tsconfig and test runner, and does not overwrite files or scripts. It installs typescript and @types/node if " +
    "they are needed, and a newer Node if yours cannot run the server. With --go, it creates a Go project " +
    "instead, and needs neither Node nor a network. Unless this release's Go module is published, the project gets a copy of it. " +
    "Run the command again after an upgrade to update that copy.",
  args: [{ name: "directory", help: "project directory; default: the current directory", optional: true }],
  options: {
    "no-install": { type: "boolean", help: "do not install packages" },
    go: { type: "boolean", help: "create a Go project, or add or update the Go module in an existing one" },
    force: { type: "boolean", help: "with --go: discard local edits in the copy of the Go module" },
  },
  examples: [
    { line: "holdfast init", help: "create a project in the current directory" },
    { line: "holdfast init my-app", help: "create a project in a new directory" },
    { line: "holdfast init --go my-app", help: "create a Go project" },
  ],
  async run({ args, options, out, environment }) {
    const directory = resolve(environment.directory, args[0] ?? "");
    if (options.go) {
      const { runGoInit } = await import("../init/go/run-init.ts");
      return runGoInit(directory, options.force === true, out, environment);
    }
    if (options.force) throw usageError("--force requires --go");
    const project = inspectProject(directory);
    const manager = findPackageManager(directory, environment.variables["npm_config_user_agent"]);
    const sample = planScaffold(project);
    const { services } = sample;
    const registry = recordRegistry(project, manager, RELEASE_ADDRESSES.npmRegistry);
    const { written: scaffold, scripts } = writeScaffold(project, sample);
    const written = [...registry.written, ...scaffold];
    formatSources(
      project,
      [services, sample.test.path].filter((path) => written.includes(path)),
    );
    const commands = {
      dev: packageScriptCommand(manager, scripts.dev),
      test: packageScriptCommand(manager, scripts.test),
    };
    const { platform, arch, versions } = process;
    const nodeVersion = "bun" in versions || "deno" in versions ? undefined : versions.node;
    const installed: string[] = [];
    const missing: string[] = [];
    const holdfast = planHoldfastInstall(project, manager, RELEASE_ADDRESSES.npmRegistry);
    const others = planInitPackageInstalls(project, manager, { platform, arch, nodeVersion });
    for (const installation of [...others, ...holdfast.installations]) {
      const { packages, command } = installation;
      if (!options["no-install"]) out.progress(`Installing ${packages.join(", ")}`);
      const isInstalled =
        !options["no-install"] && (await installPackages(installation, directory, environment));
      if (isInstalled) installed.push(...packages);
      else missing.push(command);
    }
    out.endProgress();
    const warning = joinWarnings(typeScriptVersionWarning(project), registry.warning);
    const next = [
      ...changeDirectoryStep(environment.directory, directory),
      ...(canImportHoldfast(directory) ? [] : holdfast.manualSteps),
      ...missing.map(
        (command) =>
          [command, options["no-install"] ? "" : "this installation failed; run it to see why"] as const,
      ),
      [commands.test, "test a 20-second workflow without waiting"],
      [commands.dev, "run the workflow and print example calls"],
    ] as const;
    out.result({ directory, written, services, commands, installed, warning }, () => {
      out.print(
        written.length === 0
          ? "No files written: all of them already exist."
          : `Wrote ${written.join(", ")}.`,
      );
      if (installed.length > 0) out.print(`Installed ${installed.join(", ")}.`);
      if (!project.isEmpty && installed.includes(nodeBinPackage(process)))
        out.print(
          "The project's scripts now run on this Node version. If the project has native add-ons, rebuild them.",
        );
      const instruction = nodeUpgradeHint(manager, { platform, arch, nodeVersion });
      if (instruction !== undefined) out.print(instruction);
      if (warning !== undefined) out.print(warning);
      printNextSteps(out, next);
      out.print(`Add your own services to ${services}. The dev server reloads the file when you save it.`);
      out.print(`If you use a coding assistant, have it read ${ASSISTANT_RULES}`);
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

// Formats new files with the project's own formatter, because many projects check formatting in their lint script.

const FORMATTERS = { prettier: ["--write"], oxfmt: [], "@biomejs/biome": ["check", "--write"] };
const TIMEOUT_MS = 60_000;

/** A formatter that is not installed or fails is ignored, because the files work without it. */
function formatSources({ directory, dependencies }: UserPackage, files: readonly string[]): void {
  if (files.length === 0) return;
  for (const [name, args] of Object.entries(FORMATTERS)) {
    if (!dependencies.has(name)) continue;
    const installed = ancestorDirectories(directory)
      .map((each) => join(each, "node_modules", name))
      .find(existsSync);
    if (installed === undefined) continue;
    const bin = readPackageJson(installed)?.["bin"] ?? {};
    const program = join(installed, typeof bin === "string" ? bin : String(Object.values(bin)[0]));
    spawnSync(process.execPath, [program, ...args, ...files], {
      cwd: directory,
      stdio: "ignore",
      timeout: TIMEOUT_MS,
    });
  }
}
