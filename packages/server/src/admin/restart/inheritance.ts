/**
 * Determines what a restart inherits for the commands that it issues again: keys, results and callees. A step is matched by
 * its name and order. A call is matched by its handler, and then by its input or its order.
 */
import {
  fingerprintOf,
  neutralFingerprintOf,
  ROW_COST,
  type Inheritance,
  type InheritedCall,
  type Tables,
  type Work,
} from "@holdfast/engine";
import { ALL_STEPS, type CallCommand, type OneWayCallCommand } from "@holdfast/protocol";

import {
  askAbout,
  askAboutAtMostOnce,
  decide,
  DEPTH_MAX,
  inheritsWork,
  type Asking,
  type Decisions,
  type Fate,
  type PlanOptions,
} from "./fates.ts";
import {
  failureOf,
  isNamed,
  newestOf,
  readHistory,
  refuseRemovedRestart,
  UnsafeRestart,
  type History,
} from "./history.ts";
import { keptCallResultOf, keptCommandsOf, keysOf, type Cut } from "./kept-work.ts";
import { filter } from "./pausing.ts";
import { recognitionOf, type Recognition } from "./recognition.ts";
import { staleSignals } from "./restart-point.ts";
import { planState, stateInheritanceOf, type StatePlan } from "./state-plan.ts";
import { choiceNameOf, hasEffect, isAction, isDone, isVoidFailure, nameOf, type Step } from "./step.ts";

/** The limits of an inheritance, including that of its callees. It is stored in one row, and sent with each attempt. */
const INHERITED_MAX = 10_000;
const INHERITED_MIB_MAX = 8;

export const NOTHING: Inheritance = { keys: { bases: [], steps: [] }, calls: [] };

/** `keptLater` has the commands after the cut that keep their results. */
export type Inherited = { readonly inherited: Inheritance; readonly keptLater: ReadonlySet<Step> };

/** Computes the inheritance for a restart from the failed step. Throws UnsafeRestart. */
export function* inheritanceOf(
  tables: Tables,
  decisions: Decisions,
  state: StatePlan,
  cut: Cut,
): Work<Inherited> {
  const { history, cause, edit } = decisions;
  const { row, work } = history;
  const recognition = yield* recognitionOf(decisions, cut.before, state.read?.index);
  const { isOrdered } = recognition;
  const fates = new Map(decisions.fates);
  const calls: InheritedCall[] = [];
  const keptLater = new Set<Step>();
  for (const step of work.slice(cut.before)) {
    yield step.callee === undefined ? 1 : 3 * ROW_COST;
    const fate = reissuedFate(decisions, step, recognition);
    if (fate === undefined) continue;
    fates.set(step, fate);
    const { command } = step;
    if (fate === "keep") keptLater.add(step);
    if (!("parameter" in command)) continue;
    const call = yield* inheritedCall(tables, decisions, step, fate, cut);
    if (call !== undefined)
      calls.push({ ...fingerprintsOf(command, row), takesAnyInput: isOrdered(step), ...call });
  }
  askAboutUnreached(decisions);
  const mixedUp = edit?.whyMixedUp(work, (step) => fates.get(step) !== "repeat");
  if (mixedUp !== undefined) throw new UnsafeRestart(mixedUp);
  // A step may have started although its command had not reached the journal when the handler was stopped.
  const isSeamless = cause.kind === "stopped" && cut.before === work.length;
  const keys = yield* keysOf(history, { ...cut, isSeamless }, (step) => fates.get(step));
  const written = yield* stateInheritanceOf(decisions, state, cut.before);
  const kept = [...(yield* keptCommandsOf(decisions, cut.before, keptLater, recognition)), ...written.kept];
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
  return { inherited, keptLater };
}

/** An earlier restart may have inherited calls that it did not reach. Only their hashes remain, so they have no names. */
function askAboutUnreached({ history: { row }, choices, isRedeployed }: Decisions): void {
  const isAtRisk = ({ takesAnyInput, isKept, inherited }: InheritedCall): boolean =>
    !takesAnyInput && (isKept === true || inheritsWork(inherited));
  if (!isRedeployed || row.inherited?.calls.some(isAtRisk) !== true) return;
  const reason =
    "only their input identifies some calls of an earlier run, and it may change with the deployment";
  choices.ask({ invocationId: row.id, commandIndex: 0, name: "earlier calls" }, "changed-input", reason, [
    "keep",
  ]);
}

