/** The context of every function of the fold. */
import type { Effect } from "../effect.ts";
import type { Invocation, InvocationExtras, InvocationStatus } from "../rows.ts";
import type { Tables } from "../tables/tables.ts";
import { noteBreak } from "./breaks.ts";

/**
 * Counts what happens to invocations. The tables do not depend on it, so a replay without one gives the same. It must not change or
 * keep the rows.
 */
export interface FoldWatcher {
  /** A new invocation, whose status is "queued" until it enters another one in the same record. */
  created(row: Readonly<Invocation>): void;
  /** Called before the status changes. A completed invocation has its result already. */
  entering(row: Readonly<Invocation>, status: InvocationStatus): void;
  /** A step has succeeded in its first execution, after `ms`. */
  stepSucceeded(row: Readonly<Invocation>, name: string, ms: number): void;
  /** A completed invocation is forgotten. */
  removed(row: Readonly<Invocation>): void;
}

export type Fold = {
  readonly tables: Tables;
  readonly watcher: FoldWatcher | undefined;
  /** Time of the record being applied. */
  at: number;
  /** Effects of the record being applied, in order. */
  effects: Effect[];
};

/** Changes the status of an invocation. All changes go through here, so that the watcher's counts are exact. */
export function enterStatus(fold: Fold, row: Invocation, status: InvocationStatus): void {
  fold.watcher?.entering(row, status);
  if (row.startedAt !== 0) noteBreak(row, status, fold.at);
  row.status = status;
}

/** Changes some of an invocation's extras; `undefined` removes one. The object is replaced, because a record may share it. */
export function setExtras(
  row: Invocation,
  changes: { readonly [Name in keyof InvocationExtras]: InvocationExtras[Name] | undefined },
): void {
  const kept = Object.entries({ ...row.extras, ...changes }).filter(([, value]) => value !== undefined);
  row.extras = kept.length === 0 ? undefined : Object.fromEntries(kept);
}

/** Why a command cannot be applied. The attempt fails with this, and neither the command nor any later message is recorded. */
export type Refusal = { readonly code: string; readonly message: string };
