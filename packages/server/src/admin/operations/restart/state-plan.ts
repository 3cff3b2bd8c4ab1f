/** Plans how a restart uses its object's state, so that it neither loses an update nor applies one twice. */
import {
  ROW_READ_COST,
  failureHandlerIdOf,
  type InheritedStateRead,
  type RestartStateBasis,
  type InheritedWrite,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import { encodeBase64, commandIdentity, MessageType, type InheritedCommand } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { UnsafeRestart, type JournalAnalysis } from "../journal/command-history.ts";
import { isStateRead, isStateWrite, type Step } from "../journal/journal-step.ts";
import {
  readDiffersFromFinalState,
  stateKeyOf,
  journaledState,
  type RestartStateUsage,
} from "./journaled-state-accesses.ts";
import type { RestartAnswers, RestartQuestionCommand } from "./operator-choices.ts";
import { handlerSubject } from "./plan-rows.ts";
import { inheritsResults, mayDependOnState, type RestartPlanContext } from "./step-decisions.ts";

/** The state machine filters the earlier values at each write, so their number must be small. */
const EARLIER_MAX = 1_000;

export type RestartStatePlan = RestartStateUsage & {
  /** The index of the last kept work. The reads before it must be validated. */
  readonly lastKept: number;
  /** The entries whose old values the operator has chosen to keep. */
  readonly stale: ReadonlySet<string>;
  /** True if the handler continues with the current state. */
  readonly rereads: boolean;
  readonly mayChange: (name: string) => boolean;
  /** The first read and the first write that the handler must issue again. */
  readonly read: Step | undefined;
  readonly write: Step | undefined;
};

function subjectOf(
  history: JournalAnalysis,
  { uses }: RestartStateUsage,
  name: string,
): RestartQuestionCommand {
  const commandIndex = uses.get(name)?.[0]?.index ?? 0;
  return handlerSubject(history, commandIndex, name === "" ? "state keys" : truncateForList(`state ${name}`));
}

function entryName(name: string): string {
  return name === "" ? "the set of state keys" : `state \`${name}\``;
}

function changedReason(name: string): string {
  return `${entryName(name)} has changed, and the kept work may depend on its old value`;
}

/** `mayWait` is true if another invocation may get the lock first. */
export function* planRestartState(
  tables: Tables,
  decisions: RestartPlanContext,
  mayWait: boolean,
): PausableWork<RestartStatePlan> {
  const { history, cause, choices, canKeep } = decisions;
  const recorded = withUnknownEntries(yield* journaledState(tables, history), cause.end);
  const { uses, expected, changed } = recorded;
  choices.table.readsState ||= expected.size > 0;
  const isRereadAllowed = choices.given.rereadState === true;
  const stale = isRereadAllowed
    ? new Set<string>()
    : staleEntries(history, recorded, choices, ["reread-state", "keep"]);
  const mayChange = (name: string): boolean => (mayWait || changed.has(name)) && !stale.has(name);
  const rereads = isRereadAllowed && [...expected.keys()].some(mayChange);
  const lastKept = expected.size === 0 ? 0 : yield* lastKeptWork(tables, decisions, recorded);
  const read = history.work.find(
    (step) => isStateRead(step) && (rereads || (step.index > lastKept && mayChange(stateKeyOf(step)))),
  );
  let write: Step | undefined;
  for (const [name, each] of uses) {
    yield 1;
    // Error handling may have reversed the handler's own write.
    const last = each.findLast(isStateWrite);
    const reversed = each.findLast((step) => !isStateRead(step) && step.index < cause.end);
    if (last === undefined || reversed === undefined) continue;
    if (last.index < cause.end && !mayBeReversed(history, recorded, name)) continue;
    if (!isStateWrite(reversed))
      throw new UnsafeRestart(`the handler cleared the list \`${name}\` after its failure`);
    const matters = canKeep || expected.has(name) || last.command.type !== MessageType.SetState;
    if (matters && reversed.index < (write?.index ?? Infinity)) write = reversed;
  }
  return { ...recorded, lastKept, stale, rereads, mayChange, read, write };
}

/**
 * If the handler has overwritten a skipped write after its failure, no recorded value is a safe basis for repeating that write.
 * Such an entry always counts as changed.
 */
function withUnknownEntries(recorded: RestartStateUsage, end: number): RestartStateUsage {
  const { uses, expected, changed } = recorded;
  const unknown = [...expected.keys()].filter((name) => {
    const writes = uses.get(name)?.filter(isStateWrite) ?? [];
    return writes.some(({ command }) => command.isKept === true) && isOverwritten(writes, end);
  });
  const unmatched = unknown.map((name) => [name, { kind: "value", name, digest: "unknown" }] as const);
  return {
    ...recorded,
    expected: new Map<string, InheritedStateRead>([...expected, ...unmatched]),
    changed: new Set([...changed, ...unknown]),
  };
}

/** Returns true if the handler wrote the entry after its failure, which the command with the index `end` followed. */
function isOverwritten(uses: readonly Step[], end: number): boolean {
  return uses.some((step) => step.index >= end && isStateWrite(step));
}

/** Returns true if the invocation's failure handler may have overwritten an entry that the invocation only wrote. */
function mayBeReversed({ row }: JournalAnalysis, { overwritten }: RestartStateUsage, name: string): boolean {
  return failureHandlerIdOf(row) !== undefined && overwritten.has(name);
}

function staleEntries(
  history: JournalAnalysis,
  recorded: RestartStateUsage,
  choices: RestartAnswers,
  answers: ReadonlyArray<"keep" | "reread-state">,
): ReadonlySet<string> {
  const stale = [...recorded.expected.keys()].filter(
    (name) => choices.named(subjectOf(history, recorded, name)) === "keep",
  );
  // The answered questions stay in the table.
  for (const name of stale.filter((each) => recorded.changed.has(each)))
    choices.ask(subjectOf(history, recorded, name), "state-changed", changedReason(name), answers);
  return new Set(stale);
}

function* lastKeptWork(
  tables: Tables,
  { history, cause, fates, depth }: RestartPlanContext,
  { uses }: RestartStateUsage,
): PausableWork<number> {
  // An interrupted handler may have started a step that is not in its journal.
  if (cause.kind === "stopped" || inheritsResults(history.row.inherited)) return Infinity;
  for (const step of history.work.toReversed()) {
    yield 1;
    if (fates.get(step) === "repeat") continue;
    const isErrorHandling = step.index >= cause.end && !fates.has(step);
    const isUpdate = (): boolean =>
      isStateWrite(step) &&
      uses.get(stateKeyOf(step))?.some((each) => isStateRead(each) && each.index < step.index) === true;
    if (isErrorHandling ? isUpdate() : yield* mayDependOnState(tables, step, depth)) return step.index;
  }
  return 0;
}

/** Returns the state that is validated for a restart from a command that an operator chose. */
export function* restartStateToValidate(
  tables: Tables,
  history: JournalAnalysis,
  before: number,
  choices: RestartAnswers,
): PausableWork<RestartStateBasis | undefined> {
  const recorded = yield* journaledState(tables, history);
  const stale = staleEntries(history, recorded, choices, ["keep"]);
  const names = [...recorded.uses]
    .filter(([name, each]) => !stale.has(name) && (each.find(isStateRead)?.index ?? Infinity) < before)
    .map(([name]) => name);
  return validated(history, recorded, names, choices, ["keep"]);
}

/** Asks about the entries that have changed already, unless `answers` is empty. */
function validated(
  history: JournalAnalysis,
  recorded: RestartStateUsage,
  names: readonly string[],
  choices: RestartAnswers,
  answers: ReadonlyArray<"keep" | "reread-state">,
): RestartStateBasis | undefined {
  // A shared handler holds no lock and writes nothing, so its reads can be outdated at any time.
  if (names.length === 0 || history.row.target.kind === "shared") return undefined;
  for (const name of names.filter((each) => recorded.changed.has(each))) {
    const reason = changedReason(name);
    const [subject, kind] = [subjectOf(history, recorded, name), "state-changed"] as const;
    if (answers.length > 0) choices.ask(subject, kind, reason, answers);
    else choices.addToTable(subject, { kind, reason, answers: ["reread-state", "keep"], isOpen: false });
  }
  return {
    expected: names.flatMap((name) => recorded.expected.get(name) ?? []),
    rereads: answers.length === 0,
  };
}

export type RestartStateInheritance = {
  readonly state: RestartStateBasis | undefined;
  readonly kept: readonly InheritedCommand[];
};

/** Plans the state operations that the handler issues again, from the index `before` on. */
export function* planStateInheritance(
  decisions: RestartPlanContext,
  plan: RestartStatePlan,
  before: number,
): PausableWork<RestartStateInheritance> {
  const { history, choices, canKeep, cause, edit } = decisions;
  const { uses, expected, stale, rereads, lastKept } = plan;
  const old = history.row.inherited?.state;
  const isValidated = (name: string): boolean =>
    !stale.has(name) && (uses.get(name)?.find(isStateRead)?.index ?? -1) < Math.max(before, lastKept);
  const names = [...expected.keys()].filter(isValidated);
  const state = validated(history, plan, names, choices, rereads ? [] : ["reread-state", "keep"]);
  if (history.work.slice(before, cause.end).some(({ command }) => command.type === MessageType.ClearAllState))
    throw new UnsafeRestart("it would clear all state a second time");
  const kept: InheritedCommand[] = [];
  const writes: InheritedWrite[] = [];
  const unread: InheritedStateRead[] = [];
  const earlier: Array<NonNullable<RestartStateBasis["earlier"]>[number]> = [];
  for (const [name, each] of uses) {
    yield ROW_READ_COST + each.length;
    const left = isValidated(name) ? expected.get(name) : undefined;
    const end = left === undefined ? cause.end : Infinity;
    const { skipped, applied } = writesOf(decisions, name, each, [before, end]);
    for (const { identity, occurrence } of skipped) kept.push({ identity, occurrence });
    if (left === undefined) {
      // A write that follows no read is repeated, unless another invocation has overwritten it. An edit must take effect.
      const written =
        stale.has(name) || edit !== undefined ? undefined : (plan.unread.get(name) ?? expected.get(name));
      if (written?.kind !== "value" || applied.length === 0 || !canKeep) continue;
      unread.push({ ...written, isUnread: true });
      writes.push(
        ...(mayBeReversed(history, plan, name) ? writesToSkip(decisions, plan, name, applied) : applied),
      );
      continue;
    }
    const isReread = rereads && plan.mayChange(name);
    writes.push(...(isReread ? writesToSkip(decisions, plan, name, applied) : applied));
    const first = each.find(({ index, command }) => index >= before && command.isKept !== true);
    const wasReread = each.length > 0 && old?.changed?.includes(name) === true;
    if (first === undefined)
      earlier.push(...(old?.earlier ?? []).filter((one) => one.name === name && !wasReread));
    if (first === undefined || !isStateRead(first) || !readDiffersFromFinalState(first, left)) continue;
    if (left.kind === "value")
      earlier.push({ name, ...(first.value && { value: encodeBase64(first.value) }) });
    else if (!isReread && first.index < cause.end)
      throw new UnsafeRestart(`it would read ${entryName(name)} again, and see its own later changes`);
  }
  if (earlier.length > EARLIER_MAX)
    throw new UnsafeRestart(`it would update more than ${EARLIER_MAX} state entries again`);
  const all = [...(state?.expected ?? []), ...unread];
  return {
    state: all.length === 0 ? undefined : { expected: all, rereads, earlier, writes },
    kept: canKeep ? kept : [],
  };
}

/** Returns the writes that are skipped if their entry has changed. */
function writesToSkip(
  { history, choices, canKeep }: RestartPlanContext,
  plan: RestartStatePlan,
  name: string,
  applied: readonly InheritedWrite[],
): readonly InheritedWrite[] {
  const certain = applied.filter(({ isUncertain }) => isUncertain !== true && canKeep);
  if (certain.length === applied.length) return applied;
  const reason = canKeep
    ? `the original has already written ${entryName(name)}, and it may have changed since. The restart can skip that write or apply it again`
    : `the handler's SDK cannot skip the write to ${entryName(name)} that the original has applied`;
  const answers = canKeep ? (["keep", "rerun"] as const) : (["rerun"] as const);
  return choices.ask(subjectOf(history, plan, name), "state-write", reason, answers) === "keep"
    ? applied
    : certain;
}

/**
 * Returns the writes to one entry that the restart issues again, between the indexes `before` and `end`.
 * An earlier restart has `skipped` some, because the entry had changed. The others are `applied`.
 */
function writesOf(
  { history: { row }, cause, horizon, edit }: RestartPlanContext,
  entry: string,
  uses: readonly Step[],
  [before, end]: readonly [number, number],
): { readonly skipped: readonly InheritedCommand[]; readonly applied: readonly InheritedWrite[] } {
  const isReissued = ({ index }: Step): boolean => index >= before && index < cause.end;
  if (
    uses.some(({ command: { type } }) => type === MessageType.AppendList || type === MessageType.ReadList) &&
    uses.filter(isReissued).some(isStateWrite)
  )
    throw new UnsafeRestart(`it would clear the list \`${entry}\` a second time`);
  const own = uses.filter((step) => isStateWrite(step) && step.command.type !== MessageType.ClearAllState);
  const wasOverwritten = isOverwritten(uses, cause.end);
  const mayDiffer = edit !== undefined || wasOverwritten || failureHandlerIdOf(row) !== undefined;
  const [skipped, applied]: [InheritedCommand[], InheritedWrite[]] = [[], []];
  for (const [occurrence, { command, index, issuedAt }] of own.entries()) {
    const write = { identity: commandIdentity(command) ?? "", occurrence, entry };
    if (index < before || index >= end) continue;
    if (command.isKept === true && !wasOverwritten) skipped.push(write);
    else applied.push(mayDiffer || issuedAt > horizon ? { ...write, isUncertain: true } : write);
  }
  const { writes = [], changed = [] } = row.inherited?.state ?? {};
  const unreached = writes.filter((write) => write.entry === entry && write.occurrence >= own.length);
  if (changed.includes(entry) && uses.length > 0) skipped.push(...unreached);
  // Repeating the first write has also taken back the later ones.
  else if (own.every(({ attempt }) => attempt === 0)) applied.push(...unreached);
  return { skipped, applied };
}
