/**
 * Named JSON records, for state that needs no table of its own. A name is a path of up to 600 characters whose first segment
 * identifies the owning module. A value holds up to 16 MB.
 */

import type { DbReader, DbTransaction } from "./database.ts";

/** Sorts after every other character, because all supported databases compare names bytewise. */
const LAST_CHARACTER = "\u{10FFFF}";

export interface NamedRecord<Value> {
  readonly name: string;
  readonly value: Value;
}

export async function getRecord<Value>(read: DbReader, name: string): Promise<Value | undefined> {
  const row = await read
    .selectFrom("namedRecord")
    .select("value")
    .where("name", "=", name)
    .executeTakeFirst();
  return row && (JSON.parse(row.value) as Value);
}

/** Creates or replaces a record. */
export async function putRecord(change: DbTransaction, name: string, value: unknown): Promise<void> {
  await deleteRecord(change, name);
  await change
    .insertInto("namedRecord")
    .values({ name, value: JSON.stringify(value) })
    .execute();
}

export async function deleteRecord(change: DbTransaction, name: string): Promise<void> {
  await change.deleteFrom("namedRecord").where("name", "=", name).execute();
}

/** Deletes the records whose names start with `prefix` and match the SQL LIKE pattern, in one statement. */
export async function deleteRecords(change: DbTransaction, prefix: string, pattern: string): Promise<void> {
  await change
    .deleteFrom("namedRecord")
    .where("name", ">=", prefix)
    .where("name", "<", prefix + LAST_CHARACTER)
    .where("name", "like", pattern)
    .execute();
}

/** Returns the records whose names start with `prefix`, in name order. `page.after` is a complete name. */
export async function listRecords<Value>(
  read: DbReader,
  prefix: string,
  page?: { readonly limit: number; readonly after?: string },
): Promise<readonly NamedRecord<Value>[]> {
  const query = read
    .selectFrom("namedRecord")
    .selectAll()
    .where("name", page?.after === undefined ? ">=" : ">", page?.after ?? prefix)
    .where("name", "<", prefix + LAST_CHARACTER)
    .orderBy("name");
  const rows = await (page === undefined ? query : query.limit(page.limit)).execute();
  return rows.map(({ name, value }) => ({ name, value: JSON.parse(value) as Value }));
}
