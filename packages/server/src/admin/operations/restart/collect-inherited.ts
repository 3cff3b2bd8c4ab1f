/** Encodes the idempotency keys and the results that a restart keeps. */
import { inheritedStepKeys, deriveRandomSeed, type InheritedCall, type PausableWork } from "@holdfast/engine";
import {
  STEP_NEEDS_UNDO_KEY,
  ALL_STEPS_ID,
  getCompletionIds,
  decodeMessage,
  encodeBase64,
  commandIdentity,
  stepDedupName,
  MessageType,
  commandBodyHash,
  STEP_OUTCOME_KEY,
  stepIdempotencyKey,
  StepKeyGenerator,
  type CompletionNotification,
  type Failure,
  type InheritedCommand,
  type InheritedStepKeys,
} from "@holdfast/protocol";

import type { JournalAnalysis } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT, filterCooperatively } from "../journal/cooperative-work.ts";
import { isStepDone, isObsoleteFailure, type Step } from "../journal/journal-step.ts";
import { codeQuestionSubject } from "./choose-deployments.ts";
import type { RestartCommandMatcher } from "./command-matching.ts";
import type { RestartQuestionArgs, RestartStepFate } from "./step-decisions.ts";
import { callInputIdentity } from "./supplied-payloads.ts";

/** The point at which the restart begins. `before` is the index of the first command that it does not copy. */
export type RestartCutoff = {
  readonly before: number;
  /** The id of the new invocation, or "" for a callee that is created when its call is reissued. */
  readonly newId: string;
  /** The size of the inheritance so far, including that of callees. */
  readonly budget: { entries: number; bytes: number };
  /** If true, steps after the cut also get the idempotency keys that they would have had in the original invocation. */
  readonly isSeamless?: boolean;
};

const INTERRUPTED: Failure = {
  code: 500,
  message: "The step was interrupted, and may have taken effect",
  metadata: [[STEP_OUTCOME_KEY, "unknown"]],
};

function resultAt({ journal }: JournalAnalysis, at: number): CompletionNotification["result"] | undefined {
  const entry = journal[at];
  return entry && (decodeMessage(entry.type, entry.body) as CompletionNotification).result;
}

function resultOf(history: JournalAnalysis, step: Step): Pick<InheritedCommand, "value" | "failure"> {
  const { recordedValue, doneAt } = step;
  const value = recordedValue ?? step.value;
  if (isStepDone(step))
    return value === undefined || value.length === 0 ? {} : { value: encodeBase64(value) };
  const result = resultAt(history, doneAt);
  const failure = result?.kind === "failure" ? result.failure : INTERRUPTED;
  if (!isObsoleteFailure(step)) return { failure };
  // The step must not be undone again, and its key must not be reused.
  const metadata = (failure.metadata ?? []).filter(
    ([key]) => key !== STEP_NEEDS_UNDO_KEY && key !== STEP_OUTCOME_KEY,
  );
  return { failure: { ...failure, metadata: [...metadata, [STEP_OUTCOME_KEY, "no-effect"]] } };
}

export function inheritCallResult(history: JournalAnalysis, step: Step): Pick<InheritedCall, "result"> {
  return step.command.type === MessageType.Call ? { result: resultOf(history, step) } : {};
}

