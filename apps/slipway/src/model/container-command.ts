import { startsWithEntrypoint, type ImageSearchPath } from "./entrypoint-wrappers.ts";
import type { ImageConfig } from "./interfaces/builder.ts";

/** Matches a word that a shell would not expand, apart from removing quotes. */
const WORD = /(?:[\w@%+=:,./-]|'[^']*'|"[^"$`\\]*"|\\[^\n])+/gu;
const QUOTED = /'([^']*)'|"([^"]*)"|\\(.)/gu;
const VARIABLE = /\$(?:\w+|\{\w+(?::?-[\w.]*)?\})/gu;

/**
 * Splits a command line into a program and arguments for an image. Uses a shell only if the line needs one, because many
 * images have no shell.
 */
export function splitCommandLine(commandLine: string): readonly string[] {
  const words = commandLine.match(WORD) ?? [];
  const isPlain = /^[ \t]*$/.test(commandLine.replaceAll(WORD, "")) && !/^\w+=/.test(words[0] ?? "");
  if (!isPlain) return ["/bin/sh", "-c", commandLine];
  // Drop `exec`, because there is no shell to replace.
  return (words[0] === "exec" ? words.slice(1) : words).map((word) =>
    word.replaceAll(
      QUOTED,
      (_, single?: string, double?: string, letter?: string) => single ?? double ?? letter ?? "",
    ),
  );
}

/** Returns the arguments that replace ENTRYPOINT and CMD in containers and pods. Empty if the image's own command is used. */
export function containerCommand(
  commandLine: string,
  { wrapper = [], lookup = {} }: ImageConfig = {},
): readonly string[] {
  const words = splitCommandLine(commandLine);
  // A command that names the wrapper itself must not run it twice.
  return words.length === 0 || runsEntrypoint(commandLine, wrapper, lookup) ? words : [...wrapper, ...words];
}

/**
 * Returns whether a command line starts with the ENTRYPOINT's program. Also recognizes the program if the line contains
 * variables and would therefore run in a shell.
 */
export function runsEntrypoint(
  commandLine: string,
  entrypoint: readonly string[],
  lookup: ImageSearchPath,
): boolean {
  return [commandLine, commandLine.replaceAll(VARIABLE, "0")].some((line) =>
    startsWithEntrypoint(splitCommandLine(line), entrypoint, lookup),
  );
}
