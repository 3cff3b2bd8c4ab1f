/** Reads the few fields of an invocation that determine its place in a call tree, from any partition. */

import { observedFailure, type Invocation } from "@holdfast/engine";

import { callOwners, type EngineAccess, type Procedure } from "../../../runtime/index.ts";
import { CALLEE_PRIORITY } from "./callees.ts";

export type TreeRow = Pick<Invocation, "id" | "createdAt" | "modifiedAt" | "journalLength"> & {
  readonly service: string;
  readonly handler: string;
  readonly caller: string | undefined;
  readonly priority: number;
};

export const READ_TREE_ROWS: Procedure<
  { readonly ids: readonly string[] },
  ReadonlyMap<string, TreeRow | undefined>
> = {
  name: "admin.tree-rows",
  async run(engine, { ids }) {
    const rows = new Map<string, TreeRow | undefined>();
    for (const id of ids) rows.set(id, await readRow(engine, id));
    return rows;
  },
};

export class TreeRows {
  readonly #engine: EngineAccess;
  readonly #remote = new Map<string, TreeRow | undefined>();

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  async get(id: string): Promise<TreeRow | undefined> {
    if (!this.#isRemote(id)) return readRow(this.#engine, id);
    await this.prefetch([id]);
    return this.#remote.get(id);
  }

  /** Reads the rows of other partitions with one request for each partition. */
  async prefetch(ids: Iterable<string>): Promise<void> {
    const missing = [...ids].filter((id) => this.#isRemote(id) && !this.#remote.has(id));
    for (const [id, row] of await callOwners(this.#engine, missing, READ_TREE_ROWS, {}))
      this.#remote.set(id, row);
  }

  #isRemote(id: string): boolean {
    return this.#engine.tables.partitions.remoteOwnerOf(id) !== undefined;
  }
}

async function readRow(engine: EngineAccess, id: string): Promise<TreeRow | undefined> {
  await engine.pause();
  const row = engine.tables.invocations.get(id);
  if (row === undefined) return undefined;
  const { createdAt, modifiedAt, journalLength, source } = row;
  const { service, handler } = row.target;
  const caller = source.kind === "invocation" ? source.id : undefined;
  return { id, createdAt, modifiedAt, journalLength, service, handler, caller, priority: priorityOf(row) };
}

/** Returns the message of the invocation's failure, or undefined if it is not failing. */
export function failureMessage(row: Readonly<Invocation>): string | undefined {
  // The journal only tells where an invocation failed, which the tree does not show.
  return observedFailure(row, () => [])?.message;
}

function priorityOf(row: Readonly<Invocation>): number {
  if (row.status === "paused" || failureMessage(row) !== undefined) return CALLEE_PRIORITY.failed;
  return row.status === "completed" ? CALLEE_PRIORITY.other : CALLEE_PRIORITY.inFlight;
}
