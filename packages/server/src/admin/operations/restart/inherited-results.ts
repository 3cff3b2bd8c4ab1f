/**
 * Determines what a restart inherits for the commands that it issues again: keys, results and callees. A step is matched by
 * its name and order. A call is matched by its handler, and then by its input or its order.
 */
import {
  restartCallIdentity,
  stableCallFingerprint,
  structCallFingerprint,
  currentStructSchema,
  ROW_READ_COST,
  newestSuccessor,
  cancelOnFilterOf,
  seenReplacementOf,
  type RestartInheritance,
  type InheritedCall,
  type Tables,
  type PausableWork,
  isObsolete,
} from "@holdfast/engine";
import { ALL_STEPS_ID, type CallCommand, type OneWayCallCommand } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import {
  callFailureOf,
  isDeduplicatedByKey,
  analyzeJournal,
  throwIfRestartRemoved,
  UnsafeRestart,
  type JournalAnalysis,
} from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT, filterCooperatively } from "../journal/cooperative-work.ts";
import {
  keepOrRerunStepName,
  stepHasSideEffect,
  hasIdempotencyKey,
  mayOverrideEffect,
  isStepDone,
  isObsoleteFailure,
  stepLabel,
  type Step,
} from "../journal/journal-step.ts";
import {
  inheritCallResult,
  collectInheritedCommands,
  inheritStepKeys,
  type RestartCutoff,
} from "./collect-inherited.ts";
import { createRestartCommandMatcher, type RestartCommandMatcher } from "./command-matching.ts";
import { keptWorkOf } from "./kept-work.ts";
import { doubtComputedInputs, doubtKeptWork, doubtState } from "./plan-doubts.ts";
import { addPlanRows } from "./plan-rows.ts";
import { doubtRandomValues, inheritNewSeeds, planRandomValueChange } from "./random-values.ts";
import { inheritEventPosition } from "./restart-events.ts";
import { withRestartMessages, type RestartDecisions } from "./restart-messages.ts";
import { planRestartState, planStateInheritance, type RestartStatePlan } from "./state-plan.ts";
import {
  askAboutUndoneWorkflows,
  askOperator,
  askToRerunAtMostOnceStep,
  decideRestartSteps,
  CALL_DEPTH_MAX,
  inheritsResults,
  keepsAfterUndo,
  rejectRepeatedKey,
  undoneStepBefore,
  type RestartQuestionArgs,
  type RestartPlanContext,
  type RestartStepFate,
  type RestartPlanOptions,
} from "./step-decisions.ts";
import { hasEncryptedPayload, SuppliedPayloads } from "./supplied-payloads.ts";

/** The limits of an inheritance, including that of its callees. It is stored in one row, and sent with each attempt. */
const INHERITED_MAX = 10_000;
const INHERITED_MIB_MAX = 8;

export const NOTHING_INHERITED: RestartInheritance = { keys: { bases: [], steps: [] }, calls: [] };

export type InheritedWork = {
  readonly inherited: RestartInheritance;
  /** The commands after the cut that keep their results. */
  readonly keptLater: ReadonlySet<Step>;
  /** The index of the last command after the cut that runs twice unless the restart recognizes it, or 0. */
  readonly lastMatched: number;
};

