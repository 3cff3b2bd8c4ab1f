/** The stored record of the restores that the data has been through. Every partition has it as a document. */

import { documentRowKey, type Tables } from "./tables/tables.ts";

export const RESTORE_DOCUMENT = "restore/history";

/** The number of earlier timelines that are remembered. The commits of a forgotten one would count as lost. */
const TIMELINES_MAX = 100;

/** Field names are stored on disk. Times are in epoch milliseconds. */
export type RestoreHistory = {
  /** The number of the timeline that the last restore started. Before the first restore, the timeline is 0. */
  readonly timeline: number;
  /** The earlier timelines, oldest first, each with the engine time from which its records are lost. */
  readonly earlier: ReadonlyArray<readonly [timeline: number, lostFrom: number]>;
  /** The time of the data in the restored backup. */
  readonly backupAt: number;
  /** The engine time of the activation. Absent while the data is passive. */
  readonly activatedAt?: number;
  /** Set if the restore itself has activated the data. The first start then replaces `activatedAt` with its own time. */
  readonly awaitsFirstStart?: true;
};

const parsed = new WeakMap<Tables, { readonly text: string; readonly history: RestoreHistory }>();

/** Returns undefined if the data has never been restored. Every attempt reads it, so it is parsed only once. */
export function readRestoreHistory(tables: Tables): RestoreHistory | undefined {
  const text = tables.documents.get(documentRowKey(RESTORE_DOCUMENT))?.text;
  if (text === undefined) return undefined;
  if (parsed.get(tables)?.text !== text)
    parsed.set(tables, { text, history: JSON.parse(text) as RestoreHistory });
  return parsed.get(tables)?.history;
}

/** What a backup's manifest says about the protection of its data. */
export type RestoreProtection = {
  /** Absent if the data has no restore window. */
  readonly restoreWindowMs?: number;
  /** Set if the data is a passive copy: the time of the backup that it came from, in ISO 8601 format. */
  readonly restoredFrom?: string;
};

export function restoreProtectionOf(tables: Tables): RestoreProtection {
  const { restoreWindowMs = 0 } = tables.settings;
  const history = readRestoreHistory(tables);
  const isPassive = history !== undefined && history.activatedAt === undefined;
  return {
    ...(restoreWindowMs > 0 && { restoreWindowMs }),
    ...(isPassive && { restoredFrom: new Date(history.backupAt).toISOString() }),
  };
}

/** Returns the history of data that is restored at `now`. The timeline differs from that of every other restore of the backup. */
export function afterRestore(
  before: RestoreHistory | undefined,
  restore: {
    readonly now: number;
    readonly backupAt: number;
    readonly lostFrom: number;
    readonly isActive: boolean;
  },
): RestoreHistory {
  const { now, backupAt, lostFrom, isActive } = restore;
  const previous = before?.timeline ?? 0;
  return {
    timeline: Math.max(now, previous + 1),
    earlier: [...(before?.earlier ?? []), [previous, lostFrom] as const].slice(-TIMELINES_MAX),
    // Passive data does not change, so a backup of it is as old as the backup that it came from.
    backupAt: before !== undefined && before.activatedAt === undefined ? before.backupAt : backupAt,
    ...(isActive && { activatedAt: now, awaitsFirstStart: true }),
  };
}
