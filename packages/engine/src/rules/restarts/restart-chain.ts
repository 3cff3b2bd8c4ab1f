/**
 * Finds the restart that now does an invocation's work. An invocation links to its latest restart through a history event, and
 * the restart links back through its `source`. `followRestarts` is the only forward traversal. Its callers differ in the links
 * that they follow, and `restart-chain.test.ts` has their results for every kind of restart.
 */
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

/** Decides whether a traversal moves from `original` to its latest restart. */
type LinkFilter = (restart: Readonly<Invocation>, original: Readonly<Invocation>) => boolean;

/** Returns the last invocation before a link that `follows` rejects, or whose restart is no longer retained. */
export function followRestarts(
  { invocations }: Tables,
  row: Readonly<Invocation>,
  follows: LinkFilter,
): Readonly<Invocation> {
  for (let current = row; ;) {
    const id = latestRestartId(current);
    const restart = id === undefined ? undefined : invocations.get(id);
    if (restart === undefined || !follows(restart, current)) return current;
    current = restart;
  }
}

export function latestRestartId({ events }: Readonly<Invocation>): string | undefined {
  return events.findLast(isRestartEvent)?.code;
}

function isRestartEvent({ kind }: Invocation["events"][number]): boolean {
  return kind === "restarted";
}

/** Returns true for a restart that was outdated, or was stopped while its journal was being copied. Its handler never ran. */
export function isAbortedRestart({ status, extras }: Readonly<Invocation>): boolean {
  return status === "completed" && extras?.partial !== undefined;
}

/**
 * Returns the in-flight invocation that receives the awakeable results addressed to `row`. That is `row` itself
 * or, once `row` has completed, the restart that continues its work. `index` is the awakeable's signal index.
 */
export function currentRestartOrSelf(
  tables: Tables,
  row: Readonly<Invocation>,
  index?: number,
): Readonly<Invocation> | undefined {
  if (row.status !== "completed") return row;
  const last = followRestarts(tables, row, (restart, original) =>
    inheritsAwakeable(restart, original, index),
  );
  return last.status === "completed" ? undefined : last;
}

/** Returns the last invocation that has the awakeables of `row`, even if it has completed. An aborted restart has none. */
export function lastAwakeableOwner(
  tables: Tables,
  row: Readonly<Invocation>,
  index?: number,
): Readonly<Invocation> {
  return followRestarts(
    tables,
    row,
    (restart, original) => inheritsAwakeable(restart, original, index) && wasNotAborted(restart),
  );
}

function inheritsAwakeable(
  { source, inherited }: Readonly<Invocation>,
  original: Readonly<Invocation>,
  index: number | undefined,
): boolean {
  return (
    original.status === "completed" &&
    source.kind === "restart" &&
    inherited?.takesSignals === true &&
    (index === undefined || inherited.closedAwakeables?.includes(index) !== true)
  );
}

/**
 * Returns the newest restart from the failed step that has taken over the invocation's work, or the invocation itself. Unlike
 * `currentRestartOrSelf`, it includes completed restarts, and those that have new awakeables.
 */
export function newestContinuation(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> {
  return tables.hasBehavior("continuations") ? followRestarts(tables, row, continuesOriginal) : row;
}

function continuesOriginal(restart: Readonly<Invocation>, original: Readonly<Invocation>): boolean {
  return (
    original.status === "completed" &&
    restart.source.kind === "restart" &&
    !isAbortedRestart(restart) &&
    // A restart from an earlier edition has only the second field.
    (restart.extras?.isContinuation ?? restart.inherited?.takesSignals) === true
  );
}

/** Returns the invocation or the restart that continues it, if one of them is in flight. */
export function inFlightContinuation(
  tables: Tables,
  row: Readonly<Invocation>,
): Readonly<Invocation> | undefined {
  const newest = newestContinuation(tables, row);
  return newest.status === "completed" ? currentRestartOrSelf(tables, row) : newest;
}

/**
 * Returns the newest retained restart of any kind that was not aborted, or the invocation itself. For an aborted restart, the
 * search starts from `restartOriginal`.
 */
export function newestSuccessor(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> {
  return followRestarts(tables, restartOriginal(tables, row), wasNotAborted);
}

function wasNotAborted(restart: Readonly<Invocation>): boolean {
  return !isAbortedRestart(restart);
}

/**
 * Returns the id of the newest restart that has taken over this invocation's work, or undefined if there is none. That restart
 * may no longer be retained. An aborted restart takes over nothing.
 */
export function findSuccessorRestartId(tables: Tables, row: Readonly<Invocation>): string | undefined {
  const last = followRestarts(tables, row, takesOverWork);
  const id = latestRestartId(last);
  if (id !== undefined && id !== last.extras?.outdatedRestart?.id) {
    // A restart that has been removed may have done the work.
    const restart = tables.invocations.get(id);
    if (restart === undefined || !isAbortedRestart(restart)) return id;
  }
  return last === row ? undefined : last.id;
}

function takesOverWork(restart: Readonly<Invocation>, original: Readonly<Invocation>): boolean {
  return (
    restart.source.kind === "restart" &&
    restart.id !== original.extras?.outdatedRestart?.id &&
    !isAbortedRestart(restart)
  );
}

/**
 * An aborted restart has an incomplete journal, so restarting it means restarting its original again. Returns that original,
 * unless it is gone or an edit would be lost. Otherwise, returns `row`.
 */
export function restartOriginal(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> {
  const original =
    isAbortedRestart(row) && row.extras?.partial === "copy"
      ? tables.invocations.get(row.source.id)
      : undefined;
  return original !== undefined && original.createdAt <= row.createdAt ? original : row;
}

/** Returns the retained invocation of which this one is a restart. A later call with its idempotency key can reuse its ID. */
export function originalOfRestart(
  { invocations }: Tables,
  row: Readonly<Invocation>,
): Readonly<Invocation> | undefined {
  const original = row.source.kind === "restart" ? invocations.get(row.source.id) : undefined;
  return original !== undefined && original.acceptanceNumber <= row.acceptanceNumber ? original : undefined;
}

/** Returns the oldest retained invocation from which this one was restarted, or the invocation itself. */
export function firstOfRestarts(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> {
  for (let current = row; ;) {
    const original = originalOfRestart(tables, current);
    if (original === undefined) return current;
    current = original;
  }
}

/**
 * An operator can restart an original again although it already has a restart. Returns the ID of the newer restart if this
 * invocation descends from the older one. An aborted restart has no work of its own.
 */
export function findSupersedingRestartId(tables: Tables, row: Readonly<Invocation>): string | undefined {
  for (let current = row; !isAbortedRestart(current);) {
    const original = originalOfRestart(tables, current);
    if (original === undefined) break;
    const id = latestRestartId(original) ?? current.id;
    if (id !== current.id && id !== original.extras?.outdatedRestart?.id) return id;
    current = original;
  }
  return undefined;
}

/** The number of direct originals that a restart's Start message lists. */
const EARLIER_IDS_MAX = 30;

/** Returns the IDs of the invocations from which this one was restarted, newest first. The last one may no longer be retained. */
export function earlierRestartIds(tables: Tables, row: Readonly<Invocation>): readonly string[] {
  const ids: string[] = [];
  let current: Readonly<Invocation> | undefined = row;
  while (current?.source.kind === "restart" && ids.length < EARLIER_IDS_MAX) {
    ids.push(current.source.id);
    current = originalOfRestart(tables, current);
  }
  return ids;
}
