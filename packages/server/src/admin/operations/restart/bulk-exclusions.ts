/** Applies the definition of a failure that needs repair to an invocation, and to the callees that its restart would run. */
import {
  endingOf,
  overtakingStop,
  repairExclusions,
  ROW_READ_COST,
  newestSuccessor,
  recordedCancelReason,
  recordedEndingOf,
  unconfirmedRequestsOf,
  type Invocation,
  type RepairExclusion,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { callFailureOf, analyzeJournal } from "../journal/command-history.ts";
import { findRestartFailureCause } from "./failure-cause.ts";

export type ExclusionSearch = {
  /** The invocation to restart. */
  readonly id: string;
  /** Where the search starts: that invocation, or one of its callees. */
  readonly from: string;
  readonly ignored?: ReadonlyArray<RepairExclusion["kind"]>;
  /** True if the restart does not repeat the calls whose failures the handler has overcome. */
  readonly keepsEarlierFailures?: boolean;
};

export type ExclusionSearchResult = {
  readonly reason: string | undefined;
  /** The callees in other partitions, at which the search must continue. */
  readonly remote: readonly string[];
  /** The failed workflows among the callees. Absent in results from older servers. */
  readonly workflows?: readonly string[];
};

/** The exclusions that do not apply to a callee that is restarted for its caller. */
export const CALLER_EXCLUSIONS: ReadonlyArray<RepairExclusion["kind"]> = ["handled", "abandoned"];

export function* findRestartExclusion(
  tables: Tables,
  { id, from, ignored = [], keepsEarlierFailures = false }: ExclusionSearch,
): PausableWork<ExclusionSearchResult> {
  const [remote, workflows]: [string[], string[]] = [[], []];
  const seen = new Set([from]);
  for (const next of seen) {
    yield ROW_READ_COST;
    const known = tables.invocations.get(next);
    if (known === undefined) {
      if (tables.partitions.remoteOwnerOf(next) !== undefined) remote.push(next);
      continue;
    }
    const row = next === id ? known : newestSuccessor(tables, known);
    const exclusions = next === id ? yield* ownExclusions(tables, row) : calleeExclusions(tables, row);
    const exclusion = exclusions.find(({ kind }) => !ignored.includes(kind));
    if (exclusion !== undefined)
      return {
        reason: describeExclusion(exclusion, next === id ? "it" : `${row.id}, which it called,`),
        remote: [],
      };
    if (callFailureOf(row) === undefined) continue;
    if (next !== id && row.target.kind === "run") workflows.push(row.id);
    for (const callee of yield* calleesToRepeat(tables, row, keepsEarlierFailures)) seen.add(callee);
  }
  return { reason: undefined, remote, workflows };
}

/** For a failure from an earlier edition, only the sender's journal shows that it was sent instead of called. */
function* ownExclusions(tables: Tables, row: Readonly<Invocation>): PausableWork<readonly RepairExclusion[]> {
  const all = repairExclusions(tables, row);
  const others = all.filter(({ kind }) => kind !== "handled");
  if (recordedEndingOf(row) !== undefined || others.length === all.length) return all;
  return (yield* new OneWaySendIndex(tables).has(row.source.id, row.id)) ? others : all;
}

function calleeExclusions(tables: Tables, row: Readonly<Invocation>): readonly RepairExclusion[] {
  if (recordedCancelReason(row) !== "caller" || endingOf(row) === "replaced")
    return repairExclusions(tables, row).filter(({ kind }) => !CALLER_EXCLUSIONS.includes(kind));
  // The caller's own outcome decides for a callee that ended with it.
  const stop = overtakingStop(tables, row);
  return stop === undefined ? [] : [stop];
}

function* calleesToRepeat(
  tables: Tables,
  row: Readonly<Invocation>,
  keepsEarlierFailures: boolean,
): PausableWork<readonly string[]> {
  const history = yield* analyzeJournal(tables, row);
  const cause = keepsEarlierFailures
    ? yield* findRestartFailureCause(history, false, () => undefined)
    : undefined;
  return history.work.flatMap((step) => {
    const { command, callee, failure, doneAt } = step;
    if (command.type !== MessageType.Call || callee === undefined || history.cancelled.has(callee)) return [];
    // Without a cancellation rule, a callee does not record that its caller's cancellation has reached it.
    if (command.cancellation === undefined && recordedCancelReason(row) !== undefined) return [];
    const isKept =
      cause !== undefined &&
      failure !== undefined &&
      (doneAt < cause.since || failure.isDisplaced === true) &&
      !cause.failed.has(step);
    return isKept ? [] : [callee];
  });
}

export function describeExclusion({ kind, by }: RepairExclusion, subject = "it"): string {
  switch (kind) {
    case "cancelled":
    case "killed":
      return `${subject} was ${kind}`;
    case "replaced":
      return `${subject} was replaced by ${by ?? "a newer call"}`;
    case "dropped":
      return `${subject} was dropped, because another call of its group was in flight`;
    case "cancel-event":
      return `${subject} failed before the event ${by}, which cancels it`;
    case "handled":
      return `its caller ${by} received the failure`;
    case "abandoned":
      return `its caller ${by} had stopped waiting for it`;
    case "attached":
      return `${by} received the failure through an attach, and may have used a fallback`;
    case "debounced":
      return `${subject} was followed by a newer debounced call, whose work it could overwrite`;
    case "maybe-replaced":
      return `${subject} failed before the upgrade to 0.6, so it is unknown whether a newer call has replaced it`;
    case "original-overtaken":
      return `it is the failure handler of ${by}, which has since been cancelled or replaced`;
    case "restarted-again":
      return `${subject} is a restart whose original was restarted again as ${by}. If that has done the work, cancel this restart, or kill it if it is in flight`;
    case "original-restarted":
      return `it is the failure handler of ${by}, which is restarted`;
  }
}

/**
 * Distinguishes sends from calls. A restart from the failed step does not repeat sends, so a failed send needs its own
 * restart.
 */
export class OneWaySendIndex {
  readonly #tables: Tables;
  readonly #bySender = new Map<string, ReadonlySet<string>>();

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  *has(sender: string, id: string): PausableWork<boolean> {
    return (yield* this.of(sender)).has(id);
  }

  *of(sender: string): PausableWork<ReadonlySet<string>> {
    let sent = this.#bySender.get(sender);
    if (sent === undefined) {
      const row = this.#tables.invocations.get(sender);
      const steps = row === undefined ? [] : (yield* analyzeJournal(this.#tables, row)).steps;
      sent = new Set(
        steps
          .filter(({ command }) => command.type === MessageType.OneWayCall)
          .map(({ callee = "" }) => callee),
      );
      // The sender may be an invocation of another partition that has not been copied yet, or that lacks replies.
      if (row !== undefined && unconfirmedRequestsOf(row) === undefined) this.#bySender.set(sender, sent);
    }
    return sent;
  }
}
