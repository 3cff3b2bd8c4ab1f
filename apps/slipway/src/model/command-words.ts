import { startsWithEntrypoint, type ProgramLookup } from "./entrypoint.ts";
import type { ImageConfig } from "./interfaces/builder.ts";

/** A word that a shell would take as it stands, but for its quotes. */
const WORD = /(?:[\w@%+=:,./-]|'[^']*'|"[^"$`\\]*"|\\[^\n])+/gu;
const QUOTED = /'([^']*)'|"([^"]*)"|\\(.)/gu;
const VARIABLE = /\$(?:\w+|\{\w+(?::?-[\w.]*)?\})/gu;

/** The program and arguments for a command line in an image. Only a line that needs a shell gets one, since many images have none. */
export function commandWords(commandLine: string): readonly string[] {
  const words = commandLine.match(WORD) ?? [];
  const isPlain = /^[ \t]*$/.test(commandLine.replaceAll(WORD, "")) && !/^\w+=/.test(words[0] ?? "");
  if (!isPlain) return ["/bin/sh", "-c", commandLine];
  // Without a shell there is none to replace.
  return (words[0] === "exec" ? words.slice(1) : words).map((word) =>
    word.replaceAll(
      QUOTED,
      (_, single?: string, double?: string, letter?: string) => single ?? double ?? letter ?? "",
    ),
  );
}

/** The words that replace ENTRYPOINT and CMD, in containers and in pods. Empty for the image's own command. */
export function containerCommand(
  commandLine: string,
  { wrapper = [], lookup = {} }: ImageConfig = {},
): readonly string[] {
  const words = commandWords(commandLine);
  // A command that names the wrapper itself must not run it twice.
  return words.length === 0 || namesEntrypoint(commandLine, wrapper, lookup) ? words : [...wrapper, ...words];
}

/** Whether a command line starts with the program of the ENTRYPOINT, even if its variables need a shell. */
export function namesEntrypoint(
  commandLine: string,
  entrypoint: readonly string[],
  lookup: ProgramLookup,
): boolean {
  return [commandLine, commandLine.replaceAll(VARIABLE, "0")].some((line) =>
    startsWithEntrypoint(commandWords(line), entrypoint, lookup),
  );
}
