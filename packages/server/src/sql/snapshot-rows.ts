import type { Invocation, Tables } from "@holdfast/engine";

import type { LazyJournal } from "./journal-reader.ts";

/** The engine's rows as of one commit. View columns are computed from them. */
export interface SnapshotRows {
  readonly tables: Tables;
  /** Returns an invocation by its row number in the store. */
  invocation(number: number): Readonly<Invocation>;
  journal(number: number): LazyJournal;
}
