/** Derives from a journal which state the invocation read, and how it left that state. */
import { isDeepStrictEqual } from "node:util";

import {
  diffStateKeys,
  digestStateValue,
  digestStateKeys,
  toObjectRowKey,
  type InheritedStateRead,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import { decodeListSlice, MessageType } from "@holdfast/protocol";

import type { JournalAnalysis } from "../journal/command-history.ts";
import { isStateRead, isStateWrite, type Step } from "../journal/journal-step.ts";

export type RestartStateUsage = {
  /** The reads, writes and appends of each entry or list, in order. The reads of the keys have the name "". */
  readonly uses: ReadonlyMap<string, readonly Step[]>;
  /** For each entry that the invocation or an earlier one has read, the value that they left. */
  readonly expected: ReadonlyMap<string, InheritedStateRead>;
  /** The same for the entries that they have only written. */
  readonly unread: ReadonlyMap<string, InheritedStateRead>;
  /** The entries in `unread` that have a different value now. */
  readonly overwritten: ReadonlySet<string>;
  /** The entries in `expected` that have a different value now. */
  readonly changed: ReadonlySet<string>;
};

export function stateKeyOf({ command }: Step): string {
  return "key" in command ? command.key : "";
}

export function changedStateKeys(
  tables: Tables,
  { row }: JournalAnalysis,
  expected: RestartStateUsage["expected"],
): readonly string[] {
  return expected.size === 0
    ? []
    : diffStateKeys(tables, tables.objects.get(toObjectRowKey(row.target)), [...expected.values()]);
}

export function* journaledState(tables: Tables, history: JournalAnalysis): PausableWork<RestartStateUsage> {
  const { row, steps } = history;
  const { expected: earlier = [], changed = [] } = row.inherited?.state ?? {};
  const inherited = new Map(earlier.map((each) => [each.name, each]));
  const uses = new Map<string, Step[]>(earlier.map(({ name }) => [name, []]));
  for (const step of steps) {
    yield 1;
    const { type } = step.command;
    if (type === MessageType.ClearAllState) for (const each of uses.values()) each.push(step);
    else if (
      isStateWrite(step) ||
      type === MessageType.AppendList ||
      (isStateRead(step) && step.doneAt < Infinity)
    ) {
      const each = uses.get(stateKeyOf(step)) ?? [];
      uses.set(stateKeyOf(step), each);
      each.push(step);
    }
  }
  const [expected, unread] = [new Map<string, InheritedStateRead>(), new Map<string, InheritedStateRead>()];
  const wasChanged = new Set(changed);
  for (const [name, each] of uses) {
    yield each.length;
    const hasRead = each.some(isStateRead);
    const old = inherited.get(name);
    let left = hasRead && (wasChanged.has(name) || name === "") ? undefined : old;
    // An inherited expectation already includes the copied commands.
    const own = left === undefined ? each : each.filter(({ attempt }) => attempt > 0);
    for (const step of own) if (step.command.isKept !== true) left = leftBy(step, name, left, steps);
    if (left?.kind === "value") left = { kind: "value", name, digest: left.digest };
    if (left !== undefined && (hasRead || (old !== undefined && !("isUnread" in old))))
      expected.set(name, left);
    else if (left?.kind === "value") unread.set(name, left);
  }
  return {
    uses,
    expected,
    unread,
    overwritten: new Set(changedStateKeys(tables, history, unread)),
    changed: new Set(changedStateKeys(tables, history, expected)),
  };
}

/** Returns true if a read saw something other than what the invocation left. */
export function readDiffersFromFinalState(read: Step, left: InheritedStateRead): boolean {
  return !isDeepStrictEqual(leftBy(read, left.name, undefined, []), left);
}

/** The first read decides, because a later one can return a value that the handler has not written yet. */
function leftBy(
  step: Step,
  name: string,
  before: InheritedStateRead | undefined,
  steps: readonly Step[],
): InheritedStateRead | undefined {
  const { command, value, keys } = step;
  if (keys !== undefined)
    return (
      before ?? { kind: "keys", name: "", digest: digestStateKeys(keysAfter(keys, steps.slice(step.index))) }
    );
  switch (command.type) {
    case MessageType.SetState:
      return { kind: "value", name, digest: digestStateValue(command.value) };
    case MessageType.ClearState:
    case MessageType.ClearAllState:
      if (before?.kind === "keys") return before;
      return before?.kind === "list" ? { ...before, id: 0, length: 0 } : { kind: "value", name, digest: "" };
    case MessageType.AppendList:
      if (before === undefined) return undefined;
      return {
        kind: "list",
        name,
        id: 0,
        ...(before.kind === "list" && before),
        length: (before.kind === "list" ? before.length : 0) + command.items.length,
      };
    case MessageType.ReadList: {
      const range = value && decodeListSlice(value);
      return before?.kind === "list"
        ? before
        : { kind: "list", name, id: range?.list ?? 0, length: range?.length ?? 0 };
    }
    default:
      return before ?? { kind: "value", name, digest: digestStateValue(value) };
  }
}

function keysAfter(keys: readonly string[], later: readonly Step[]): ReadonlySet<string> {
  const left = new Set(keys);
  for (const { command } of later) {
    if (command.isKept === true) continue;
    if (command.type === MessageType.SetState) left.add(command.key);
    else if (command.type === MessageType.ClearState) left.delete(command.key);
    else if (command.type === MessageType.ClearAllState) left.clear();
  }
  return left;
}
