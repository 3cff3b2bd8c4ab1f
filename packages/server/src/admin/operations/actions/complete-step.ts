/**
 * Finds the step for which an operator supplies a result, and validates that result. The result cannot be changed once it is
 * in the journal.
 */

import {
  checkAcceptsManualOutcomes,
  type OperatorRecords,
  type Invocation,
  type Tables,
  type PausableWork,
  runToCompletion,
  deriveRandomSeed,
  type JournalEntry,
} from "@holdfast/engine";
import {
  decodeOmittedResult,
  HoldfastError,
  MessageType,
  type Result,
  type RunCommand,
  isEncrypted,
  STEP_OUTCOME_KEY,
} from "@holdfast/protocol";

import { required, toEncodedValue, truncateForList, invalidRequest } from "../../../base/index.ts";
import { rejectionToError } from "../../../ingress/index.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import { analyzeJournal } from "../journal/command-history.ts";
import { allowedManualStepOutcomes } from "../journal/journal-outcomes.ts";
import { type Step, stepLabel } from "../journal/journal-step.ts";
import { checkStepResultType } from "../journal/step-result-type.ts";
import { checkLargeNumbers } from "../values/large-numbers.ts";

/** The default maximum message size of the SDKs, minus room for the other message fields. */
const VALUE_BYTES_MAX = 32 * 1024 * 1024 - 1024;
const STEPS_NAMED_MAX = 10;

/**
 * A skipped undo fails terminally, so the SDK runs the remaining undos and reports this one. A value would record its step as
 * undone, and a restart would repeat that step. The outcome is unknown, because a failed execution may have taken effect.
 */
const SKIPPED_UNDO: Result = {
  kind: "failure",
  failure: {
    code: 500,
    message: "an operator skipped the undo",
    metadata: [
      ["holdfast.name", "TerminalError"],
      [STEP_OUTCOME_KEY, "unknown"],
    ],
  },
};

type RunStep = Step & { readonly command: RunCommand };
type PreparedStep = { readonly record: OperatorRecords["complete-step"]; readonly reason?: string };

export function prepareCompleteStep(
  { tables }: { readonly tables: Tables },
  row: Readonly<Invocation>,
  request: ActionRequest,
): PreparedStep {
  if (request.skipUndo !== undefined) return prepareSkipUndo(tables, row, request.skipUndo, request);
  const { json: value, oversized } = request.encodedValue ?? toEncodedValue(request.value);
  checkLargeNumbers(tables, row.target.service, oversized);
  const record = { kind: "complete-step", id: row.id, result: { kind: "value", value } } as const;
  // The state machine rejects this record and reports the reason.
  if (row.status !== "paused") return { record: { ...record, completionId: 0, staysPaused: false } };

  const { steps } = runToCompletion(analyzeJournal(tables, row));
  const open = steps.filter(isOpenStep).filter(({ role }) => role !== "clock");
  // The error of a handler that has read an omitted result identifies that step.
  const read = steps[row.lastFailure?.relatedCommandIndex ?? -1];
  const step = stepOf(steps, read !== undefined && isOmitted(read) ? [read] : open, request);
  const earlier = alreadyCompleted(tables.journal(row), steps, request, value);
  if (earlier !== undefined) {
    const by = earlier.command.name === step.command.name ? "number" : "name";
    const reason = `This value was already set as the result of ${formatStepNames([earlier])}. To use it for another step, specify that step's ${by}`;
    throw new HoldfastError("step-not-open", { reason, open: formatStepNames(open) });
  }
  const limit = Math.max(0, Math.min(VALUE_BYTES_MAX, tables.settings.journalBytesMax - row.journalBytes));
  if (value.length > limit) throw new HoldfastError("message-too-large", { size: value.length, limit });
  checkStepResultType(step, value, "complete-step");
  if (request.unencrypted !== true) requireEncryptedResult(row, steps, step.command, value);

  // Stay paused if other steps are open. Resuming would execute them, and the operator may already have performed them
  // manually. Steps that only the read of an omitted result has interrupted continue.
  const unfinished = read !== undefined && isOmitted(read) ? [read, ...open] : open;
  const others = step === read && isOmitted(step) ? [] : unfinished.filter((each) => each !== step);
  const next =
    others.length === 0
      ? "the invocation resumes"
      : `the invocation stays paused until you resume it or set a result for ${formatStepNames(others)}`;
  const undone = step.role === "undo" ? "; the original step counts as undone, so a restart repeats it" : "";
  return {
    record: { ...record, completionId: step.command.completionId, staysPaused: others.length > 0 },
    reason: `${formatStepNames([step])}; ${next}${undone}`,
  };
}