/** Computes the inheritance for a restart from the failed step. Throws UnsafeRestart. */
export function* planRestartInheritance(
  tables: Tables,
  decisions: RestartDecisions,
  state: RestartStatePlan,
  cut: RestartCutoff,
): PausableWork<InheritedWork> {
  const { history, cause, edit } = decisions;
  const { row, work } = history;
  const payloads = payloadsFor(tables, decisions, cut);
  const matching = yield* createRestartCommandMatcher(decisions, payloads, cut.before, state.read?.index);
  const { isOrdered } = matching;
  const fates = new Map(decisions.fates);
  const calls: InheritedCall[] = [];
  const keptLater = new Set<Step>();
  for (const step of work.slice(cut.before)) {
    yield step.callee === undefined ? 1 : 3 * ROW_READ_COST;
    const decision = repeatsContinuedCall(tables, decisions, step)
      ? "repeat"
      : reissuedDecision(decisions, step, matching);
    if (decision === undefined) continue;
    fates.set(step, decision);
    const { command } = step;
    if (decision === "keep") keptLater.add(step);
    if (!("parameter" in command)) continue;
    const call = yield* inheritedCall(tables, decisions, step, decision, cut);
    if (call === undefined) continue;
    calls.push({ ...(yield* fingerprintsOf(tables, command, row)), takesAnyInput: isOrdered(step), ...call });
  }
  askAboutUnreached(decisions);
  doubtComputedInputs(decisions, keptLater, isOrdered);
  doubtKeptWork(decisions, keptLater, cut.before);
  const fateOf = (step: Step): RestartStepFate => {
    const answer = decisions.messages.waits.get(step);
    if (answer !== undefined) return answer === "keep" ? "keep" : "repeat";
    if (step.index >= cut.before)
      return keepOrRerunStepName(step) === undefined ? "repeat" : (fates.get(step) ?? "repeat");
    return fates.get(step) ?? (step.doneAt < Infinity ? "keep" : "retry");
  };
  yield* addPlanRows(decisions, fateOf, (step) => undoneStepBefore(decisions, step) !== undefined);
  const mixedUp = edit?.whyMixedUp(work, (step) => fates.get(step) !== "repeat");
  if (mixedUp !== undefined) throw new UnsafeRestart(mixedUp);
  // A step may have started although its command had not reached the journal when the handler was stopped.
  const isSeamless = cause.kind === "stopped" && cut.before === work.length;
  const keys = yield* inheritStepKeys(history, { ...cut, isSeamless }, (step) => fates.get(step));
  const written = yield* planStateInheritance(decisions, state, cut.before);
  doubtState(decisions, state, written.state);
  const kept = [
    ...(yield* payloads.callInputs(history)),
    ...(yield* collectInheritedCommands(decisions, cut, keptLater, matching)),
    ...written.kept,
  ];
  cut.budget.entries +=
    Math.max(keys.steps.length, kept.length) + calls.length + (written.state?.writes?.length ?? 0);
  const values = [...kept, ...calls.map(({ result }) => result ?? {}), ...(written.state?.earlier ?? [])];
  for (const { value = "" } of values) cut.budget.bytes += value.length;
  if (cut.budget.entries > INHERITED_MAX || cut.budget.bytes > INHERITED_MIB_MAX * 2 ** 20)
    throw new UnsafeRestart(
      `more than ${INHERITED_MAX} steps and calls, or ${INHERITED_MIB_MAX} MiB of results, follow the first command that runs again`,
    );
  const inherited = {
    keys,
    calls: [...calls, ...(row.inherited?.calls ?? [])],
    seedId: row.seedId,
    ...(cut.newId !== "" && { takesSignals: true as const }),
    ...(kept.length > 0 && { kept }),
    ...(written.state && { state: written.state }),
  };
  return { inherited, keptLater, lastMatched: lastMatchedIndex(decisions, cut, keptLater, fates) };
}

function payloadsFor(
  tables: Tables,
  { history, deployment }: Pick<RestartPlanContext, "history" | "deployment">,
  { budget }: RestartCutoff,
): SuppliedPayloads {
  const id = deployment ?? tables.service(history.row.target.service)?.deployment ?? "";
  return new SuppliedPayloads(tables.deployments.get(id)?.manifest, budget);
}

/** A call without a result is also kept if its callee is in flight or has succeeded since. Asks if it followed an undone step. */
function repeatsContinuedCall(tables: Tables, decisions: RestartPlanContext, step: Step): boolean {
  const undone = undoneStepBefore(decisions, step);
  if (undone === undefined || step.callee === undefined || decisions.fates.get(step) !== "retry")
    return false;
  const row = tables.invocations.get(step.callee);
  if (row === undefined || callFailureOf(newestSuccessor(tables, row)) !== undefined) return false;
  if (keepsAfterUndo(decisions, step, undone)) return false;
  rejectRepeatedKey(tables, step);
  return true;
}

/** An earlier restart may have inherited calls that it did not reach. Only their hashes remain, so they have no names. */
function askAboutUnreached({ history: { row }, choices, isRedeployed }: RestartPlanContext): void {
  const isAtRisk = ({ takesAnyInput, isKept, inherited }: InheritedCall): boolean =>
    !takesAnyInput && (isKept === true || inheritsResults(inherited));
  if (!isRedeployed || row.inherited?.calls.some(isAtRisk) !== true) return;
  const reason =
    "only their input identifies some calls of an earlier run, and it may change with the deployment";
  const subject = { invocationId: row.id, commandIndex: 0, name: "earlier calls" };
  choices.ask(subject, "changed-input", reason, ["keep"]);
}

