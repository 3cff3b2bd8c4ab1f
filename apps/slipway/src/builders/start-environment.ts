import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";

import type { BuildPlan } from "./build-plan.ts";
import { quotePosix } from "./shell-quoting.ts";
import { ARTIFACT_SLIPWAY_DIR } from "./static-site.ts";

const FILE = `${ARTIFACT_SLIPWAY_DIR}/environment.sh`;
/** Stored builds contain this prefix and the file, in the same format on every platform. */
const PREFIX = `. ./${FILE}; `;
/** Matches the two kinds of statement that `writeAppStartFiles` writes. A quoted value can span lines. */
const EXPORT = /export (?:PATH="(?<path>.*)\$PATH"|(?<name>\w+)=(?<value>(?:'[^']*'|\\'|[^'\\\n])*))\n/gy;

/**
 * Adds the files that an application needs to start. Returns a prefix for the application's command lines. The prefix sets
 * the variables and extends `PATH`, wherever the artifact is unpacked.
 */
export function writeAppStartFiles(
  directory: string,
  plan: Pick<BuildPlan, "environment" | "path" | "files">,
  files: Readonly<Record<string, string>>,
): string {
  const variables = Object.entries(plan.environment)
    .filter(([name]) => /^[a-z_]\w*$/i.test(name)) // A shell accepts no other variable names.
    .map(([name, value]) => `export ${name}=${quotePosix(value)}\n`);
  const path = plan.path.map((folder) => `$PWD/${folder}:`).join("");
  const lines = path === "" ? variables : [`export PATH="${path}$PATH"\n`, ...variables];
  const isNeeded = lines.length > 0;
  const all = { ...plan.files, ...files, ...(isNeeded ? { [FILE]: lines.join("") } : {}) };
  for (const [name, content] of Object.entries(all)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return isNeeded ? PREFIX : "";
}

interface Command {
  readonly commandLine: string;
  readonly environment: Readonly<Record<string, string>>;
}

/** Removes the prefix of `writeAppStartFiles` from a command and applies it to the environment, because cmd.exe cannot run it. */
export function applyStartEnvFile(directory: string, command: Command): Command {
  if (!command.commandLine.startsWith(PREFIX)) return command;
  const environment = { ...command.environment };
  for (const { groups = {} } of readFileSync(join(directory, FILE), "utf8").matchAll(EXPORT)) {
    const { path = "", name, value = "" } = groups;
    if (name === undefined) {
      const folders = [...path.matchAll(/\$PWD\/([^:]*):/g)].map(([, folder = ""]) =>
        join(directory, folder),
      );
      environment["PATH"] = [...folders, environment["PATH"]].join(delimiter);
    } else environment[name] = value.replaceAll(/'([^']*)'|\\(')/g, "$1$2");
  }
  return { commandLine: command.commandLine.slice(PREFIX.length), environment };
}
