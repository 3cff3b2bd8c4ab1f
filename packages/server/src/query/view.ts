/** Definition of a view: its columns with their meaning, and how each is computed. `docs/sql.md` is generated from this. */

import { detailed } from "../base/shown-length.ts";
import type { ColumnType, Readable } from "./cell.ts";
import type { SnapshotRows } from "./snapshot-rows.ts";

export type ColumnOf<Row> = {
  readonly name: string;
  readonly type: ColumnType;
  readonly meaning: string;
  /** It holds inputs, results or state, which viewers do not see. */
  readonly isPayload?: boolean;
} & (
  | {
      /** SQL over the store's tables. SQLite evaluates it without decoding the row, and uses an index if there is one. */
      readonly sql: string;
    }
  | {
      /** Computes the value from the decoded row. Called only for rows and columns that the statement needs. */
      readonly read: (row: Row, snapshot: SnapshotRows) => Readable;
    }
);

export type Branch = {
  /** Contents of FROM and WHERE. */
  readonly from: string;
  readonly where?: string;
  /** SQL of columns that differ in this branch of the view. */
  readonly columns?: Readonly<Record<string, string>>;
};

/**
 * Sources of a view's rows. With one branch, SQLite sorts and limits before it computes columns that are only shown. With several
 * branches, one per status, it only reads those that can have the requested status.
 */
export type Branches = { readonly whole: Branch; readonly byStatus?: readonly Branch[] };

export type ViewOf<Row> = {
  readonly name: string;
  readonly meaning: string;
  readonly columns: ReadonlyArray<ColumnOf<Row>>;
  readonly branches: Branches;
  /** SQL expressions that identify a row, for `find`. */
  readonly row: readonly string[];
  readonly find: (snapshot: SnapshotRows, ...row: ReadonlyArray<string | number>) => Row;
};

/** A view without its row type. */
export type View = {
  readonly name: string;
  readonly meaning: string;
  readonly columns: ReadonlyArray<{
    readonly name: string;
    readonly type: ColumnType;
    readonly meaning: string;
    readonly isPayload?: boolean;
  }>;
  readonly branches: Branches;
  readonly row: readonly string[];
  /** SQL of a column that needs no decoding, otherwise undefined. */
  readonly sqlOf: (index: number) => string | undefined;
  /** Computes a column for the row with these identifying values. */
  readonly read: (snapshot: SnapshotRows, index: number, row: ReadonlyArray<string | number>) => Readable;
};

export function defineView<Row>(view: ViewOf<Row>): View {
  const { columns, find } = view;
  return {
    ...view,
    sqlOf: (index) => {
      const column = columns[index];
      return column !== undefined && "sql" in column ? column.sql : undefined;
    },
    read: (snapshot, index, row) => {
      const column = columns[index];
      if (column === undefined || !("read" in column)) return undefined;
      const value = column.read(find(snapshot, ...row), snapshot);
      // Who names a payload wants all of it, and JSON has shortened the texts within it.
      const isWhole =
        column.type !== "text" || column.isPayload === true || /_json$|^tags$/.test(column.name);
      return typeof value === "string" && !isWhole ? detailed(value) : value;
    },
  };
}
