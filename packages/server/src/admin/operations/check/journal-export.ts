/** Exports in-flight invocations with their journals as JSON lines, for a check outside the server. */

import {
  FrameWriter,
  JOURNAL_EXPORT_END,
  type EventWaitQuery,
  type JournalExportLine,
  type JournalExportOptions,
} from "@holdfast/protocol";

import {
  type EngineAccess,
  type PartitionJob,
  partitionNumbers,
  streamRemoteJob,
} from "../../../runtime/index.ts";
import type { ParsedFilter } from "../invocations/invocation-search.ts";
import { eachOpenInvocation, HTTP_REPLAY_CONCURRENCY } from "./compatibility-check.ts";
import { ReplayBaselines } from "./replay-baselines.ts";
import {
  openBatchReplayCases,
  toReplayCase,
  type ReplayCase,
  replayStartMessage,
  replayCasesOfSchedules,
} from "./replay-cases.ts";

/** Lines are sent in chunks of about this many characters. */
const CHUNK_LENGTH: number = 64 * 1024;
/** No size limit is needed, because the journal's limits were checked when it was written. */
const ANY_SIZE: number = 2 ** 31 - 1;

export const EXPORT_JOURNALS_JOB: PartitionJob<
  { readonly filter: ParsedFilter; readonly options: JournalExportOptions },
  string
> = {
  job: "journals",
  async *run(engine, { filter, options }) {
    const baselines = options.baselines === true ? new ReplayBaselines(engine) : undefined;
    /** The lines that are still waiting for their baseline, oldest first. */
    const pending: Array<Promise<JournalExportLine>> = [];
    let chunk = "";
    try {
      for await (const replayCase of casesOf(engine, filter, options)) {
        pending.push(lineOf(replayCase, baselines, options.events?.[replayCase.invocation.id]));
        await baselines?.whenReady();
        if (baselines !== undefined && pending.length < HTTP_REPLAY_CONCURRENCY) continue;
        chunk += `${JSON.stringify(await pending.shift())}\n`;
        if (chunk.length < CHUNK_LENGTH) continue;
        yield chunk;
        chunk = "";
      }
      for (const line of await Promise.all(pending)) chunk += `${JSON.stringify(line)}\n`;
    } finally {
      baselines?.close();
    }
    if (chunk !== "") yield chunk;
  },
};

/** The last line is sent only after all partitions have sent all of their lines. */
export async function* journalExportBody(
  engine: EngineAccess,
  filter: ParsedFilter,
  options: JournalExportOptions,
): AsyncGenerator<string, void, void> {
  for (const each of partitionNumbers(engine))
    yield* streamRemoteJob(engine, each, EXPORT_JOURNALS_JOB, { filter, options });
  yield `${JOURNAL_EXPORT_END}\n`;
}

async function* casesOf(
  engine: EngineAccess,
  filter: ParsedFilter,
  { lookAhead = false, schedules }: JournalExportOptions,
): AsyncGenerator<ReplayCase, void, void> {
  if (schedules !== undefined) return yield* replayCasesOfSchedules(engine, filter, new Set(schedules));
  const batches = new Set<string>();
  for await (const each of lookAhead ? openBatchReplayCases(engine, filter) : []) {
    batches.add(each.invocation.id);
    yield each;
  }
  for await (const row of eachOpenInvocation(engine, filter, () => true))
    if (!batches.has(row.id)) yield toReplayCase(engine, row, lookAhead);
  if (lookAhead) yield* replayCasesOfSchedules(engine, filter);
}

/** Reads the journal synchronously, and never rejects. */
async function lineOf(
  replayCase: ReplayCase,
  baselines: ReplayBaselines | undefined,
  queries: readonly EventWaitQuery[] = [],
): Promise<JournalExportLine> {
  const input = replayCase.input();
  input.events?.add(queries);
  const baseline = await baselines?.of(replayCase, input);
  const writer = new FrameWriter({ maxBodyBytes: ANY_SIZE });
  writer.appendMessage(1, replayStartMessage(input));
  for (const { type, body } of input.journal) writer.append(type, 1, body);
  const { buffer, byteOffset, length } = writer.take();
  const frames = Buffer.from(buffer, byteOffset, length).toString("base64");
  const { invocation, subject, isPinned = false } = replayCase;
  return { ...invocation, ...subject, isPinned, frames, ...(baseline && { baseline }) };
}
