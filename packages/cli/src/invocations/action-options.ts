/** Maps the fields of an action to command-line options. */
import {
  callActionInfo,
  MANUAL_STEP_OUTCOMES,
  parseInstant,
  type CallActionParamSpec,
  type ActionFieldJsonTypes,
  type InvocationAction,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import type { CliCommandContext, CliOptionSpec, CliOptionSpecs } from "../command.ts";
import { parseJsonArgument, readJsonArg } from "../shared/json-input.ts";
import { readDuration, parseNonNegative } from "../shared/option-parsers.ts";

type ActionInput = Pick<CliCommandContext, "args" | "environment"> & {
  readonly options: Readonly<Record<string, unknown>>;
};

type Reader = {
  readonly placeholder: string;
  readonly read: (text: string, option: string, provided: ActionInput) => unknown;
};

const READERS: Readonly<Record<Exclude<keyof ActionFieldJsonTypes, "flag">, Reader>> = {
  text: { placeholder: "TEXT", read: (text) => text },
  count: { placeholder: "N", read: parseNonNegative },
  time: { placeholder: "TIME", read: readTime },
  duration: { placeholder: "DURATION", read: readDuration },
  value: { placeholder: "JSON", read: (text, _, { environment }) => readJsonArg(text, "value", environment) },
  deployment: { placeholder: "DEPLOYMENT", read: (text) => text },
  restartPoint: {
    placeholder: "N|failed|all-failed",
    read: (text, option) =>
      text === "failed" || text === "all-failed" ? text : parseNonNegative(text, option),
  },
  step: { placeholder: "STEP", read: readStep },
  outcome: { placeholder: MANUAL_STEP_OUTCOMES.join("|"), read: readOutcome },
  steps: { placeholder: "STEP", read: readStep },
  stepChoice: { placeholder: "keep|rerun", read: readStepChoice },
  editedResult: { placeholder: "N|STEP=JSON", read: readEdit },
  patch: { placeholder: "JSON", read: (text, _, { environment }) => readJsonArg(text, "patch", environment) },
};

function withOption(
  action: InvocationAction,
): ReadonlyArray<CallActionParamSpec & { name: string; option: string }> {
  return Object.entries(callActionInfo(action).fields).flatMap(([name, { option, ...field }]) =>
    option === undefined ? [] : { ...field, name, option },
  );
}

/** Returns the fields that follow the invocation ID as positional arguments. */
export function positionalActionFields(
  action: InvocationAction,
): ReadonlyArray<CallActionParamSpec & { name: string }> {
  return Object.entries(callActionInfo(action).fields).flatMap(([name, field]) =>
    field.isArgument === true ? { ...field, name } : [],
  );
}

export function actionCliFlags(action: InvocationAction): CliOptionSpecs {
  const specs = withOption(action).map(({ option, kind, help }): [string, CliOptionSpec] => [
    option,
    kind === "flag"
      ? { type: "boolean", help }
      : { type: "string", value: READERS[kind].placeholder, help, multiple: kind === "steps" },
  ]);
  return Object.fromEntries(specs);
}

export async function parseActionFlags(
  action: InvocationAction,
  provided: ActionInput,
): Promise<Readonly<Record<string, unknown>>> {
  const fields: Record<string, unknown> = {};
  const [id = "", ...texts] = provided.args;
  for (const [index, { name, kind }] of positionalActionFields(action).entries())
    if (kind !== "flag")
      fields[name] = await READERS[kind].read(texts[index] ?? "", name, { ...provided, args: [id] });
  for (const { name, option, kind, help, isRequired = false, replacedBy = "" } of withOption(action)) {
    const text = provided.options[option];
    if (text === true) fields[name] = true;
    else if (Array.isArray(text) && text.length > 0)
      fields[name] = text.map((each: string) => readStep(each, `--${option}`, provided));
    else if (typeof text === "string" && kind !== "flag")
      fields[name] = await READERS[kind].read(text, `--${option}`, provided);
    const isReplaced =
      provided.options[callActionInfo(action).fields[replacedBy]?.option ?? ""] !== undefined;
    if (isRequired && !isReplaced && fields[name] === undefined)
      throw usageError(`holdfast invocations ${action} requires --${option}`, {
        hint: `--${option}: ${help}.`,
      });
  }
  if ("input" in fields && !isOneId(provided.args))
    throw usageError("--input requires exactly one invocation ID", {
      hint: "To change input fields of several invocations, use --patch.",
    });
  const [one = "", other = ""] = callActionInfo(action).notBoth ?? [];
  if (!(one in fields && other in fields)) return fields;
  const optionOf = (name: string): string => `--${callActionInfo(action).fields[name]?.option}`;
  throw usageError(`Specify ${optionOf(one)} or ${optionOf(other)}, not both`);
}

function readTime(text: string, option: string): string {
  const ms = parseInstant(text);
  if (ms !== undefined) return new Date(ms).toISOString();
  throw usageError(`${option} "${text}" is not a valid, unambiguous time`, {
    hint: "Use a time such as 2026-11-24T06:00:00Z, or --delay 3d.",
  });
}

function readEdit(
  edit: string,
  _: string,
  { args, options }: ActionInput,
): ActionFieldJsonTypes["editedResult"] {
  const [, which, text = ""] = /^([^=]+)=(.*)$/s.exec(edit) ?? [];
  if (which === undefined) {
    throw usageError(`--edit "${edit}" is not in the form N=JSON`, {
      hint: `Specify a command number (as shown by describe) or a step name, and the new result: --edit 3='{"ok":true}'.`,
    });
  }
  const isNumber = /^\d{1,15}$/.test(which);
  if (isNumber && !isOneId(args))
    throw usageError("--edit with a command number requires exactly one invocation ID", {
      hint: `To edit several invocations, use the step name: --edit charge='{"ok":true}'.`,
    });
  const value = parseJsonArgument(text, `result of ${isNumber ? "command" : "step"} ${which}`);
  if (options["from"] !== undefined)
    throw usageError("--from cannot be used with --edit N, which keeps the journal up to command N");
  return isNumber ? { command: Number(which), value } : { step: which, value };
}

/** Digits are a command number. A name that consists of digits, or starts with a double quote, is written as a JSON string. */
function readStep(text: string, option: string, { args }: ActionInput): unknown {
  if (!/^\d+$/.test(text)) return parseStepNameArgument(text);
  if (isOneId(args)) return parseNonNegative(text, option);
  throw usageError(`${option} with a command number requires exactly one invocation ID`, {
    hint: `Use the name of the step. If its name is ${text}, pass ${option} '"${text}"'.`,
  });
}

export function parseStepNameArgument(text: string): string {
  return text.startsWith('"') ? (parseJsonArgument(text, "step name") as string) : text;
}

/** Returns the value of `--keep` or `--rerun` for a step name. An argument cannot be empty or contain every character. */
export function formatStepArgument(name: string): string {
  return /^\d*$|^"|[\p{Cc}\p{Cs}]/u.test(name) ? JSON.stringify(name) : name;
}

function readStepChoice(text: string, option: string): string {
  if (text === "keep" || text === "rerun") return text;
  throw usageError(`${option} must be keep or rerun, but is "${text}"`);
}

function readOutcome(text: string): string {
  if (MANUAL_STEP_OUTCOMES.some((outcome) => outcome === text)) return text;
  throw usageError(`The outcome must be no-effect, done or undone, but is "${text}"`);
}

function isOneId([id = "", other]: readonly string[]): boolean {
  return other === undefined && id.startsWith("inv_");
}
