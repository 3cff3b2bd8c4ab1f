/** Reads and extends a go.mod file, without the go command. A go.work file has the same syntax. */
import { basename, isAbsolute } from "node:path";

import { CliError } from "../../cli-error.ts";
import { ExitCode } from "../../exit-code.ts";

export const MODULE_NAME = "holdfast";

export type GoMod = {
  readonly module: string | undefined;
  /** The minimum Go version, such as "1.24" or "1.24.2". */
  readonly go: string | undefined;
  /** The paths of the required modules. */
  readonly requires: ReadonlySet<string>;
  /** The module directories that a go.work file lists. */
  readonly uses: readonly string[];
  /** The directory or module that replaces the Holdfast module. */
  readonly replacement: string | undefined;
};

/** A quoted string, a comment, an operator or a bare word. */
const TOKEN = /"(?:[^"\\]|\\.)*"|`[^`]*`|\/\/.*|[()]|=>|(?:(?!\/\/|=>)[^\s()])+/g;

export function parseGoMod(text: string): GoMod {
  const all = directives(text);
  const find = (verb: string, name?: string): readonly string[] | undefined =>
    all.find(([first, second]) => first === verb && (name === undefined || second === name));
  const namesOf = (verb: string): string[] =>
    all.flatMap(([first, name = ""]) => (first === verb ? name : []));
  const replace = find("replace", MODULE_NAME);
  return {
    module: find("module")?.[1],
    go: find("go")?.[1],
    requires: new Set(namesOf("require")),
    uses: namesOf("use"),
    replacement: replace?.[replace.indexOf("=>") + 1],
  };
}

/** Returns the tokens of each directive. A line in a block gets the verb of the block. */
function directives(text: string): string[][] {
  const found: string[][] = [];
  let block: string[] = [];
  for (const line of text.split("\n")) {
    const tokens = (line.match(TOKEN) ?? []).filter((token) => !token.startsWith("//")).map(unquote);
    if (tokens.at(-1) === "(") block = tokens.slice(0, 1);
    else if (tokens[0] === ")") block = [];
    else if (tokens.length > 0) found.push([...block, ...tokens]);
  }
  return found;
}

function unquote(token: string): string {
  if (token.startsWith("`")) return token.slice(1, -1);
  return token.startsWith('"') ? token.slice(1, -1).replaceAll(/\\(.)/g, "$1") : token;
}

/** The prefix keeps the module path distinct from `holdfast` and from the packages of the standard library. */
export function newGoMod(directory: string, goVersion: string): string {
  const words =
    basename(directory)
      .toLowerCase()
      .match(/[a-z\d]+/g) ?? [];
  // Go reads a last element such as "v1" as a major version.
  const name = words.join("-").replace(/^(v\d+)?$/, "app");
  return `module example.com/${name}\n\ngo ${goVersion}\n`;
}

export function quotePath(path: string): string {
  return /^[\w./=-]+$/.test(path) ? path : JSON.stringify(path);
}

/** Distinguishes a directory from a module path, as a replace directive does. */
export function isDirectoryPath(path: string): boolean {
  return /^\.\.?[\\/]/.test(path) || isAbsolute(path);
}

/** Returns the text that appends the directives to a go.mod file, with its line endings. */
export function formatDirectives(text: string, added: readonly string[]): string {
  const lines = added.flatMap((directive) => ["", directive]);
  if (lines.length === 0) return "";
  return [...(text.endsWith("\n") ? [] : [""]), ...lines, ""].join(text.includes("\r\n") ? "\r\n" : "\n");
}

/** Compares the major and minor numbers of versions such as "1.24", "1.24.2" and "1.25rc1". */
export function isOlderGo(version: string, minimum: string): boolean {
  const rank = (text: string): number => {
    const [major = 0, minor = 0] = text.split(".").map((part) => Number.parseInt(part, 10));
    return major * 1_000 + minor;
  };
  return rank(version) < rank(minimum);
}

export function goModuleConflict(message: string, hint: string): CliError {
  return new CliError("go-module-conflict", message, { exitCode: ExitCode.conflict, hint });
}