/** Returns the decision for a command after the cut, where the restart must recognize it in order to keep its result or its key. */
function reissuedDecision(
  decisions: RestartPlanContext,
  step: Step,
  { confirm, isFixed }: RestartCommandMatcher,
): RestartStepFate | undefined {
  const { fates, horizon, canKeep, edit, history } = decisions;
  const { command, role } = step;
  if (role === "clock") return isStepDone(step) && isFixed(step) ? "keep" : undefined;
  const decision = fates.get(step);
  if (decision === undefined || (keepOrRerunStepName(step) === undefined && role === undefined))
    return undefined;
  // Without kept commands, the old key is the only protection for a step that is still in effect.
  if (decision === "repeat")
    return !canKeep && step.outcome === "done" && !step.isUndoUnknown ? "retry" : decision;
  // A race is decided again, so the failure of its loser must not stand.
  if (step.lostAt !== undefined && role !== "at-most-once")
    return isObsoleteFailure(step) ? "repeat" : "retry";
  if (role === "repeatable" && (isStepDone(step) || decision === "retry"))
    return isFixed(step) ? decision : "retry";
  const isCall = "parameter" in command;
  const isInEffect = isStepDone(step) || step.outcome === "unknown";
  const renamed = isInEffect ? edit?.oldValueInNameOf(step) : undefined;
  if (renamed !== undefined)
    return cannotKeep(decisions, step, `its name or key contains ${renamed}, which the edit changes`);
  const names = isCall ? [command.key, command.idempotencyKey] : [command.name];
  if (role !== "ticket" && (isCall || isInEffect)) {
    // A kept call starts no callee, so its idempotency key can change. Its key cannot, because later calls would miss its state.
    const isKeptCall = isCall && decision === "keep";
    if ((isKeptCall ? [command.key] : names).some((name) => name?.includes(history.row.id) === true)) {
      const reason = `${stepLabel(step)} may have taken effect, and its name or key contains the invocation's ID, which changes`;
      const answers = isKeptCall ? (["keep", "rerun"] as const) : (["rerun"] as const);
      if (askOperator(decisions, step, "cannot-keep", reason, answers) === "rerun") return "repeat";
    }
    if (!confirm(step)) return "repeat";
  }
  const hasOldValue =
    decision === "keep" && role === undefined && isStepDone(step) && edit?.isPassedOnBy(step) === true;
  if (hasOldValue && !keepsOldValue(decisions, step)) return "repeat";
  // Without a failed step, the journal does not show where the error handling began.
  const mayHandleError =
    decisions.cause.kind === "threw" && !decisions.choices.takesAll && mayOverrideEffect(step);
  const isConfirmed = undoneStepBefore(decisions, step) !== undefined;
  if (decision === "keep" && mayHandleError && !isConfirmed && isStepDone(step) && step.issuedAt > horizon) {
    const reason = `${stepLabel(step)} may have followed the handler's own error`;
    if (askOperator(decisions, step, "after-failure", reason) === "rerun") return "repeat";
  }
  if (decision === "retry" || isCall || canKeep) return decision;
  if (step.failure?.isTicketUsed !== true)
    cannotKeep(decisions, step, "the handler's SDK cannot keep its result");
  return "retry";
}

function* fingerprintsOf(
  tables: Tables,
  command: CallCommand | OneWayCallCommand,
  caller: JournalAnalysis["row"],
): PausableWork<Pick<InheritedCall, "target" | "input" | "neutral" | "fields">> {
  yield command.parameter.length / BYTES_PER_WORK_UNIT;
  const fields = tables.hasBehavior("structInputs")
    ? structCallFingerprint(currentStructSchema(tables, command), command, caller)
    : undefined;
  const neutral = stableCallFingerprint(command, caller);
  return {
    ...restartCallIdentity(command),
    ...(neutral && { neutral }),
    ...(fields !== undefined && { fields }),
  };
}

function cannotKeep(context: RestartQuestionArgs, step: Step, why: string): "repeat" {
  askOperator(context, step, "cannot-keep", `${stepLabel(step)} may have taken effect, and ${why}`, [
    "rerun",
  ]);
  return "repeat";
}

function keepsOldValue(context: RestartQuestionArgs, step: Step): boolean {
  const reason = `${stepLabel(step)} contains a value that the edit changes`;
  return askOperator(context, step, "old-value", reason) === "keep";
}

