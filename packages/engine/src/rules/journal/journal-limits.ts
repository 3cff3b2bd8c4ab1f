/**
 * Journal size limits.
 *
 * An SDK starts a step's function before the state machine has seen the step's command. If the state machine rejected that
 * command or an earlier one, the function would run again each time the invocation was resumed. A full journal therefore
 * still accepts in-flight steps and their results, and the invocation pauses after those steps. An invocation that is
 * cleaning up has higher limits, so that the cleanup can finish.
 */
import { isUndoStep, MessageType, type ProtocolMessage } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import type { ApplySettings } from "../../settings.ts";
import { isBehaviorOn } from "../../versions.ts";
import type { Rejection } from "../core/apply-context.ts";

export type JournalLimits = { readonly entries: number; readonly bytes: number };

/** The amount by which in-flight steps may exceed the journal's limits. */
const MARGIN: JournalLimits = { entries: 1_000, bytes: 64 * 1024 * 1024 };

/**
 * A fast preliminary check against the base limits. If it returns false, the journal is not full under any limit. `bytes` is
 * the size of the entry to add.
 */
export function mayJournalBeFull(settings: ApplySettings, row: Readonly<Invocation>, bytes = 0): boolean {
  return (
    row.journalLength >= settings.journalEntriesMax || row.journalBytes + bytes >= settings.journalBytesMax
  );
}

/**
 * Returns the limits that apply. `next` is the command that is about to be added. A cleanup gets twice the limits,
 * because undoing work takes as many entries as doing it.
 */
export function journalLimits(
  settings: ApplySettings,
  row: Readonly<Invocation>,
  next?: ProtocolMessage,
): JournalLimits {
  const cleansUp =
    row.cancelledInAttempt > 0 || row.extras?.ending !== undefined || beginsCleanup(next) || isUndoing(row);
  return cleansUp ? journalLimitsDuringCleanup(settings) : baseLimits(settings);
}

function baseLimits(settings: ApplySettings): JournalLimits {
  return { entries: settings.journalEntriesMax, bytes: settings.journalBytesMax };
}

export function journalLimitsDuringCleanup(settings: ApplySettings): JournalLimits {
  if (!isBehaviorOn(settings, "journalMargin")) return baseLimits(settings);
  const { entries, bytes } = withJournalMargin(baseLimits(settings));
  return { entries: 2 * entries, bytes: 2 * bytes };
}

function beginsCleanup(command: ProtocolMessage | undefined): boolean {
  if (command?.type === MessageType.Run) return isUndoStep(command);
  if (command?.type === MessageType.Call) return command.undoes !== undefined;
  return (
    command?.type === MessageType.EndCalls ||
    (command?.type === MessageType.CancelCalls && command.call === 0)
  );
}

export function withJournalMargin({ entries, bytes }: JournalLimits): JournalLimits {
  return { entries: entries + MARGIN.entries, bytes: bytes + MARGIN.bytes };
}

/** Returns the names of the steps that have no result yet. */
export function pendingStepNames(row: Readonly<Invocation>): string[] {
  return [...row.open.values()].flatMap(({ kind, detail }) => (kind === "run" ? [detail] : []));
}

/**
 * Returns true if the invocation's step of this name is an undo step. Open operations and events store no role. Undo steps follow
 * all other steps, so one flag per invocation corrects the role that the name implies.
 */
export function isNamedUndoStep({ extras }: Pick<Readonly<Invocation>, "extras">, name: string): boolean {
  return extras?.hasOrdinaryUndoName !== true && isUndoStep({ name });
}

/** Returns true if an undo step has no result yet. */
export function isUndoing(row: Readonly<Invocation>): boolean {
  return pendingStepNames(row).some((name) => isNamedUndoStep(row, name));
}

export function exceedsJournalLimits(settings: ApplySettings, row: Readonly<Invocation>): boolean {
  if (!mayJournalBeFull(settings, row) || !isBehaviorOn(settings, "journalMargin")) return false;
  const { entries, bytes } = journalLimits(settings, row);
  return row.journalLength > entries || row.journalBytes > bytes;
}

/** Builds the rejection for a full journal. `bytes` is the size of the rejected entry. */
export function journalFullError(settings: ApplySettings, row: Readonly<Invocation>, bytes = 0): Rejection {
  const { journalEntriesMax, journalBytesMax } = settings;
  const message =
    row.journalLength >= journalEntriesMax
      ? `The journal has ${row.journalLength} entries; the limit journalEntriesMax is ${journalEntriesMax}`
      : `The journal ${bytes > 0 || !isBehaviorOn(settings, "journalMargin") ? "would have" : "has"} ${row.journalBytes + bytes} bytes; the limit journalBytesMax is ${journalBytesMax}`;
  return { code: "journal-too-long", message };
}