/** Returns the fate of a command after the cut, where the restart must recognize it in order to keep its result or its key. */
function reissuedFate(decisions: Decisions, step: Step, { confirm, isFixed }: Recognition): Fate | undefined {
  const { fates, horizon, canKeep, edit, history } = decisions;
  const { command, role } = step;
  if (role === "clock") return isDone(step) && isFixed(step) ? "keep" : undefined;
  const fate = fates.get(step);
  if (fate === undefined || (choiceNameOf(step) === undefined && role === undefined)) return undefined;
  // Without kept commands, the old key is the only protection for a step that is still in effect.
  if (fate === "repeat") return !canKeep && step.outcome === "done" && !step.isUndoUnknown ? "retry" : fate;
  // A race is decided again, so the failure of its loser must not stand.
  if (step.lostAt !== undefined && role !== "at-most-once") return isVoidFailure(step) ? "repeat" : "retry";
  if (role === "repeatable" && (isDone(step) || fate === "retry")) return isFixed(step) ? fate : "retry";
  const isCall = "parameter" in command;
  const isInEffect = isDone(step) || step.outcome === "unknown";
  const renamed = isInEffect ? edit?.oldValueInNameOf(step) : undefined;
  if (renamed !== undefined)
    return cannotKeep(decisions, step, `its name or key contains ${renamed}, which the edit changes`);
  const names = isCall ? [command.key, command.idempotencyKey] : [command.name];
  if (role !== "ticket" && (isCall || isInEffect)) {
    // A kept call starts no callee, so its idempotency key can change. Its key cannot, because later calls would miss its state.
    const isKeptCall = isCall && fate === "keep";
    if ((isKeptCall ? [command.key] : names).some((name) => name?.includes(history.row.id) === true)) {
      const reason = `${nameOf(step)} may have taken effect, and its name or key contains the invocation's ID, which changes`;
      if (
        askAbout(decisions, step, "cannot-keep", reason, isKeptCall ? ["keep", "rerun"] : ["rerun"]) ===
        "rerun"
      )
        return "repeat";
    }
    if (!confirm(step)) return "repeat";
  }
  const hasOldValue =
    fate === "keep" && role === undefined && isDone(step) && edit?.isPassedOnBy(step) === true;
  if (hasOldValue && !keepsOldValue(decisions, step)) return "repeat";
  // Without a failed step, the journal does not show where the error handling began.
  const mayHandleError = decisions.cause.kind === "threw" && !decisions.choices.takesAll && isAction(step);
  if (fate === "keep" && mayHandleError && isDone(step) && step.issuedAt > horizon) {
    const reason = `${nameOf(step)} may have followed the handler's own error`;
    if (askAbout(decisions, step, "after-failure", reason) === "rerun") return "repeat";
  }
  if (fate === "retry" || isCall || canKeep) return fate;
  if (step.failure?.isTicketUsed !== true)
    cannotKeep(decisions, step, "the handler's SDK cannot keep its result");
  return "retry";
}

function fingerprintsOf(
  command: CallCommand | OneWayCallCommand,
  caller: History["row"],
): Pick<InheritedCall, "target" | "input" | "neutral"> {
  const neutral = neutralFingerprintOf(command, caller);
  return { ...fingerprintOf(command), ...(neutral && { neutral }) };
}

function cannotKeep(asking: Asking, step: Step, why: string): "repeat" {
  askAbout(asking, step, "cannot-keep", `${nameOf(step)} may have taken effect, and ${why}`, ["rerun"]);
  return "repeat";
}

function keepsOldValue(asking: Asking, step: Step): boolean {
  return (
    askAbout(asking, step, "old-value", `${nameOf(step)} contains a value that the edit changes`) === "keep"
  );
}