function prepareSkipUndo(
  tables: Tables,
  row: Readonly<Invocation>,
  command: number,
  request: ActionRequest,
): PreparedStep {
  const other = (["value", "step", "command"] as const).find((name) => request[name] !== undefined);
  if (other !== undefined)
    throw invalidRequest(`specify "skipUndo" or "${other}", not both`, { field: other });
  const record = { kind: "complete-step", id: row.id, result: SKIPPED_UNDO, staysPaused: false } as const;
  // The state machine rejects this record and reports the reason.
  if (row.status !== "paused") return { record: { ...record, completionId: 0 } };

  const { steps } = runToCompletion(analyzeJournal(tables, row));
  const open = steps.filter(isOpenStep);
  const step = stepOf(steps, open, { ...request, command });
  if (step.command.undoes === undefined)
    throw new HoldfastError("step-not-open", {
      reason: `The ${formatStepNames([step])} is not an undo step`,
      open: formatStepNames(open),
    });
  return {
    record: { ...record, completionId: step.command.completionId },
    reason: `${formatStepNames([step])} is skipped, and the effect of its step stays; the invocation resumes`,
  };
}

function isOpenStep(step: Step): step is RunStep {
  return step.command.type === MessageType.Run && step.doneAt === Infinity;
}

function isOmitted(step: Step): step is RunStep {
  return step.command.type === MessageType.Run && decodeOmittedResult(step.value) !== undefined;
}

function stepOf(
  all: readonly Step[],
  open: readonly RunStep[],
  { step: name, command }: ActionRequest,
): RunStep {
  const named = all.filter(
    (each) => each.index === command || (name !== undefined && each.command.name === name),
  );
  const isAny = name === undefined && command === undefined;
  const preferred = open.filter((each) => isAny || named.includes(each));
  const candidates =
    preferred.length > 0 ? preferred : named.filter((each) => isOpenStep(each) || isOmitted(each));
  const [step, other] = candidates;
  if (other !== undefined) throw new HoldfastError("step-ambiguous", { steps: formatStepNames(candidates) });
  if (step !== undefined) return step;

  const last = named.findLast((each) => each.command.type === MessageType.Run) ?? named.at(-1);
  const requestedStep = name === undefined ? `command ${command}` : `step \`${name}\``;
  let reason = `There is no ${requestedStep} in the journal`;
  if (isAny)
    reason = all.some(isOpenStep)
      ? "A step named `now` may be the SDK's read of the clock. If it is your own step, specify it by name"
      : "The invocation is not paused in a step";
  else if (last?.command.type === MessageType.Run)
    reason = `The ${formatStepNames([last])} already has a result`;
  else if (last !== undefined) reason = `Command ${last.index} is not a step`;
  throw new HoldfastError("step-not-open", {
    reason,
    open: open.length === 0 ? "none" : formatStepNames(open),
  });
}

/**
 * Returns the step that an identical earlier request has already completed, if any. An operator who lost the response may
 * retry the request. By then the invocation may be paused at its next step, which must not receive the same result.
 */
function alreadyCompleted(
  journal: readonly JournalEntry[],
  steps: readonly Step[],
  { step: name, command: index }: ActionRequest,
  value: Uint8Array,
): Step | undefined {
  if (index !== undefined) return undefined;
  return steps.findLast(
    ({ command, doneAt, value: stored, isSupplied }) =>
      command.type === MessageType.Run &&
      (name === undefined || command.name === name) &&
      (journal[doneAt]?.cause === "admin" || isSupplied === true) &&
      stored !== undefined &&
      Buffer.compare(stored, value) === 0,
  );
}

/** Formats steps, e.g. "step `charge` (command 3), step `mail` (command 4)". */
export function formatStepNames(steps: readonly Step[]): string {
  const names = steps.slice(0, STEPS_NAMED_MAX).map((step) => `${stepLabel(step)} (command ${step.index})`);
  return [...names, ...(steps.length > names.length ? [`${steps.length - names.length} more`] : [])].join(
    ", ",
  );
}

/**
 * Returns true if the handler appears to encrypt its values. The server does not know the handler's codec, so this checks
 * the newest step result, or the input if there is none.
 */
function storesEncrypted(steps: readonly Step[]): boolean {
  const [{ command: input } = { command: undefined }] = steps;
  const newest = steps.findLast(
    (step) => step.command.type === MessageType.Run && step.value?.length && !isOmitted(step),
  );
  const stored = newest?.value ?? (input?.type === MessageType.Input ? input.value : undefined);
  return stored !== undefined && isEncrypted(stored);
}

