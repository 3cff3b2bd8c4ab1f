/** `POST /journals`: the open invocations with their journals, for a check outside of the server. A POST, because the audit notes it. */

import { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";

import { trialStart, type Invocation } from "@holdfast/engine";
import { FrameWriter, JOURNALS_END, type JournalLine } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { readFields } from "../../http/json-request.ts";
import { noteReading } from "../audit/noted-reading.ts";
import { jsonOf, readQuery, type AdminExchange } from "../exchange.ts";
import { withWholeIds } from "../invocations/invocation-lookup.ts";
import { readFilter, type ReadFilter } from "../invocations/invocation-search.ts";
import { checkedInvocation, openInvocations, subjectOf } from "./check.ts";

/** Lines are sent in pieces of about this many characters. */
const PIECE_LENGTH: number = 64 * 1024;
/** The limits of a journal were checked when it was written. */
const ANY_SIZE: number = 2 ** 31 - 1;

export async function sendJournals(exchange: AdminExchange): Promise<undefined> {
  const { engine, res } = exchange;
  readQuery(exchange);
  const filter = withWholeIds(engine, readFields(jsonOf(exchange), { filter: readFilter }).filter ?? {});
  if (!(res instanceof ServerResponse)) throw new Error("Journals are sent as a stream");
  noteReading(exchange, "export journals", "open invocations");
  res.writeHead(200, { "content-type": "application/x-ndjson", "cache-control": "no-store" });
  try {
    await pipeline(Readable.from(piecesOf(engine, filter), { highWaterMark: 1 }), res);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_STREAM_PREMATURE_CLOSE") throw error;
  }
}

async function* piecesOf(engine: EngineAccess, filter: ReadFilter): AsyncGenerator<string, void, void> {
  let piece = "";
  for await (const row of openInvocations(engine, filter)) {
    piece += `${JSON.stringify(lineOf(engine, row))}\n`;
    if (piece.length < PIECE_LENGTH) continue;
    yield piece;
    piece = "";
  }
  yield `${piece}${JOURNALS_END}\n`;
}

function lineOf(engine: EngineAccess, row: Readonly<Invocation>): JournalLine {
  const journal = engine.tables.journal(row);
  const writer = new FrameWriter({ maxBodyBytes: ANY_SIZE });
  writer.appendMessage(1, trialStart(engine.tables, row, journal, engine.now()));
  for (const { type, body } of journal) writer.append(type, 1, body);
  const { buffer, byteOffset, length } = writer.take();
  const frames = Buffer.from(buffer, byteOffset, length).toString("base64");
  return { ...checkedInvocation(row), ...subjectOf(row), frames };
}
