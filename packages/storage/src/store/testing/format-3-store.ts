/** Creates a format 3 store with any number of invocations, by copying those in the fixture. */

import { cpSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { crc32 } from "node:zlib";

import { decompressBlob, readStoreSearchColumns } from "../invocation-rows.ts";
import { journalChunkChecksum, invocationChecksum } from "../row-checksum.ts";
import { STORE_FORMAT_3 } from "../store-format.ts";

const FIXTURE = fileURLToPath(new URL("../../fixtures/data-format-3/checkpoint.db", import.meta.url));

/** Creates a store with `copies` copies of each invocation in the fixture, and a journal chunk for each copy. */
export function makeFormat3Store(path: string, copies: number): void {
  cpSync(FIXTURE, path);
  const database = new DatabaseSync(path);
  database.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; BEGIN");
  const insert = database.prepare(
    "INSERT INTO invocations VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
  );
  const insertChunk = database.prepare("INSERT INTO journal VALUES ((CAST(? AS INTEGER) << 30), ?, ?)");
  const rows = database.prepare(STORE_FORMAT_3.selectInvocations).all();
  let number = rows.length;
  for (let copy = 0; copy < copies; copy++) {
    for (const row of rows) {
      number += 1;
      const columns = readStoreSearchColumns(row);
      const { status, service, handler, key, deployment, createdAt, modifiedAt, size } = columns;
      const { completedAt = null, nextRemovalAt = null } = columns;
      const random = ((number * 2_654_435_761) % 2 ** 32).toString(36).padStart(8, "0");
      const id = `inv_1${random}${String(number).padStart(25, "0")}`;
      const value = decompressBlob(row["value"]);
      const texts = [id, status, service, handler, key, deployment];
      const numbers = [createdAt, modifiedAt, completedAt, nextRemovalAt, size];
      insert.run(number, ...texts, ...numbers, value, invocationChecksum(id, columns, value));
      const chunk = value.subarray(0, 100);
      insertChunk.run(number, chunk, journalChunkChecksum(id, 0, chunk));
    }
  }
  const summary = STORE_FORMAT_3.summaryOf(database.prepare(STORE_FORMAT_3.selectState).all());
  if (summary === undefined) throw new Error("The fixture is damaged");
  const completedBytes = summary.completedBytes * (copies + 1);
  database.exec(`UPDATE invocation_counts SET count = count * ${copies + 1}`);
  const kinds = summary.counts.map((each) => [
    each.service,
    each.handler,
    each.status,
    each.count * (copies + 1),
  ]);
  const checksum = crc32(JSON.stringify([summary.appliedPosition, completedBytes, kinds])) | 0;
  database.exec(`UPDATE store SET completed_bytes = ${completedBytes}, checksum = ${checksum}; COMMIT`);
  database.close();
}
