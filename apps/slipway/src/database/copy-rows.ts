/** Copies all rows between two databases that have the same schema. The databases may use different engines. */

import { sql, type Kysely } from "kysely";

import { SlipwayDb, openSqliteDialect, readMigrations, type DbReader } from "./database.ts";

const PAGE_ROWS = 200;
/** The maximum size of one INSERT statement, unless a single row is larger. */
const STATEMENT_CHARACTERS_MAX = 250_000;

type Row = Record<string, unknown>;
/** A query builder that uses the database's own table and column names. */
type Plain = Kysely<Record<string, Row>>;

interface Table {
  readonly name: string;
  readonly key: readonly string[];
  readonly columns: readonly string[];
}

/** Replaces all rows of `to` and returns the number of rows copied. The caller must prevent other writes to both databases. */
export async function replaceDbRows(from: DbReader, to: DbReader): Promise<number> {
  const tables = await allTables(from);
  const target = plain(to);
  for (const { name } of tables.toReversed()) await target.deleteFrom(name).execute();
  let count = 0;
  for (const table of tables) {
    for await (const page of readPages(from, table)) {
      for (const rows of toBatches(page)) await target.insertInto(table.name).values(rows).execute();
      count += page.length;
    }
  }
  return count;
}

/** Compares every value. Returns the name of a table that differs, if there is one. */
export async function findDifferingTable(one: DbReader, other: DbReader): Promise<string | undefined> {
  for (const table of await allTables(one)) {
    const others = readPages(other, table);
    for await (const page of readPages(one, table)) {
      const { value: same = [] } = await others.next();
      const isEqual = (row: Row, index: number): boolean =>
        Object.keys(row).every((column) => row[column] === same[index]?.[column]);
      if (page.length !== same.length || !page.every(isEqual)) return table.name;
    }
    if ((await others.next()).done !== true) return table.name;
  }
  return undefined;
}

/**
 * Lists the tables by running the migrations of `reader` on an empty in-memory database. This finds every table and orders each one
 * after the tables that it references.
 */
async function allTables(reader: DbReader): Promise<readonly Table[]> {
  const migrations = await readMigrations(reader);
  await using empty = await SlipwayDb.open(openSqliteDialect(":memory:"), { migrations });
  const { rows } = await sql<{ name: string; column: string; pk: number }>`
    select t.name, c.name as "column", c.pk from sqlite_master t, pragma_table_info(t.name) c
    where t.type = 'table' and t.name not like 'kysely%' order by t.rowid, c.pk`.execute(empty.read);
  return [...Map.groupBy(rows, ({ name }) => name)].map(([name, columns]) => ({
    name,
    key: columns.filter(({ pk }) => pk > 0).map(({ column }) => column),
    columns: columns.map(({ column }) => column),
  }));
}

/** Yields a table's rows in pages, in key order. Every supported database orders keys bytewise. */
async function* readPages(reader: DbReader, table: Table): AsyncGenerator<readonly Row[], undefined> {
  const { name, key } = table;
  // An interrupted migration in MySQL may have added other columns.
  let all = plain(reader).selectFrom(name).select(table.columns).limit(PAGE_ROWS);
  for (const column of key) all = all.orderBy(column);
  const [first = ""] = key;
  for (let page = await all.execute(); page.length > 0;) {
    yield page;
    const last = page.at(-1) ?? {};
    const [columns, values] = [key.map((each) => sql.ref(each)), key.map((each) => last[each])];
    page = await all
      .where(first, ">=", last[first]) // MariaDB does not use an index for the tuple comparison below.
      .where(sql<boolean>`(${sql.join(columns)}) > (${sql.join(values)})`)
      .execute();
  }
}

function* toBatches(page: readonly Row[]): Generator<readonly Row[]> {
  let batch: Row[] = [];
  let characters = 0;
  for (const row of page) {
    const own = Object.values(row).reduce((sum: number, value) => sum + String(value).length, 0);
    if (batch.length > 0 && characters + own > STATEMENT_CHARACTERS_MAX) {
      yield batch;
      [batch, characters] = [[], 0];
    }
    batch.push({ ...row });
    characters += own;
  }
  yield batch;
}

function plain(reader: DbReader): Plain {
  return reader.withoutPlugins() as unknown as Plain;
}

/** Copies the rows into a new SQLite file with the same schema. Leaves no WAL or shared-memory files behind. */
export async function copyDatabaseToSqlite(from: DbReader, path: string): Promise<number> {
  await using file = await SlipwayDb.open(openSqliteDialect(path), {
    migrations: await readMigrations(from),
  });
  return await file.change((change) => replaceDbRows(from, change));
}
