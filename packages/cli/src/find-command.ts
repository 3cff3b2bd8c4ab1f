import { usageError } from "./cli-error.ts";
import { cliCommandTable, type CliCommandInfo } from "./command-table.ts";
import { connectFlags, globalCliFlags, type CliOptionSpecs } from "./command.ts";

export type CliCommandMatch = {
  /** The entries from the outermost group down to the command. Empty if no command was given. */
  readonly path: readonly CliCommandInfo[];
  /** All other arguments, in order. */
  readonly rest: readonly string[];
};

const leadingOptions: CliOptionSpecs = { ...globalCliFlags, ...connectFlags };

/** Separates the arguments that name a command from the rest. Options may come before or after the command. */
export function findCliCommand(argv: readonly string[]): CliCommandMatch {
  const path: CliCommandInfo[] = [];
  const rest: string[] = [];
  let candidates: readonly CliCommandInfo[] = cliCommandTable;
  let next = 0;
  while (next < argv.length && candidates.length > 0) {
    const word = argv[next] ?? "";
    if (word === "--") break;
    next += 1;
    if (word.startsWith("-") && word !== "-") {
      rest.push(word);
      if (takesValue(word) && next < argv.length) rest.push(argv[next++] ?? "");
      continue;
    }
    const entry = candidates.find(({ name }) => name === word);
    if (entry === undefined) throw unknownCommand(path, candidates, word);
    path.push(entry);
    candidates = "subcommands" in entry ? entry.subcommands : [];
  }
  return { path, rest: [...rest, ...argv.slice(next)] };
}

export function cliCommandName(path: readonly CliCommandInfo[]): string {
  return path.map(({ name }) => name).join(" ");
}

function takesValue(word: string): boolean {
  if (!word.startsWith("--") || word.includes("=")) return false;
  const name = word.slice(2);
  return Object.hasOwn(leadingOptions, name) && leadingOptions[name]?.type === "string";
}

function unknownCommand(
  path: readonly CliCommandInfo[],
  candidates: readonly CliCommandInfo[],
  word: string,
): Error {
  const visible = candidates.filter(({ isHidden }) => isHidden !== true).map(({ name }) => name);
  const full = ["holdfast", ...path.map(({ name }) => name)].join(" ");
  return usageError(`Unknown command "${full} ${word}"`, {
    meant: { word, candidates: visible },
    hint:
      path.length === 0
        ? "Run holdfast help to list the commands."
        : `Available commands: ${visible.join(", ")}.`,
  });
}
