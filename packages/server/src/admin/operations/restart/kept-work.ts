/** Describes the work that a restart keeps of one invocation, and builds the input of its replay checks. */
import {
  buildRestartJournal,
  replayCheckStartMessage,
  withListReadItems,
  type Invocation,
  type JournalEntry,
  type PausableWork,
  type RestartInheritance,
  type RestartRecord,
  type Tables,
} from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { ReplayInput } from "../check/replay-cases.ts";
import type { JournalAnalysis } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT, readJournal } from "../journal/cooperative-work.ts";

export type KeptWork = {
  readonly row: Readonly<Invocation>;
  /** Absent for a callee whose call is issued again. It copies no journal, and always runs on the newest deployment. */
  readonly record: RestartRecord | undefined;
  /** The index of the last command that is recognized after the copied part, or 0 if there is none. */
  readonly lastMatched: number;
  /** Set only for an invocation of another partition, so that a large tree does not hold all journals in memory. */
  readonly journal: readonly JournalEntry[] | undefined;
};

/** `copied` is the new invocation's initial journal. `matched` is the original's journal up to `lastMatched`. */
export type KeptPart = "copied" | "matched";

export function keptWorkOf(
  tables: Tables,
  { row, journal }: JournalAnalysis,
  record: RestartRecord | undefined,
  lastMatched = 0,
): KeptWork {
  const isRemote = tables.partitions.remoteOwnerOf(row.id) !== undefined;
  return { row, record, lastMatched, journal: isRemote ? journal : undefined };
}

export function keptParts({ record, lastMatched }: KeptWork): readonly KeptPart[] {
  return [
    ...((record?.fromCommand ?? 0) > 0 ? (["copied"] as const) : []),
    ...(lastMatched > 0 ? (["matched"] as const) : []),
  ];
}

export function isKeptWorkEdited({ record }: KeptWork): boolean {
  return (record?.input ?? record?.result) !== undefined;
}

/** Returns undefined if the journal has been removed, or refers to lists in another partition. */
export function* keptWorkReplayInput(
  tables: Tables,
  work: KeptWork,
  part: KeptPart,
  now: number,
): PausableWork<ReplayInput | undefined> {
  const { row, record, lastMatched } = work;
  const current = work.journal === undefined ? tables.invocations.get(row.id) : row;
  if (current?.createdAt !== row.createdAt || current.journalLength === 0) return undefined;
  if (work.journal?.some(({ type }) => type === MessageType.ReadListCompletion) === true) return undefined;
  const { id } = row;
  const input = record?.input;
  const copy: RestartRecord =
    part === "copied" && record !== undefined
      ? record
      : {
          kind: "restart",
          id,
          newId: id,
          fromCommand: lastMatched,
          deployment: undefined,
          ...(input && { input }),
        };
  const kept = yield* buildRestartJournal(work.journal ?? (yield* readJournal(tables, current)), copy);
  if ("ok" in kept) return undefined;
  const journal: JournalEntry[] = [];
  for (const entry of kept.entries) {
    if (work.journal === undefined && tables.invocations.get(id)?.journalLength !== current.journalLength)
      return undefined;
    // Without the stamp of a schema, the SDK validates an edited input.
    const isEditedInput = input !== undefined && journal.length === 0;
    journal.push(isEditedInput ? { ...entry, body: input, cause: "" } : withListReadItems(tables, entry));
    yield 1 + entry.body.length / BYTES_PER_WORK_UNIT;
  }
  const first: Invocation = { ...current, attempt: 0, open: new Map(), journalLength: journal.length };
  // The fields that `createRestartedCall` changes, and that a handler can observe.
  const restarted = copy === record && {
    id: copy.newId,
    source: { kind: "restart", id } as const,
    idempotencyKey: undefined,
    inherited: copy.carryOver && withoutOwnSeed(copy.carryOver.inherited),
  };
  const start = replayCheckStartMessage(tables, { ...first, ...restarted }, journal, now);
  return { start, journal };
}

/**
 * No copied command follows a random value that changes, so the check needs no new seed. The older SDK of a fallback would reject
 * it, although the plan for that deployment has none.
 */
function withoutOwnSeed({ newSeeds = [], ...inherited }: RestartInheritance): RestartInheritance {
  const earlier = newSeeds.filter(({ seedId }) => seedId !== undefined);
  return earlier.length === 0 ? inherited : { ...inherited, newSeeds: earlier };
}