/** A step with an unknown outcome counts too, because it gets its old key only under its old name. */
function lastMatchedIndex(
  { history, cause }: RestartPlanContext,
  { before }: RestartCutoff,
  keptLater: ReadonlySet<Step>,
  fates: ReadonlyMap<Step, RestartStepFate>,
): number {
  const needsOldKey = (step: Step): boolean =>
    fates.get(step) === "retry" &&
    step.role !== undefined &&
    step.index < cause.end &&
    mayOverrideEffect(step);
  return history.work.slice(before).findLast((step) => keptLater.has(step) || needsOldKey(step))?.index ?? 0;
}

/** If a call has reached a restart of its first callee, only the command has the key. */
function throwIfKeyRefersToFailure(
  step: Step,
  called: JournalAnalysis["row"],
  callee: JournalAnalysis["row"],
): void {
  if (callee.attempt === 0 || !(hasIdempotencyKey(step) || isDeduplicatedByKey(called))) return;
  const reason = `${stepLabel(step)} would receive the old failure of ${callee.id}, to which its key refers`;
  throw new UnsafeRestart(`${reason}. Restart that invocation first`, callee.id);
}

/** Returns undefined if the call's own key identifies its callee. */
function* inheritedCall(
  tables: Tables,
  decisions: RestartPlanContext,
  step: Step,
  decision: RestartStepFate,
  cut: RestartCutoff,
): PausableWork<Omit<InheritedCall, "target" | "input" | "takesAnyInput"> | undefined> {
  const { history, choices, edit, depth } = decisions;
  const { callee: id } = step;
  if (id === undefined) return undefined;
  if (decision === "keep")
    return { callee: id, isKept: true, inherited: NOTHING_INHERITED, ...inheritCallResult(history, step) };
  const row = tables.invocations.get(id);
  const callee = row && newestSuccessor(tables, row);
  const isRetried = decision === "retry" && callee !== undefined;
  if (isRetried && callFailureOf(callee) === undefined) {
    const isKept = edit?.isPassedOnBy(step) !== true || keepsOldValue(decisions, step);
    return { ...(isKept && { callee: callee.id, isKept }), inherited: NOTHING_INHERITED };
  }
  const renamed = edit?.oldValueInNameOf(step);
  if (isRetried && renamed === undefined) throwIfKeyRefersToFailure(step, row ?? callee, callee);
  if (row === undefined ? hasIdempotencyKey(step) : isDeduplicatedByKey(row)) return undefined;
  // This entry only keeps the call from matching the entry of a later call.
  if (decision === "repeat" || (callee?.attempt === 0 && callee.inherited === undefined))
    return { inherited: NOTHING_INHERITED };
  if (callee === undefined || callee.journalLength === 0) {
    cannotKeep(decisions, step, "its journal is no longer retained");
    return { inherited: inheritWithoutJournal(id, callee) };
  }
  throwIfRestartRemoved(tables, callee);
  if (depth >= CALL_DEPTH_MAX)
    throw new UnsafeRestart(`its calls are nested more than ${CALL_DEPTH_MAX} levels deep`);
  const options = { choices, edit, depth: depth + 1, undoneInCaller: undoneStepBefore(decisions, step) };
  const steps = yield* decideRestartSteps(tables, yield* analyzeJournal(tables, callee), options);
  const inner = yield* withRestartMessages(tables, steps);
  // A new callee has new awakeable IDs, and an empty queue of signals.
  const hasAwakeable = inner.history.work.some(
    (each) =>
      inner.fates.get(each) !== "repeat" && each.command.positions?.some(([key]) => key === "awakeable"),
  );
  if (hasAwakeable || inner.messages.keepsSignals)
    cannotKeep(
      decisions,
      step,
      "it would lose its signals and awakeable IDs, unless you restart its callee first",
    );
  const state = yield* planRestartState(tables, inner, true);
  const planned = yield* planRestartInheritance(tables, inner, state, calleeCut(cut));
  choices.keptWork.push(keptWorkOf(tables, inner.history, undefined, planned.lastMatched));
  const change = yield* planRandomValueChange(tables, inner, 1);
  const inherited = {
    ...planned.inherited,
    ...inheritNewSeeds(callee, change),
    ...inheritEventPosition(tables, inner),
  };
  const warning = doubtRandomValues(inner, change);
  if (warning !== undefined) choices.table.addWarning(truncateForList(warning));
  if (renamed !== undefined && (inheritsResults(inherited) || inherited.keys.steps.length > 0))
    cannotKeep(decisions, step, `its key contains ${renamed}, which the edit changes`);
  // If the work is already obsolete, the operator has chosen to run it anyway.
  const canBeStopped = (seenReplacementOf(callee) ?? cancelOnFilterOf(callee)) !== undefined;
  return {
    inherited:
      canBeStopped && !isObsolete(tables, callee.id) ? { ...inherited, repeats: callee.id } : inherited,
  };
}

