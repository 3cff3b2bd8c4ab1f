import { usageError } from "./cli-error.ts";
import { commandTable, type CommandEntry } from "./command-table.ts";
import { connectionOptions, globalOptions, type OptionSpecs } from "./command.ts";

export type FoundCommand = {
  /** The entries from the outermost group down to the command. Empty if no command was given. */
  readonly path: readonly CommandEntry[];
  /** All other arguments, in order. */
  readonly rest: readonly string[];
};

const leadingOptions: OptionSpecs = { ...globalOptions, ...connectionOptions };

/** Separates the arguments that name a command from the rest. Options may come before or after the command. */
export function findCommand(argv: readonly string[]): FoundCommand {
  const path: CommandEntry[] = [];
  const rest: string[] = [];
  let candidates: readonly CommandEntry[] = commandTable;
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

export function commandName(path: readonly CommandEntry[]): string {
  return path.map(({ name }) => name).join(" ");
}

function takesValue(word: string): boolean {
  if (!word.startsWith("--") || word.includes("=")) return false;
  const name = word.slice(2);
  return Object.hasOwn(leadingOptions, name) && leadingOptions[name]?.type === "string";
}

function unknownCommand(
  path: readonly CommandEntry[],
  candidates: readonly CommandEntry[],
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
