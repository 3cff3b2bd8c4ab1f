/** Command-line parsing for the harnesses: bench, fault-tests, fuzz and simulator. */
import { parseArgs, type ParseArgsOptionsConfig } from "node:util";

const EXIT_USAGE = 2;

/** A usage error. It is printed as one line followed by the help, without a stack trace. */
export class OptionError extends Error {}

type Values<Options extends ParseArgsOptionsConfig> = ReturnType<
  typeof parseArgs<{ args: string[]; options: Options }>
>["values"];

export function parseOptions<const Options extends ParseArgsOptionsConfig>(
  args: readonly string[],
  options: Options,
): Values<Options> {
  try {
    return parseArgs({ args: [...args], options }).values;
  } catch (error) {
    throw new OptionError(error instanceof Error ? error.message : String(error));
  }
}

/** Parses a number greater than 0. */
export function readNumber(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const number = Number(text);
  if (number > 0 && Number.isFinite(number)) return number;
  throw new OptionError(`${option} must be a number greater than 0, but got "${text}"`);
}

export function readInteger(
  option: string,
  text: string | undefined,
  min: number,
  max = Number.MAX_SAFE_INTEGER,
): number | undefined {
  if (text === undefined) return undefined;
  const number = Number(text);
  if (text !== "" && Number.isInteger(number) && number >= min && number <= max) return number;
  throw new OptionError(`${option} must be an integer from ${min} to ${max}, but got "${text}"`);
}

/** Parses the names in a list such as `A,B` and in repeated options. Rejects unknown names. */
export function readNames<Name extends string>(
  what: string,
  texts: string | readonly string[] | undefined,
  known: readonly Name[],
): readonly Name[] {
  const names = [texts ?? []]
    .flat()
    .flatMap((text) => text.split(","))
    .map((name) => name.trim())
    .filter((name) => name !== "");
  const unknown = names.find((name) => !known.some((each) => each === name));
  if (unknown !== undefined)
    throw new OptionError(`Unknown ${what} "${unknown}". Use one of: ${known.join(", ")}.`);
  return known.filter((name) => names.includes(name));
}

/** Runs `main` and uses its result as the exit code. After an `OptionError`, prints the help and uses exit code 2. */
export async function runCommand(help: string, main: () => number | Promise<number>): Promise<void> {
  try {
    process.exitCode = await main();
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    console.error(`${error.message}\n\n${help}`);
    process.exitCode = EXIT_USAGE;
  }
}