/** Every step keeps its key and its random values, because any of them may have taken effect. */
function inheritWithoutJournal(id: string, callee: JournalAnalysis["row"] | undefined): RestartInheritance {
  const keys = callee?.inherited?.keys ?? NOTHING_INHERITED.keys;
  return {
    keys: { ...keys, bases: [...keys.bases, [callee?.id ?? id, ALL_STEPS_ID]] },
    calls: [],
    seedId: callee?.seedId ?? id,
    ...(callee && inheritNewSeeds(callee)),
  };
}

function calleeCut({ budget }: RestartCutoff): RestartCutoff {
  return { before: 1, newId: "", budget };
}

/**
 * Computes the inheritance for a restart from a command that an operator chose. Everything after that command runs again.
 * Only steps whose outcome is unknown keep their keys, including steps in callees. Returns undefined if there is nothing to
 * inherit.
 */
export function* inheritUnknownSteps(
  tables: Tables,
  history: JournalAnalysis,
  cut: RestartCutoff,
  options: RestartPlanOptions,
): PausableWork<RestartInheritance | undefined> {
  const { edit, depth } = options;
  yield* askAboutUndoneWorkflows(tables, { ...options, history }, cut.before);
  const isUnknown = (step: Step): boolean =>
    stepHasSideEffect(step) && !isStepDone(step) && (step.outcome ?? "unknown") === "unknown";
  const unknown = new Set(
    (yield* filterCooperatively(history.work.slice(cut.before), 1, isUnknown)).slice(0, INHERITED_MAX),
  );
  const mixedUp = edit?.whyMixedUp(history.work, (step) => step.index < cut.before || unknown.has(step));
  if (mixedUp !== undefined) throw new UnsafeRestart(mixedUp);
  const namesakes = Map.groupBy(unknown.size === 0 ? [] : history.work, stepLabel);
  const calls: InheritedCall[] = [];
  const payloads = payloadsFor(tables, { ...options, history }, cut);
  for (const step of unknown) {
    yield 3 * ROW_READ_COST;
    const { command } = step;
    if (step.role === "at-most-once") askToRerunAtMostOnceStep({ ...options, history }, step, ["rerun"]);
    const row = tables.invocations.get(step.callee ?? "");
    const callee =
      row === undefined || isDeduplicatedByKey(row) || depth >= CALL_DEPTH_MAX
        ? undefined
        : newestSuccessor(tables, row);
    const called =
      callee === undefined || callee.result?.kind === "value"
        ? undefined
        : yield* analyzeJournal(tables, callee);
    const inner = { ...options, depth: depth + 1 };
    const inherited = called && (yield* inheritUnknownSteps(tables, called, calleeCut(cut), inner));
    const isInFlight = called !== undefined && called.row.status !== "completed";
    if (step.role === undefined && inherited === undefined && !isInFlight) continue;
    const takesAnyInput = namesakes.get(stepLabel(step))?.length === 1;
    if (
      edit !== undefined &&
      (edit.oldValueInNameOf(step) !== undefined || (step.role === undefined && !takesAnyInput))
    )
      cannotKeep({ ...options, history }, step, "it cannot be recognized after the edit");
    else if ("parameter" in command) {
      if ((!takesAnyInput || isInFlight) && hasEncryptedPayload(step))
        payloads.supplyOrDoubt(step, { ...options, history });
      calls.push({
        ...(yield* fingerprintsOf(tables, command, history.row)),
        takesAnyInput,
        ...(isInFlight && { callee: called.row.id }),
        inherited: inherited ?? NOTHING_INHERITED,
      });
    }
  }
  const keys = yield* inheritStepKeys(history, cut, (step) =>
    unknown.has(step) ? "retry" : step.outcome === "undone" ? "repeat" : undefined,
  );
  if (keys.bases.length + keys.steps.length + calls.length === 0) return undefined;
  const kept = yield* payloads.callInputs(history);
  for (const { value = "" } of kept) cut.budget.bytes += value.length;
  return { keys, calls, ...(kept.length > 0 && { kept }) };
}
