/** Defines a view: its columns, their meaning and how each is computed. `docs/reference/sql.md` is generated from the definitions. */

import type { Invocation, StoreReader, Tables } from "@holdfast/engine";

import { truncateForDetail } from "../base/truncation.ts";
import type { LazyJournal } from "./journal-reader.ts";
import type { ColumnType, SqlCellInput } from "./sqlite-cell.ts";

/** The engine's rows as of one commit. View columns are computed from them. */
export interface SnapshotRows {
  readonly tables: Tables;
  /** If true, error messages must be redacted. */
  readonly hidesPayloads: boolean;
  /** The encoded rows. */
  readonly store: StoreReader;
  /** Returns an invocation by its row number in the store. */
  invocation(number: number): Readonly<Invocation>;
  journal(number: number): LazyJournal;
}

export type ViewColumn<Row> = {
  readonly name: string;
  readonly type: ColumnType;
  readonly meaning: string;
  /** True if the column contains inputs, results or state, which are hidden from the viewer role. */
  readonly isPayload?: boolean;
} & (
  | {
      /** SQL over the store's tables. SQLite evaluates it without decoding the row, and uses an index if there is one. */
      readonly sql: string;
    }
  | {
      /** Computes the value from the decoded row. Called only for rows and columns that the statement needs. */
      readonly read: ReadCell<Row>;
    }
);

type ReadCell<Row> = (row: Row, snapshot: SnapshotRows) => SqlCellInput;

export function sqlColumn(name: string, type: ColumnType, meaning: string, sql: string): ViewColumn<unknown> {
  return { name, type, meaning, sql };
}

export function column<Row>(
  name: string,
  type: ColumnType,
  meaning: string,
  read: ReadCell<Row>,
): ViewColumn<Row> {
  return { name, type, meaning, read };
}

export type ViewRowSource = {
  /** The contents of the FROM and WHERE clauses. */
  readonly from: string;
  readonly where?: string;
  /** The SQL for columns that differ in this branch of the view. */
  readonly columns?: Readonly<Record<string, string>>;
};

/**
 * The sources of a view's rows. With the single branch `whole`, SQLite applies ORDER BY and LIMIT before it computes the
 * columns that appear only in the output. With `byStatus`, SQLite reads only the branches that can contain the requested
 * status. `byText` has only the rows that contain the text for which the statement searches.
 */
export type ViewRowSources = {
  readonly whole: ViewRowSource;
  readonly byText?: ViewRowSource;
  readonly byStatus?: readonly ViewRowSource[];
};

export type ViewDefinition<Row> = {
  readonly name: string;
  readonly meaning: string;
  readonly columns: ReadonlyArray<ViewColumn<Row>>;
  readonly branches: ViewRowSources;
  /** SQL expressions that identify a row. Their values are passed to `find`. */
  readonly row: readonly string[];
  readonly find: (snapshot: SnapshotRows, ...row: ReadonlyArray<string | number>) => Row;
};

/** A view with its row type erased. */
export type SqlView = Omit<ViewDefinition<never>, "find"> & {
  /** Returns the SQL for a column that needs no decoding, and undefined for other columns. */
  readonly sqlOf: (index: number) => string | undefined;
  /** Computes a column for the row with these identifying values. */
  readonly read: (snapshot: SnapshotRows, index: number, row: ReadonlyArray<string | number>) => SqlCellInput;
};

export function defineView<Row>(view: ViewDefinition<Row>): SqlView {
  const { columns, find } = view;
  return {
    ...view,
    sqlOf: (index) => {
      const found = columns[index];
      return found !== undefined && "sql" in found ? found.sql : undefined;
    },
    read: (snapshot, index, row) => {
      const found = columns[index];
      if (found === undefined || !("read" in found)) return undefined;
      const value = found.read(find(snapshot, ...row), snapshot);
      // Do not truncate payloads, because users select them to see them in full. Do not truncate JSON either, because the
      // strings in it are already truncated.
      const isComplete =
        found.type !== "text" || found.isPayload === true || /_json$|^tags$/.test(found.name);
      return typeof value === "string" && !isComplete ? truncateForDetail(value) : value;
    },
  };
}

/** Asserts that a row that the statement has just read still exists. */
export function requireRow<Value>(value: Value | undefined): Value {
  if (value === undefined) throw new Error("A row was removed from the store while the query was reading it");
  return value;
}
