/** Parses the body of an action request, using the action's entry in the protocol's action table. */

import {
  callActionFields,
  callActionInfo,
  HoldfastError,
  isJsonObject,
  parseDuration,
  CALL_ACTION_NAMES,
  MANUAL_STEP_OUTCOMES,
  type InvocationActionFields,
  type ActionFieldJsonTypes,
  type InvocationAction,
  type Verdict,
} from "@holdfast/protocol";

import {
  asBoolean,
  asCount,
  type InspectedUserJson,
  type FieldParser,
  asTimestamp,
  invalidRequest,
  arrayOf,
  oneOf,
  readFields,
  required,
  asStorableJson,
  text,
  truncateForList,
} from "../../../base/index.ts";

/** The verdict of a deployment's code on each invocation's journal, by invocation id. */
export type ReplayVerdicts = Map<
  string,
  {
    readonly deployment: string;
    readonly revision: number;
    readonly journalLength: number;
    readonly verdict: Verdict;
  }
>;

/** The parsed type of each field kind. Times and durations are in milliseconds. */
type ReadValues = Omit<ActionFieldJsonTypes, "time" | "duration"> & {
  readonly time: number;
  readonly duration: number;
};

/**
 * An action with its validated fields. The name of a duration field has the suffix "Ms". Bulk actions are stored in this
 * form.
 */
export type ActionRequest = {
  readonly action: InvocationAction;
  /** If true, restarts from the failed step even if the invocation was restarted before. */
  readonly repeat?: boolean;
  /** For a restart, true if it is part of a repair. */
  readonly isRepair?: boolean;
  /** For a move, the verdicts from `addMoveVerdicts`. Never stored. */
  readonly verdicts?: ReplayVerdicts;
  /** For a large step result, the JSON that replaces `value`. Never stored. */
  readonly encodedValue?: InspectedUserJson | undefined;
} & {
  readonly [
    Each in InvocationActionFields as Each["kind"] extends "duration" ? `${Each["name"]}Ms` : Each["name"]
  ]?: ReadValues[Each["kind"]];
};

const READERS: { readonly [Kind in keyof ActionFieldJsonTypes]: FieldParser<ReadValues[Kind]> } = {
  text,
  flag: asBoolean,
  count: asCount,
  time: asTimestamp,
  duration: (value, path) => {
    const delay = text(value, path);
    const ms = parseDuration(delay);
    if (ms === undefined) throw new HoldfastError("delay-invalid", { delay });
    return ms;
  },
  value: asStorableJson,
  deployment: text,
  restartPoint: (value, path) =>
    typeof value === "string" ? oneOf("failed", "all-failed")(value, path) : asCount(value, path),
  step: readStep,
  steps: arrayOf(readStep),
  outcome: oneOf(...MANUAL_STEP_OUTCOMES),
  stepChoice: oneOf("keep", "rerun"),
  editedResult: (input, path) => {
    const { command, step } = readFields(
      input,
      { command: asCount, step: text, value: asStorableJson },
      path,
    );
    const value = required((input as { readonly value?: unknown }).value, `${path}.value`);
    if (step === undefined) return { command: required(command, `${path}.command`), value };
    if (command === undefined) return { step, value };
    throw invalidRequest(`specify "${path}.command" or "${path}.step", not both`, { field: path });
  },
  patch: (value, path) => {
    if (isJsonObject(value)) return asStorableJson(value, path) as ReadValues["patch"];
    throw notPatch(path);
  },
};

function readStep(step: unknown, path: string): string | number {
  return typeof step === "string" ? step : asCount(step, path);
}

function notPatch(path: string): HoldfastError {
  return invalidRequest(`"${path}" must be an object with the fields to change`, { field: path });
}

/** Returns the parsers for an action's fields, for use with `readFields`. */
export function actionFieldParsers(
  action: InvocationAction,
  about: "one" | "many",
): Readonly<Record<string, FieldParser<unknown>>> {
  return Object.fromEntries(callActionFields(action, about).map(([name, { kind }]) => [name, READERS[kind]]));
}

export function parseCallAction(action: InvocationAction, body: unknown): ActionRequest {
  oneOf(...CALL_ACTION_NAMES)(action, "action");
  const read = readFields(body, actionFieldParsers(action, "one"));
  const request: Record<string, unknown> = { action };
  for (const [name, { kind, isRequired = false, replacedBy = "" }] of callActionFields(action, "one")) {
    const input = (body as Record<string, unknown> | undefined)?.[name];
    // A "value" field accepts null, which other fields treat as absent. Reject a null patch, so that this mistake does not
    // restart the invocation with unchanged input.
    if (kind === "patch" && input === null) throw notPatch(name);
    const value = kind === "value" ? input : read[name];
    if (isRequired && read[replacedBy] === undefined) required(value, name);
    if (value !== undefined) request[kind === "duration" ? `${name}Ms` : name] = value;
  }
  const [one = "", other = "", why] = callActionInfo(action).notBoth ?? [];
  if (one in read && other in read)
    throw invalidRequest(`specify "${one}" or "${other}", not both${why === undefined ? "" : `: ${why}`}`);
  if ("input" in request && "patch" in request) throw invalidRequest('specify "input" or "patch", not both');
  const { keep, rerun = [], repeatSteps = [], undone = [] } = request as ActionRequest;
  const kept = new Set(keep);
  const both = [...rerun, ...repeatSteps, ...undone].find((step) => kept.has(step));
  if (both !== undefined)
    throw invalidRequest(
      `specify step ${truncateForList(JSON.stringify(both))} in "keep" or "rerun", not both`,
      {
        field: "rerun",
      },
    );
  return request as ActionRequest;
}
