/** Exports in-flight invocations with their journals as JSON lines, for a check outside the server. */

import {
  FrameWriter,
  JOURNALS_END,
  type EventQuery,
  type JournalLine,
  type JournalsOptions,
} from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { partitionNumbers } from "../../engine/partition-calls.ts";
import { streamFrom, type Job } from "../../engine/partition-jobs.ts";
import type { ReadFilter } from "../invocations/invocation-search.ts";
import { Baselines } from "./baselines.ts";
import { batchCases } from "./batch-cases.ts";
import { openInvocations, REQUESTS_MAX } from "./check.ts";
import { invocationCase, scheduleCases, startOf, type TrialCase } from "./trial-cases.ts";

/** Lines are sent in chunks of about this many characters. */
const PIECE_LENGTH: number = 64 * 1024;
/** No size limit is needed, because the journal's limits were checked when it was written. */
const ANY_SIZE: number = 2 ** 31 - 1;

export const JOURNALS: Job<{ readonly filter: ReadFilter; readonly options: JournalsOptions }, string> = {
  job: "journals",
  run: (engine, { filter, options }) => piecesOf(engine, filter, options),
};

/** The last line is sent only after all partitions have sent all of their lines. */
export async function* bodyOf(
  engine: EngineAccess,
  filter: ReadFilter,
  options: JournalsOptions,
): AsyncGenerator<string, void, void> {
  for (const each of partitionNumbers(engine)) yield* streamFrom(engine, each, JOURNALS, { filter, options });
  yield `${JOURNALS_END}\n`;
}

async function* piecesOf(
  engine: EngineAccess,
  filter: ReadFilter,
  options: JournalsOptions,
): AsyncGenerator<string, void, void> {
  const baselines = options.baselines === true ? new Baselines(engine) : undefined;
  /** The lines that are still waiting for their baseline, oldest first. */
  const pending: Array<Promise<JournalLine>> = [];
  let piece = "";
  try {
    for await (const trial of casesOf(engine, filter, options)) {
      pending.push(lineOf(trial, baselines, options.events?.[trial.invocation.id]));
      await baselines?.room();
      if (baselines !== undefined && pending.length < REQUESTS_MAX) continue;
      piece += `${JSON.stringify(await pending.shift())}\n`;
      if (piece.length < PIECE_LENGTH) continue;
      yield piece;
      piece = "";
    }
    for (const line of await Promise.all(pending)) piece += `${JSON.stringify(line)}\n`;
  } finally {
    baselines?.close();
  }
  if (piece !== "") yield piece;
}

async function* casesOf(
  engine: EngineAccess,
  filter: ReadFilter,
  { lookAhead = false, schedules }: JournalsOptions,
): AsyncGenerator<TrialCase, void, void> {
  if (schedules !== undefined) return yield* scheduleCases(engine, filter, new Set(schedules));
  const batches = new Set<string>();
  for await (const each of lookAhead ? batchCases(engine, filter) : []) {
    batches.add(each.invocation.id);
    yield each;
  }
  for await (const row of openInvocations(engine, filter))
    if (!batches.has(row.id)) yield invocationCase(engine, row, lookAhead);
  if (lookAhead) yield* scheduleCases(engine, filter);
}

/** Reads the journal synchronously, and never rejects. */
async function lineOf(
  trial: TrialCase,
  baselines: Baselines | undefined,
  queries: readonly EventQuery[] = [],
): Promise<JournalLine> {
  const input = trial.input();
  input.events?.add(queries);
  const baseline = await baselines?.of(trial, input);
  const writer = new FrameWriter({ maxBodyBytes: ANY_SIZE });
  writer.appendMessage(1, startOf(input));
  for (const { type, body } of input.journal) writer.append(type, 1, body);
  const { buffer, byteOffset, length } = writer.take();
  const frames = Buffer.from(buffer, byteOffset, length).toString("base64");
  return { ...trial.invocation, ...trial.subject, frames, ...(baseline && { baseline }) };
}
