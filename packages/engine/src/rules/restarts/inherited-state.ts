/** Lets a restart repeat the original's state updates without applying them twice. See `RestartStateBasis`. */
import { decodeBase64, type InheritedCommand } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { RestartInheritance } from "../../restart-inheritance.ts";
import type { Invocation } from "../../rows.ts";

type State = ReadonlyMap<string, Uint8Array>;

/** Returns the state as the invocation's handler reads it. */
export function stateSeenByHandler(
  { inherited }: Readonly<Invocation>,
  state: State | undefined,
): State | undefined {
  if (inherited?.state?.earlier === undefined) return state;
  const { earlier, changed = [] } = inherited.state;
  const visible = new Map(state);
  for (const { name, value } of earlier) {
    if (changed.includes(name)) continue;
    if (value === undefined) visible.delete(name);
    else visible.set(name, must(decodeBase64(value), "earlier value of a state entry"));
  }
  return visible;
}

/** Call when the invocation writes the entry `name`, or all entries. */
export function dropInheritedValue(row: Invocation, name?: string): void {
  const { inherited } = row;
  if (inherited?.state?.earlier === undefined) return;
  const earlier = inherited.state.earlier.filter((each) => name !== undefined && each.name !== name);
  row.inherited = { ...inherited, state: { ...inherited.state, earlier } };
}

/** Returns the commands that the SDK must not perform again. */
export function inheritedCommands({ kept = [], state }: RestartInheritance): readonly InheritedCommand[] {
  const { writes = [], changed = [] } = state ?? {};
  const entries = new Set(changed);
  const skipped = writes.filter(({ entry }) => entries.has(entry));
  return [...kept, ...skipped.map(({ identity, occurrence }) => ({ identity, occurrence }))];
}
