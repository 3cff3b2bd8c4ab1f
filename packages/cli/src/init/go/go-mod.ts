/** Reads and extends a go.mod file, without the go command. */
import { basename } from "node:path";

export const MODULE_NAME = "holdfast";

export type GoMod = {
  readonly module: string | undefined;
  /** The minimum Go version, such as "1.24" or "1.24.2". */
  readonly go: string | undefined;
  readonly requiresHoldfast: boolean;
  /** The directory or module that replaces the Holdfast module. */
  readonly replacement: string | undefined;
};

/** A quoted string, a comment, an operator or a bare word. */
const TOKEN = /"(?:[^"\\]|\\.)*"|`[^`]*`|\/\/.*|[()]|=>|(?:(?!\/\/|=>)[^\s()])+/g;

export function parseGoMod(text: string): GoMod {
  const all = directives(text);
  const find = (verb: string, name?: string): readonly string[] | undefined =>
    all.find(([first, second]) => first === verb && (name === undefined || second === name));
  const replace = find("replace", MODULE_NAME);
  return {
    module: find("module")?.[1],
    go: find("go")?.[1],
    requiresHoldfast: find("require", MODULE_NAME) !== undefined,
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

/** Returns the text to append to a go.mod file so that it uses the copy at `copyPath`. Empty if it already does. */
export function missingDirectives(text: string, copyPath: string): string {
  const { requiresHoldfast, replacement } = parseGoMod(text);
  const lines = [
    ...(requiresHoldfast ? [] : ["", `require ${MODULE_NAME} v0.0.0`]),
    ...(replacement === undefined ? ["", `replace ${MODULE_NAME} => ${copyPath}`] : []),
  ];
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
