/** Determines which invocations a bulk restart leaves out. */
import {
  ROW_READ_COST,
  hasTimedOut,
  type Invocation,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { callFailureOf, newestSuccessor, analyzeJournal } from "../journal/command-history.ts";

/** The failure messages that the engine sets when it ends an invocation without involving the handler. */
const STOPPED: ReadonlySet<string> = new Set(["cancelled", "killed"]);
const CONFLICT = 409;

/**
 * Returns true if the invocation itself was cancelled or killed. Unlike `wasTerminated`, this excludes a handler that threw
 * because its callee was cancelled.
 */
function wasStopped(row: Readonly<Invocation>): boolean {
  const failure = callFailureOf(row);
  return row.cancelledInAttempt > 0 || (failure?.code === CONFLICT && STOPPED.has(failure.message));
}

/**
 * Returns the reason if a restart would perform work that was cancelled or killed, and otherwise undefined. The search starts
 * at `start`, and adds the callees that belong to other partitions to `remote`.
 */
export function* restartExclusionCause(
  tables: Tables,
  id: string,
  start: string = id,
  remote: string[] = [],
): PausableWork<string | undefined> {
  const seen = new Set([start]);
  for (const next of seen) {
    yield ROW_READ_COST;
    const each = tables.invocations.get(next);
    if (each === undefined || hasTimedOut(each)) continue;
    // The caller's own outcome decides for a callee that ended with it.
    if (next !== id && each.extras?.cancelReason === "caller") continue;
    if (wasStopped(each)) {
      const how = callFailureOf(each)?.message === "killed" ? "killed" : "cancelled";
      return `${next === id ? "it" : `${each.id}, which it called,`} was ${how}`;
    }
    if (callFailureOf(each) === undefined) continue;
    const { steps, cancelled } = yield* analyzeJournal(tables, each);
    for (const { command, callee = "" } of steps) {
      if (command.type !== MessageType.Call || cancelled.has(callee)) continue;
      yield ROW_READ_COST;
      const called = tables.invocations.get(callee);
      if (called !== undefined) seen.add(newestSuccessor(tables, called).id);
      else if (tables.partitions.remoteOwnerOf(callee) !== undefined) remote.push(callee);
    }
  }
  return undefined;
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
      if (row !== undefined && row.extras?.unconfirmed === undefined) this.#bySender.set(sender, sent);
    }
    return sent;
  }
}
