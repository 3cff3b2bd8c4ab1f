import { existsSync, readdirSync } from "node:fs";
import { join, posix, sep } from "node:path";

import { appConfigError } from "../app-files/package-json.ts";
import { readAppTextFile, readTextLossy } from "../app-files/text-files.ts";
import type { LanguagePlan, AppSourceLocation } from "./language-plan.ts";
import { isWindowsShell, quoteArgument } from "./shell-quoting.ts";
import { ARTIFACT_SLIPWAY_DIR } from "./static-site.ts";

const PROGRAM = isWindowsShell ? `${ARTIFACT_SLIPWAY_DIR}\\program.exe` : `${ARTIFACT_SLIPWAY_DIR}/program`;

/**
 * Plans a Go build, or returns undefined if there is no go.mod. The artifact keeps the program's other files, such as
 * templates.
 */
export function planGoBuild({ root, folder }: AppSourceLocation): LanguagePlan | undefined {
  const directory = join(root, folder);
  const module = readAppTextFile(join(directory, "go.mod"));
  if (module === undefined) return undefined;
  return {
    install: [],
    build: [{ command: `go build -o ${PROGRAM} ${quoteArgument(mainPackage(directory, module))}`, folder }],
    isServer: true,
    findStart: () => ({ command: `.${sep}${PROGRAM}` }),
  };
}

/** Returns the directory of the main package: the root or a subdirectory of `cmd`. */
function mainPackage(directory: string, module: string): string {
  if (isMain(directory)) return ".";
  const commands = existsSync(join(directory, "cmd"))
    ? readdirSync(join(directory, "cmd")).filter((name) => isMain(join(directory, "cmd", name)))
    : [];
  const [, path = ""] = /^module\s+(\S+)/m.exec(module) ?? [];
  const preferred = ["server", "web", "api", posix.basename(path)].find((name) => commands.includes(name));
  const [only] = commands.length === 1 ? commands : [preferred];
  if (only !== undefined) return `./cmd/${only}`;
  throw appConfigError(
    commands.length === 0
      ? 'The Go module has no "package main" in its root or in a subdirectory of cmd.'
      : `The Go module has several main packages (${commands.join(", ")}). Choose one in slipway.json: ` +
          `{ "build": "go build -o app ./cmd/${commands[0]}", "start": "./app" }.`,
  );
}

function isMain(folder: string): boolean {
  return readdirSync(folder, { withFileTypes: true }).some(
    (entry) =>
      entry.isFile() &&
      entry.name.endsWith(".go") &&
      !entry.name.endsWith("_test.go") &&
      /^package main\b/m.test(readTextLossy(join(folder, entry.name))),
  );
}
