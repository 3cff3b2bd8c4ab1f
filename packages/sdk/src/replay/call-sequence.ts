/**
 * Counts the calls to one `ctx` method whose results depend on their order, and checks the names that the handler gives them.
 * A name may be added or removed. It may not change, or move to another position.
 */
import type { Header } from "@holdfast/protocol";

import type { PositionShift } from "./journal-mismatch.ts";

export class CallSequence {
  calls = 0;
  readonly #method: string;
  /** The number of calls before the last command. */
  #callsBefore = 0;
  /** The names of the calls since the last command, by 1-based position. */
  #names: Map<number, string> | undefined = undefined;
  /** The names that only the code, or only the journal, has at some position. A name in both sets has moved. */
  #unmatched: { readonly added: Set<string>; readonly removed: Set<string> } | undefined = undefined;

  constructor(method: string) {
    this.#method = method;
  }

  count(name: string | undefined): void {
    this.calls += 1;
    if (name !== undefined) (this.#names ??= new Map()).set(this.calls, name);
  }

  /** Appends the entries that a new command must record. */
  record(positions: Header[]): void {
    positions.push([this.#method, String(this.calls)]);
    for (const [position, name] of this.#takeNames() ?? []) positions.push([this.#keyOf(position), name]);
  }

  /** Compares the names of the calls since the last command with the entries of the next recorded command. */
  compare(recorded: ReadonlyMap<string, string>): PositionShift | undefined {
    const first = this.#callsBefore + 1;
    const names = this.#takeNames();
    for (let position = first; position <= this.calls; position++) {
      const [before, now] = [recorded.get(this.#keyOf(position)), names?.get(position)];
      if (before === now || this.#accepts(before, now)) continue;
      return {
        change: `reorders or renames the calls to ctx.${this.#method}`,
        detail: `call ${position}: ${format(before)} recorded, ${format(now)} now`,
        isReordered: true,
      };
    }
    return undefined;
  }

  #accepts(before: string | undefined, now: string | undefined): boolean {
    if (before !== undefined && now !== undefined) return false;
    const { added, removed } = (this.#unmatched ??= { added: new Set(), removed: new Set() });
    const name = before ?? now ?? "";
    (before === undefined ? added : removed).add(name);
    return !(added.has(name) && removed.has(name));
  }

  #takeNames(): ReadonlyMap<number, string> | undefined {
    const names = this.#names;
    this.#names = undefined;
    this.#callsBefore = this.calls;
    return names;
  }

  #keyOf(position: number): string {
    return `${this.#method} ${position}`;
  }
}

function format(name: string | undefined): string {
  return name === undefined ? "no name" : JSON.stringify(name);
}