/** Returns undefined if the call's own key identifies its callee. */
function* inheritedCall(
  tables: Tables,
  decisions: Decisions,
  step: Step,
  fate: Fate,
  cut: Cut,
): Work<Omit<InheritedCall, "target" | "input" | "takesAnyInput"> | undefined> {
  const { history, choices, edit, depth } = decisions;
  const { command, callee: id } = step;
  if (id === undefined) return undefined;
  if (fate === "keep")
    return { callee: id, isKept: true, inherited: NOTHING, ...keptCallResultOf(history, step) };
  const row = tables.invocations.get(id);
  const callee = row && newestOf(tables, row);
  if (fate === "retry" && callee !== undefined && failureOf(callee) === undefined) {
    const isKept = edit?.isPassedOnBy(step) !== true || keepsOldValue(decisions, step);
    return { ...(isKept && { callee: callee.id, isKept }), inherited: NOTHING };
  }
  if (
    fate === "retry" &&
    callee !== undefined &&
    isNamed(callee) &&
    callee.attempt > 0 &&
    edit?.oldValueInNameOf(step) === undefined
  )
    throw new UnsafeRestart(
      `${nameOf(step)} would receive the old failure of ${callee.id}, to which its key refers. Restart that invocation first`,
    );
  if (row === undefined ? "idempotencyKey" in command && command.idempotencyKey !== undefined : isNamed(row))
    return undefined;
  // This entry only keeps the call from matching the entry of a later call.
  if (fate === "repeat" || (callee?.attempt === 0 && callee.inherited === undefined))
    return { inherited: NOTHING };
  if (callee === undefined || callee.journalLength === 0) {
    cannotKeep(decisions, step, "its journal is no longer retained");
    const keys = callee?.inherited?.keys ?? NOTHING.keys;
    return {
      inherited: {
        keys: { ...keys, bases: [...keys.bases, [callee?.id ?? id, ALL_STEPS]] },
        calls: [],
        seedId: callee?.seedId ?? id,
      },
    };
  }
  refuseRemovedRestart(tables, callee);
  if (depth >= DEPTH_MAX) throw new UnsafeRestart(`its calls are nested more than ${DEPTH_MAX} levels deep`);
  const options = { choices, edit, depth: depth + 1 };
  const inner = yield* decide(tables, yield* readHistory(tables, callee), options);
  // A new callee has new awakeable IDs, and an empty queue of signals.
  const hasAwakeable = inner.history.work.some(
    (each) =>
      inner.fates.get(each) !== "repeat" && each.command.positions?.some(([key]) => key === "awakeable"),
  );
  if (hasAwakeable || inner.history.signals.length > staleSignals(inner).length)
    cannotKeep(
      decisions,
      step,
      "it would lose its signals and awakeable IDs, unless you restart its callee first",
    );
  const state = yield* planState(tables, inner, true);
  const { inherited } = yield* inheritanceOf(tables, inner, state, calleeCut(cut));
  const renamed = edit?.oldValueInNameOf(step);
  if (renamed !== undefined && (inheritsWork(inherited) || inherited.keys.steps.length > 0))
    cannotKeep(decisions, step, `its key contains ${renamed}, which the edit changes`);
  return { inherited };
}

function calleeCut({ budget }: Cut): Cut {
  return { before: 1, newId: "", budget };
}

/**
 * Computes the inheritance for a restart from a command that an operator chose. Everything after that command runs again.
 * Only steps whose outcome is unknown keep their keys, including steps in callees. Returns undefined if there is nothing to
 * inherit.
 */
export function* unknownOutcomesOf(
  tables: Tables,
  history: History,
  cut: Cut,
  options: PlanOptions,
): Work<Inheritance | undefined> {
  const { edit, depth } = options;
  const isUnknown = (step: Step): boolean =>
    hasEffect(step) && !isDone(step) && (step.outcome ?? "unknown") === "unknown";
  const unknown = new Set(
    (yield* filter(history.work.slice(cut.before), 1, isUnknown)).slice(0, INHERITED_MAX),
  );
  const mixedUp = edit?.whyMixedUp(history.work, (step) => step.index < cut.before || unknown.has(step));
  if (mixedUp !== undefined) throw new UnsafeRestart(mixedUp);
  const namesakes = Map.groupBy(unknown.size === 0 ? [] : history.work, nameOf);
  const calls: InheritedCall[] = [];
  for (const step of unknown) {
    yield 3 * ROW_COST;
    const { command } = step;
    if (step.role === "at-most-once") askAboutAtMostOnce({ ...options, history }, step, ["rerun"]);
    const row = tables.invocations.get(step.callee ?? "");
    const callee =
      row === undefined || isNamed(row) || depth >= DEPTH_MAX ? undefined : newestOf(tables, row);
    const called =
      callee === undefined || callee.result?.kind === "value"
        ? undefined
        : yield* readHistory(tables, callee);
    const inner = { ...options, depth: depth + 1 };
    const inherited = called && (yield* unknownOutcomesOf(tables, called, calleeCut(cut), inner));
    const isInFlight = called !== undefined && called.row.status !== "completed";
    if (step.role === undefined && inherited === undefined && !isInFlight) continue;
    const takesAnyInput = namesakes.get(nameOf(step))?.length === 1;
    if (
      edit !== undefined &&
      (edit.oldValueInNameOf(step) !== undefined || (step.role === undefined && !takesAnyInput))
    )
      cannotKeep({ ...options, history }, step, "it cannot be recognized after the edit");
    else if ("parameter" in command)
      calls.push({
        ...fingerprintsOf(command, history.row),
        takesAnyInput,
        ...(isInFlight && { callee: called.row.id }),
        inherited: inherited ?? NOTHING,
      });
  }
  const keys = yield* keysOf(history, cut, (step) =>
    unknown.has(step) ? "retry" : step.outcome === "undone" ? "repeat" : undefined,
  );
  return keys.bases.length + keys.steps.length + calls.length === 0 ? undefined : { keys, calls };
}
