/** Runs `init --go` and prints the next steps. */
import { spawnSync } from "node:child_process";
import { tmpdir } from "node:os";

import { escapeLine, HOLDFAST_VERSION, RELEASE_ADDRESSES } from "@holdfast/protocol";

import type { CliOutput } from "../../output/output.ts";
import type { CliEnv } from "../../process-environment.ts";
import { cliSpawnCommand } from "../../shared/cli-spawn-command.ts";
import { changeDirectoryStep, joinWarnings, printNextSteps } from "../next-steps.ts";
import { isOlderGo } from "./go-mod.ts";
import { loadGoSources } from "./go-sources.ts";
import { readGoWorkspace } from "./go-workspace.ts";
import { writeGoProject } from "./write-project.ts";

export function runGoInit(directory: string, force: boolean, out: CliOutput, environment: CliEnv): void {
  const { file, args } = cliSpawnCommand();
  const executable = args.at(-1) ?? file;
  const { goModule } = RELEASE_ADDRESSES;
  const project = writeGoProject({
    directory,
    workspace: readGoWorkspace(directory, environment.variables["GOWORK"]),
    published: goModule === undefined ? undefined : { path: goModule, version: `v${HOLDFAST_VERSION}` },
    sources: loadGoSources(),
    executable,
    force,
  });
  const { written, module, sample, setup } = project;
  const commands = { setup, test: "go test ./...", dev: sample && `holdfast dev ${sample}` };
  const warning = joinWarnings(goVersionWarning(project.goVersion, environment.variables), project.warning);
  out.result({ directory, written, module, sample, commands, warning }, () => {
    const path = escapeLine(module.path);
    if (written.length > 0) out.print(`Wrote ${written.join(", ")}.`);
    if (module.status === "published")
      out.print(`The Go module of this release is ${path} ${module.version}.`);
    else if (module.status === "created")
      out.print(`Copied the Go module to ${path}. Commit it with your project.`);
    else if (module.status === "updated")
      out.print(`Changed the Go module in ${path} to version ${HOLDFAST_VERSION}.`);
    else out.print(`The Go module in ${path} is up to date.`);
    if (module.discarded.length > 0)
      out.print(`Discarded the local edits in ${escapeLine(module.discarded.join(", "))}.`);
    if (warning !== undefined) out.print(escapeLine(warning));
    printNextSteps(out, [
      ...changeDirectoryStep(environment.directory, directory),
      ...setup.map((command) => [escapeLine(command), ""] as const),
      [commands.test, "run the tests against a real server"],
      ...(commands.dev === undefined
        ? []
        : [[commands.dev, "run the workflow and print example calls"] as const]),
    ]);
  });
}

function goVersionWarning(minimum: string, variables: CliEnv["variables"]): string | undefined {
  // This setting keeps the go command from downloading another toolchain.
  const env = { ...variables, GOTOOLCHAIN: "local" };
  const { error, stdout } = spawnSync("go", ["env", "GOVERSION"], { cwd: tmpdir(), env, encoding: "utf8" });
  const advice = `Install Go ${minimum} or later from https://go.dev/dl/.`;
  if (error !== undefined) return `The go command was not found. ${advice}`;
  const version = /go(\d+\.\d+\S*)/.exec(stdout)?.[1];
  return version !== undefined && isOlderGo(version, minimum)
    ? `Go ${version} is too old. ${advice}`
    : undefined;
}
