/** Defines the shape of a command: the data for its help and parser, and the function that runs it. */
import type { Client } from "@holdfast/client";

import type { ExitCode } from "./exit-code.ts";
import type { CliOutput } from "./output/output.ts";
import type { CliEnv } from "./process-environment.ts";

export type CliOptionSpec =
  | { readonly type: "boolean"; readonly short?: string; readonly help: string }
  | {
      readonly type: "string";
      readonly short?: string;
      readonly help: string;
      /** The placeholder for the value in the help, such as "URL". */
      readonly value: string;
      /** True if the option can be repeated. */
      readonly multiple?: boolean;
      /** An alternative name for the option. The alias is ignored if the command has another option with that name. */
      readonly alias?: string;
    };

export type CliOptionSpecs = Readonly<Record<string, CliOptionSpec>>;

/** Defines an option that takes one value. `value` is its placeholder in the help. */
export function stringFlag(value: string, help: string): Extract<CliOptionSpec, { readonly type: "string" }> {
  return { type: "string", value, help };
}

/** Defines an option that can be repeated. */
export function listOption(
  value: string,
  help: string,
): ReturnType<typeof stringFlag> & { readonly multiple: true } {
  return { type: "string", value, help, multiple: true };
}

/** Removes the fields whose options were not given, because the types of requests do not allow undefined. */
export function definedFields<Fields extends object>(
  fields: Fields,
): { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as never;
}

/** Returns the alias that applies to the option among `specs`, if any. */
export function optionAlias(spec: CliOptionSpec, specs: CliOptionSpecs): string | undefined {
  const alias = spec.type === "string" ? spec.alias : undefined;
  return alias === undefined || Object.hasOwn(specs, alias) ? undefined : alias;
}

/** Types of the parsed options. A missing flag is false, a missing list is empty, any other missing value is undefined. */
export type OptionValues<Specs extends CliOptionSpecs> = {
  readonly [Name in keyof Specs]: Specs[Name] extends { readonly type: "boolean" }
    ? boolean
    : Specs[Name] extends { readonly multiple: true }
      ? readonly string[]
      : string | undefined;
};

export type ParsedCommandLine = {
  readonly options: Readonly<Record<string, boolean | string | undefined | readonly string[]>>;
  readonly args: readonly string[];
};

export type ArgumentSpec = {
  readonly name: string;
  readonly help: string;
  readonly optional?: boolean;
  /** True if the argument consumes all remaining arguments. Valid only for the last argument. */
  readonly many?: boolean;
};

export type CommandExample = { readonly line: string; readonly help: string };

export type CliCommandContext<Specs extends CliOptionSpecs = CliOptionSpecs> = {
  readonly options: OptionValues<Specs>;
  readonly args: readonly string[];
  readonly out: CliOutput;
  readonly environment: CliEnv;
  /** The client of a command that has `connectFlags`. Reading either property validates the URLs. */
  readonly client: Client;
  readonly admin: Client["admin"];
  /** Prints the help for the named command, or for all commands. */
  readonly help: (names: readonly string[]) => Promise<void>;
};

export interface CliCommand<Specs extends CliOptionSpecs = CliOptionSpecs> {
  /** An additional help paragraph, for when the summary in the command table is not enough. */
  readonly description?: string;
  readonly args: readonly ArgumentSpec[];
  readonly options: Specs;
  readonly examples: readonly CommandExample[];
  /** True if the command loads the client itself, because it usually runs without a server. */
  readonly isLocal?: boolean;
  run(context: CliCommandContext<Specs>): Promise<ExitCode | void>;
}

/** Defines a command. The types of its options are inferred. By default, it has no arguments, options or examples. */
export function defineCommand<const Specs extends CliOptionSpecs>(
  command: Pick<CliCommand<Specs>, "run"> & Partial<CliCommand<Specs>>,
): CliCommand {
  return { args: [], options: {}, examples: [], ...command } as unknown as CliCommand;
}

export const globalCliFlags = {
  json: { type: "boolean", help: "print JSON: one document, or one line per item" },
  help: { type: "boolean", short: "h", help: "show this help" },
  "no-color": { type: "boolean", help: "disable colored output" },
} as const satisfies CliOptionSpecs;

export const connectFlags = {
  "admin-url": stringFlag("URL", "admin API URL; default HOLDFAST_ADMIN_URL or http://localhost:9070"),
  "ingress-url": stringFlag("URL", "ingress URL; default HOLDFAST_INGRESS_URL or http://localhost:8080"),
} as const satisfies CliOptionSpecs;

/** Options for commands that change something on a server. */
export const mutationFlags = {
  because: {
    type: "string",
    value: "TEXT",
    alias: "reason",
    help: "the reason for the change, recorded in the audit log",
  },
  ...connectFlags,
} as const satisfies CliOptionSpecs;

export type ConnectionOptionValues = OptionValues<typeof connectFlags>;

/** The option for commands that ask for confirmation before an irreversible action. */
export const yesFlag = {
  yes: { type: "boolean", short: "y", help: "skip the confirmation prompt" },
} as const satisfies CliOptionSpecs;
