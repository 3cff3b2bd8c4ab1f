/**
 * `POST /journals`: exports in-flight invocations with their journals, for a check outside the server. It is a POST because
 * it writes an audit entry.
 */

import { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";

import {
  FrameWriter,
  isEventQuery,
  JOURNALS_END,
  type EventQuery,
  type JournalLine,
  type JournalsOptions,
} from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { partitionNumbers } from "../../engine/partition-calls.ts";
import { streamFrom, type Job } from "../../engine/partition-jobs.ts";
import { boolean, invalid, list, readFields, record, text } from "../../http/json-request.ts";
import { noteReading } from "../audit/noted-reading.ts";
import { deploymentUse } from "../deployments/deployment-use.ts";
import { jsonOf, readQuery, type AdminExchange } from "../exchange.ts";
import { resolveFilter } from "../invocations/invocation-lookup.ts";
import { readFilter, type ReadFilter } from "../invocations/invocation-search.ts";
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

export async function sendJournals(exchange: AdminExchange): Promise<undefined> {
  const { engine, res } = exchange;
  readQuery(exchange);
  const shape = {
    filter: readFilter,
    lookAhead: boolean,
    baselines: boolean,
    schedules: list(text),
    events: eventQueries,
  };
  const { filter: given = {}, ...options } = readFields(jsonOf(exchange), shape);
  // After the headers, an unavailable partition can be reported only by closing the connection.
  (await deploymentUse(engine)).whole();
  const filter = await resolveFilter(engine, given);
  if (!(res instanceof ServerResponse)) throw new Error("Exporting journals requires a streaming response");
  noteReading(exchange, "export journals", "in-flight invocations");
  res.writeHead(200, { "content-type": "application/x-ndjson", "cache-control": "no-store" });
  try {
    await pipeline(Readable.from(bodyOf(engine, filter, options), { highWaterMark: 1 }), res);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_STREAM_PREMATURE_CLOSE") throw error;
  }
}

function eventQueries(value: unknown, path: string): NonNullable<JournalsOptions["events"]> {
  const query = (given: unknown, at: string): EventQuery => {
    if (isEventQuery(given)) return given;
    throw invalid(`${at} must have the strings event, key and scope, and the numbers after and lookBackMs`);
  };
  return Object.fromEntries(record(list(query))(value, path));
}

/** The last line is sent only after all partitions have sent all of their lines. */
async function* bodyOf(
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
