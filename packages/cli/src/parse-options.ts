/** Parses the command line after the command name into options and arguments. Every mistake produces an error with a hint. */
import { parseArgs } from "node:util";

import { usageError } from "./cli-error.ts";
import {
  optionAlias,
  globalCliFlags,
  type CliCommand,
  type CliOptionSpec,
  type CliOptionSpecs,
  type ParsedCommandLine,
} from "./command.ts";

type Token = ReturnType<typeof tokenize>[number];

/** Parses a command's options and arguments. Throws a usage error if they are invalid. With --help, nothing is validated. */
export function parseCliOptions(
  name: string,
  command: CliCommand,
  argv: readonly string[],
): ParsedCommandLine {
  const declared: CliOptionSpecs = { ...globalCliFlags, ...command.options };
  const specs = { ...declared };
  const namesByAlias = new Map<string, string>();
  for (const [option, spec] of Object.entries(declared)) {
    const alias = optionAlias(spec, declared);
    if (alias === undefined) continue;
    specs[alias] = spec;
    namesByAlias.set(alias, option);
  }
  const tokens = tokenize(specs, argv);
  const isHelp = tokens.some((token) => token.kind === "option" && token.name === "help");
  const options: Record<string, boolean | string | undefined | string[]> = emptyValues(declared);
  const args: string[] = [];
  for (const token of tokens) {
    if (token.kind === "positional") args.push(token.value);
    if (token.kind !== "option") continue;
    if (!isHelp) checkOption(specs, token);
    const spec = Object.hasOwn(specs, token.name) ? specs[token.name] : undefined;
    const option = namesByAlias.get(token.name) ?? token.name;
    const list = options[option];
    if (Array.isArray(list)) list.push(token.value ?? "");
    else options[option] = spec?.type === "string" ? token.value : true;
  }
  if (!isHelp) checkArguments(name, command, args);
  return { options, args };
}

function tokenize(specs: CliOptionSpecs, argv: readonly string[]) {
  const { tokens } = parseArgs({
    args: [...argv],
    options: Object.fromEntries(
      Object.entries(specs).map(([name, { type, short }]) => [
        name,
        { type, multiple: true, ...(short === undefined ? {} : { short }) },
      ]),
    ),
    // Disable strict mode so that we can report errors in the CLI's usual format, with a suggestion.
    strict: false,
    allowPositionals: true,
    tokens: true,
  });
  return tokens;
}

function emptyValues(specs: CliOptionSpecs): Record<string, boolean | string | undefined | string[]> {
  return Object.fromEntries(Object.entries(specs).map(([name, spec]) => [name, emptyValue(spec)]));
}

function emptyValue(spec: CliOptionSpec): boolean | undefined | string[] {
  if (spec.type === "boolean") return false;
  return spec.multiple === true ? [] : undefined;
}

function checkOption(specs: CliOptionSpecs, token: Token & { readonly kind: "option" }): void {
  const { name, rawName, value, inlineValue } = token;
  const spec = Object.hasOwn(specs, name) ? specs[name] : undefined;
  if (spec === undefined) throw unknownOption(specs, rawName);
  if (spec.type === "boolean") {
    if (value === undefined) return;
    throw usageError(`${rawName} does not take a value`, {
      hint: `Use ${rawName} without a value, or omit it.`,
    });
  }
  const isMissing = value === undefined || value === "";
  const isOption = inlineValue !== true && value !== undefined && /^-./.test(value);
  if (!isMissing && !isOption) return;
  throw usageError(`${rawName} requires a value`, {
    hint: isOption
      ? `If "${value}" is the value, use ${rawName}=${value}.`
      : `Use ${rawName} ${spec.value}: ${spec.help}.`,
  });
}

function unknownOption(specs: CliOptionSpecs, rawName: string): Error {
  if (/^-\d/.test(rawName)) {
    return usageError(`${rawName} looks like an option`, {
      hint: "Put -- before arguments that start with a hyphen.",
    });
  }
  const candidates = Object.keys(specs).map((name) => `--${name}`);
  return usageError(`Unknown option ${rawName}`, {
    meant: { word: rawName, candidates },
    hint: "Add --help to see the available options.",
  });
}

function checkArguments(name: string, command: CliCommand, args: readonly string[]): void {
  const missing = command.args.find(({ optional }, index) => optional !== true && args[index] === undefined);
  if (missing !== undefined) {
    throw usageError(`holdfast ${name} requires <${missing.name}>: ${missing.help}`, {
      hint: `Run holdfast ${name} --help for examples.`,
    });
  }
  const takesAll = command.args.at(-1)?.many === true;
  const unexpected = takesAll ? undefined : args[command.args.length];
  if (unexpected === undefined) return;
  throw usageError(`Unexpected argument "${unexpected}" for holdfast ${name}`, {
    hint:
      args.length > 1
        ? "Quote arguments that contain spaces, such as JSON."
        : `Run holdfast ${name} --help to see its arguments.`,
  });
}
