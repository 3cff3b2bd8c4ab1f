/** Adds the outcomes of steps to a page of a journal. They come from the same computation that restarts use. */

import {
  isAbortedRestart,
  operatorOutcomesVersion,
  type Invocation,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import {
  MANUAL_STEP_OUTCOMES,
  ProtocolError,
  type JournalEntryInfo,
  MessageType,
  type ManualStepOutcome,
} from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { analyzeJournal } from "./command-history.ts";
import { runYielding } from "./cooperative-work.ts";
import type { Step } from "./journal-step.ts";

/** The computation holds the whole journal in memory. */
const JOURNAL_BYTES_MAX = 64 * 1024 * 1024;
/** The number of journals whose outcomes are cached. The console polls an invocation, and a long journal has many pages. */
const CACHED_MAX = 16;

/** The low bits of a command's code are its position in this list. */
const OUTCOMES = [undefined, "unknown", ...MANUAL_STEP_OUTCOMES] as const;
const RECORDED = 8;

const caches = new WeakMap<Tables, Map<string, Promise<Uint8Array>>>();

/** Returns the steps of a completed invocation, or none if its journal is gone, too large or cannot be decoded. */
export async function readJournalSteps(engine: EngineAccess, id: string): Promise<readonly Step[]> {
  const { tables } = engine;
  function* read(): PausableWork<readonly Step[]> {
    const row = tables.invocations.get(id);
    if (row?.status !== "completed" || row.journalBytes > JOURNAL_BYTES_MAX) return [];
    // The handler never ran, so the copied steps have their outcomes in the original.
    if (isAbortedRestart(row)) return [];
    return (yield* analyzeJournal(tables, row)).steps;
  }
  // Unlike a restart, this work is not urgent.
  const patient = { tables, pause: () => engine.pause(), whenDurable: engine.whenDurable.bind(engine) };
  try {
    return await runYielding(patient, read);
  } catch (error) {
    if (error instanceof ProtocolError) return [];
    throw error;
  }
}

export async function annotateJournalOutcomes(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  entries: readonly JournalEntryInfo[],
): Promise<readonly JournalEntryInfo[]> {
  const codes = await codesOf(engine, row);
  return entries.map((entry) => {
    const code = codes[entry.commandIndex ?? -1] ?? 0;
    const outcome = OUTCOMES[code % RECORDED];
    return outcome === undefined
      ? entry
      : { ...entry, outcome, ...(code >= RECORDED && { isOutcomeRecorded: true }) };
  });
}

function codesOf(engine: EngineAccess, row: Readonly<Invocation>): Promise<Uint8Array> {
  const { id, createdAt } = row;
  const cache = caches.get(engine.tables) ?? new Map<string, Promise<Uint8Array>>();
  caches.set(engine.tables, cache);
  const key = `${id} ${createdAt} ${operatorOutcomesVersion(row)}`;
  const codes =
    cache.get(key) ?? readJournalSteps(engine, id).then((steps) => Uint8Array.from(steps, codeOf));
  codes.catch(() => cache.delete(key));
  cache.delete(key);
  cache.set(key, codes);
  if (cache.size > CACHED_MAX) cache.delete(cache.keys().next().value ?? "");
  return codes;
}

function codeOf(step: Step): number {
  if (allowedManualStepOutcomes(step).length === 0) return 0;
  return OUTCOMES.indexOf(step.outcome) + (step.isRecorded ? RECORDED : 0);
}

export function allowedManualStepOutcomes({ command, role }: Step): readonly ManualStepOutcome[] {
  if (command.type === MessageType.Call || command.type === MessageType.OneWayCall)
    return command.undoes === undefined ? ["undone"] : [];
  if (role === undefined || role === "clock" || role === "ticket" || role === "undo-ticket") return [];
  return role === "undo" ? ["no-effect", "done"] : MANUAL_STEP_OUTCOMES;
}