/** Throws if the handler could not read `value` as the result of `command`, because it is not encrypted. */
export function requireEncryptedResult(
  { seedId }: Readonly<Invocation>,
  steps: readonly Step[],
  command: RunCommand,
  value: Uint8Array,
): void {
  if (!storesEncrypted(steps) || isEncrypted(value)) return;
  const place = {
    kind: "step",
    journal: deriveRandomSeed(seedId).toString(16),
    completionId: command.completionId,
  };
  throw invalidRequest(
    `the handler encrypts its values and cannot read an unencrypted result. Encrypt the value with the place ${JSON.stringify(place)}, ` +
      'or set "unencrypted" if the codec has acceptPlain: ["step"]',
    { field: "value", place },
  );
}

// Finds the step for which an operator records an outcome, and checks that the step can have that outcome.

/** The limit on all recorded results of one invocation. They are part of its row, which is decoded as a whole. */
const VALUES_BYTES_MAX = 1024 * 1024;

export function* prepareManualStepOutcome(
  tables: Tables,
  id: string,
  request: ActionRequest,
): PausableWork<{ readonly record: OperatorRecords["record-outcome"]; readonly reason: string }> {
  const outcome = required(request.outcome, "outcome");
  const known = tables.invocations.get(id);
  if (known === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  const rejection = checkAcceptsManualOutcomes(tables, known);
  if (rejection !== undefined) throw rejectionToError(rejection, { invocationId: id });

  const { row, steps } = yield* analyzeJournal(tables, known);
  const step = findStep(steps, required(request.step, "step"));
  const allowed = allowedManualStepOutcomes(step);
  if (allowed.length === 0)
    throw notRecordable(`command ${step.index} is not a call, a send or a step of the handler`);
  if (!allowed.includes(outcome))
    throw notRecordable(`${formatStepNames([step])} can only be recorded as ${allowed.join(" or ")}`);
  const result = resultOf(tables, row, steps, step, request);
  return {
    record: { kind: "record-outcome", id, command: step.index, outcome, result },
    reason: `the outcome of ${formatStepNames([step])} is ${outcome}`,
  };
}

function findStep(steps: readonly Step[], requested: string | number): Step {
  if (typeof requested === "number") {
    const step = steps[requested];
    if (step === undefined) throw notRecordable(`command ${requested} is not a step of the journal`);
    return step;
  }
  const named = steps.filter((step) => hasName(step, requested));
  // A transaction whose ticket was used up did not run, and is followed by another step with the same name.
  const candidates = named.filter(
    (step) => allowedManualStepOutcomes(step).length > 0 && step.failure?.isTicketUsed !== true,
  );
  if (candidates.length > 1)
    throw notRecordable(
      `the name is ambiguous, so specify the command number of ${formatStepNames(candidates)}`,
    );
  const step = candidates[0] ?? named[0];
  if (step === undefined) throw notRecordable(`the journal has no step \`${truncateForList(requested)}\``);
  return step;
}

function hasName({ command }: Step, name: string): boolean {
  if (command.name === name) return true;
  if (command.type !== MessageType.Call && command.type !== MessageType.OneWayCall) return false;
  const { service, key, handler } = command;
  return name === `${service}/${handler}` || name === `${service}/${key}/${handler}`;
}

function resultOf(
  tables: Tables,
  row: Readonly<Invocation>,
  steps: readonly Step[],
  step: Step,
  request: ActionRequest,
): Result {
  if (request.value === undefined) return { kind: "void" };
  if (request.outcome !== "done") throw notRecordable("only a step that is done can have a value");
  if (step.command.type !== MessageType.Run || step.role === "undo")
    throw notRecordable(`${formatStepNames([step])} has no result, so it cannot have a value`);
  const { json: value, oversized } = toEncodedValue(request.value);
  checkLargeNumbers(tables, row.target.service, oversized);
  let limit = VALUES_BYTES_MAX;
  for (const other of steps) if (other !== step) limit -= other.recordedValue?.length ?? 0;
  if (value.length > limit)
    throw notRecordable(`the value has ${value.length} bytes, and the limit is ${Math.max(0, limit)} bytes`);
  if (request.unencrypted !== true) requireEncryptedResult(row, steps, step.command, value);
  return { kind: "value", value };
}

function notRecordable(reason: string): HoldfastError {
  return new HoldfastError("outcome-not-recordable", { reason });
}