/** Describes the commands in `steps` other than calls, and the inherited ones that the invocation did not reach. */
export function* collectInheritedCommands(
  { history, choices }: RestartQuestionArgs,
  { before }: RestartCutoff,
  steps: ReadonlySet<Step>,
  { isOrdered, isExpected, payloads }: RestartCommandMatcher,
): PausableWork<readonly InheritedCommand[]> {
  const { row } = history;
  const kept: InheritedCommand[] = [];
  const counts = new Map<string, number>();
  // The SDK also counts rejected signals and awakeables. Counting too many only extends the check.
  let failures = (yield* filterCooperatively(
    [...history.signals, ...history.lateSignals],
    1,
    (at) => resultAt(history, at)?.kind === "failure",
  )).length;
  const journal = deriveRandomSeed(row.seedId).toString(16);
  for (const step of steps.size === 0 && row.inherited?.kept === undefined ? [] : history.work) {
    yield 1 + (step.body.length + (step.value?.length ?? 0)) / BYTES_PER_WORK_UNIT;
    const { command } = step;
    if (step.failure !== undefined && !isStepDone(step)) failures += 1;
    const identities = [commandIdentity(command), commandBodyHash(command)].filter(
      (each) => each !== undefined,
    );
    for (const each of [...identities, callInputIdentity(step)])
      if (each !== undefined) counts.set(each, (counts.get(each) ?? 0) + 1);
    const identity = identities.at(isOrdered(step) ? 0 : -1);
    if (identity === undefined || !steps.has(step)) continue;
    const occurrence = (counts.get(identity) ?? 1) - 1;
    const result = command.type === MessageType.Run && {
      ...resultOf(history, step),
      origin: { journal, completionId: command.completionId },
    };
    const payload = identity !== identities[0] && payloads.encode(step);
    kept.push({
      identity,
      occurrence,
      ...payload,
      ...result,
      ...(isExpected(step) && { failuresBefore: failures }),
    });
  }
  const isUnreached = ({ identity, occurrence }: InheritedCommand): boolean =>
    occurrence < 0 || occurrence >= (counts.get(identity) ?? 0);
  const unreached = (row.inherited?.kept ?? []).filter(isUnreached);
  // The operator states that a new step is not a renamed one, either in advance or after the invocation has paused at it.
  const names = unreached
    .filter((each) => each.failuresBefore !== undefined)
    .map(({ identity }) => identity.slice(identity.indexOf(":") + 1));
  const isNewPath =
    names.some((name) => choices.named({ invocationId: row.id, commandIndex: -1, name }) === "keep") ||
    choices.named(codeQuestionSubject(row, "changed-code")) === "rerun";
  kept.push(...unreached);
  if (isNewPath)
    return kept
      .filter(({ occurrence }) => occurrence >= 0)
      .map(({ failuresBefore: _failuresBefore, ...each }) => each);
  if (!kept.some((each) => each.failuresBefore !== undefined))
    return kept.filter(({ occurrence }) => occurrence >= 0);
  const reissued = history.work
    .slice(before)
    .flatMap(({ command }) => (command.type === MessageType.Run ? (commandIdentity(command) ?? []) : []));
  const known = new Set(reissued);
  for (const { identity } of kept) known.delete(identity);
  return [...kept, ...[...known].map((identity) => ({ identity, occurrence: -1 }))];
}

/** A copied step keeps its key unless it is repeated. A step after the cut keeps its key only if it is kept or retried. */
export function* inheritStepKeys(
  { row, work }: JournalAnalysis,
  cut: RestartCutoff,
  decisionOf: (step: Step) => RestartStepFate | undefined,
): PausableWork<InheritedStepKeys> {
  const old = inheritedStepKeys(row) ?? { bases: [], steps: [] };
  const last = work.slice(0, cut.before).findLast(({ command }) => getCompletionIds(command).length > 0);
  const lastId = last === undefined ? 0 : (getCompletionIds(last.command).at(-1) ?? 0);
  const bases = basesUpTo(
    [...old.bases, [row.id, ALL_STEPS_ID]],
    cut.isSeamless === true ? ALL_STEPS_ID : lastId,
  );
  const derived = new StepKeyGenerator(cut.newId, { bases, steps: [] });
  const named: Array<InheritedStepKeys["steps"][number]> = [];
  const counts = new Map<string, number>();
  const unknown = new Set(old.unknown);
  for (const step of work) {
    yield 1;
    const { command, occurrence, index } = step;
    if (command.type !== MessageType.Run) continue;
    const [name, { completionId }] = [stepDedupName(command), command];
    const decision = decisionOf(step);
    counts.set(name, occurrence + 1);
    if (decision === "retry" && step.outcome === "unknown") unknown.add(step.key);
    else unknown.delete(step.key);
    if (index >= cut.before) {
      if (decision === "keep" || decision === "retry") named.push([name, occurrence, step.key]);
      continue;
    }
    const key = decision === "repeat" ? stepIdempotencyKey(cut.newId, completionId) : step.key;
    if (key !== derived.next(name, completionId)) named.push([name, occurrence, key]);
  }
  const notReached = old.steps.filter(([name, occurrence]) => occurrence >= (counts.get(name) ?? 0));
  return { bases, steps: [...named, ...notReached], ...(unknown.size > 0 && { unknown: [...unknown] }) };
}

function basesUpTo(bases: InheritedStepKeys["bases"], lastId: number): InheritedStepKeys["bases"] {
  if (lastId === 0) return [];
  const needed = bases.slice(0, bases.findIndex(([, last]) => last >= lastId) + 1);
  return needed.map(([base, last]) => [base, Math.min(last, lastId)]);
}
