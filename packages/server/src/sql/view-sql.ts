/** Creates the SQL views from the view definitions. */

import { randomBytes } from "node:crypto";
import type { DatabaseSync } from "node:sqlite";

import { CALLER_ID_SQL } from "./caller-id-column.ts";
import type { ColumnType } from "./sqlite-cell.ts";
import type { ViewRowSource, SqlView } from "./view.ts";
import { sqlViews } from "./views/views.ts";

/** The names that Restate's query engine uses for these types. */
const TYPE_NAMES: Readonly<Record<ColumnType, string>> = {
  text: "Utf8",
  integer: "UInt32",
  unsigned: "UInt64",
  boolean: "Boolean",
  instant: 'Timestamp(ms, "UTC")',
  duration: "Duration(ms)",
  binary: "Binary",
  integers: "List(UInt32)",
  texts: "List(Utf8)",
};

export const CALLER_ID_COLUMN = "invoked_by_id";
const INFORMATION_TABLES = "information_schema_tables";
const INFORMATION_COLUMNS = "information_schema_columns";

export const PUBLIC_VIEWS: ReadonlySet<string> = new Set([
  ...sqlViews.map(({ name }) => name),
  INFORMATION_TABLES,
  INFORMATION_COLUMNS,
]);

/**
 * Returns a prefix for the internal views, which may read the store. It is random, because a statement could otherwise
 * define a WITH clause with the same name and gain that view's access.
 */
export function internalViewPrefix(): string {
  return `q${randomBytes(12).toString("hex")}_`;
}

/** The filters that a statement uses. Specialized view definitions answer these faster. */
export type QueryFilterUsage = {
  /** True if the statement filters by a status that few invocations have. */
  readonly byStatus: boolean;
  /** True if the statement looks up invocations by their caller. */
  readonly byCaller: boolean;
  /** The text for which the statement searches the retained data. */
  readonly byText?: string | undefined;
};

type ViewOptions = { readonly searched: QueryFilterUsage; readonly hidesPayloads: boolean };

/**
 * Creates the views. The functions named by `viewSqlFunctionName` must already be defined. Call this in the same transaction as the
 * user's statement.
 */
export function createViews(database: DatabaseSync, prefix: string, options: ViewOptions): void {
  const { byStatus, byCaller, byText } = options.searched;
  if (byCaller) database.exec(CALLERS);
  for (const view of sqlViews) {
    const { whole, byStatus: several, byText: matching = whole } = view.branches;
    const branches = byStatus && several !== undefined ? several : [byText === undefined ? whole : matching];
    const selects = branches.map((branch) =>
      selectOf(view, byCaller ? withCallers(view, branch) : branch, options.hidesPayloads),
    );
    database.exec(`CREATE TEMP VIEW "${prefix}${view.name}" AS ${selects.join(" UNION ALL ")}`);
    database.exec(`CREATE TEMP VIEW "${view.name}" AS SELECT * FROM "${prefix}${view.name}"`);
  }
  database.exec(`CREATE TEMP VIEW ${INFORMATION_TABLES} AS ${informationTables()}`);
  database.exec(`CREATE TEMP VIEW ${INFORMATION_COLUMNS} AS ${informationColumns()}`);
}

/**
 * Builds a temporary indexed table of all invocations' callers for one statement. Without it, a search by caller would
 * decode every row, and a recursive search would do so for each invocation that it finds.
 */
const CALLERS = `
  CREATE TEMP TABLE callers (number INTEGER PRIMARY KEY, caller TEXT NOT NULL);
  INSERT INTO callers SELECT number, caller FROM (
    SELECT i.number, ${CALLER_ID_SQL} AS caller
    FROM main.invocations AS i JOIN main.invocation_groups AS g ON g.id = i.group_id)
  WHERE caller IS NOT NULL;
  CREATE INDEX callers_by_caller ON callers (caller);`;

function withCallers(view: SqlView, branch: ViewRowSource): ViewRowSource {
  if (!view.columns.some(({ name }) => name === CALLER_ID_COLUMN)) return branch;
  return {
    ...branch,
    from: `${branch.from} LEFT JOIN temp.callers AS c ON c.number = i.number`,
    columns: { ...branch.columns, [CALLER_ID_COLUMN]: "c.caller" },
  };
}

/** Names the SQL function of a view. Its arguments are the column index and the values that identify the row. */
export function viewSqlFunctionName(view: SqlView): string {
  return `holdfast_${view.name}`;
}

function selectOf(view: SqlView, branch: ViewRowSource, hidesPayloads: boolean): string {
  const columns = view.columns.map(({ name, isPayload = false }, index) => {
    if (isPayload && hidesPayloads) return `NULL AS "${name}"`;
    const call = `${viewSqlFunctionName(view)}(${[index, ...view.row].join(", ")})`;
    return `${branch.columns?.[name] ?? view.sqlOf(index) ?? call} AS "${name}"`;
  });
  return `SELECT ${columns.join(", ")} FROM ${branch.from}${branch.where === undefined ? "" : ` WHERE ${branch.where}`}`;
}

/**
 * Returns the select list that reads a copy of a view's columns. SQLite converts a computed number when it is compared with
 * text, but not a stored one. The unary plus makes a stored number behave like a computed one.
 */
export function viewCopySelectList(viewName: string, names: readonly string[]): string {
  const view = sqlViews.find(({ name }) => name === viewName);
  const list = view?.columns.flatMap(({ name, type }, index) => {
    if (!names.includes(name)) return [];
    const isNumber = type === "integer" || type === "unsigned" || type === "boolean";
    const isStored = /^\w+\.\w+$/.test(view.sqlOf(index) ?? "");
    return [`${isNumber && !isStored ? "+" : ""}"${name}" AS "${name}"`];
  });
  return list === undefined || list.length === 0 ? "*" : list.join(", ");
}

function informationTables(): string {
  const rows = sqlViews.map(({ name }) => `('restate', 'public', ${quoted(name)}, 'VIEW')`);
  return `SELECT column1 AS table_catalog, column2 AS table_schema, column3 AS table_name, column4 AS table_type
    FROM (VALUES ${rows.join(", ")})`;
}

function informationColumns(): string {
  const rows = sqlViews.flatMap((view) =>
    view.columns.map(({ name, type, meaning }, index) => {
      const texts = [view.name, name].map(quoted).join(", ");
      return `('restate', 'public', ${texts}, ${index + 1}, ${quoted(TYPE_NAMES[type])}, 'YES', ${quoted(meaning)})`;
    }),
  );
  return `SELECT column1 AS table_catalog, column2 AS table_schema, column3 AS table_name, column4 AS column_name,
    column5 AS ordinal_position, column6 AS data_type, column7 AS is_nullable, column8 AS description FROM (VALUES ${rows.join(", ")})`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}
