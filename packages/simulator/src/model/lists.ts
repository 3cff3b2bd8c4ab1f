/**
 * Models the lists of objects and workflows (docs/guides/state.md). A read records only a range. A list therefore exists for
 * as long as its key has it or a journal contains a read of it. The limits of one read are not modeled.
 */

import { encodeListReadResult, type AppendListCommand, type ReadListCommand } from "@holdfast/protocol";

import { completeCommand } from "./lifecycle.ts";
import { Unacceptable, type ModelInvocation, type ModelState } from "./model-state.ts";
import { countStateChange } from "./state-versions.ts";
import { storedBytes, type ModelList } from "./stream-state.ts";

export function appendList(
  state: ModelState,
  { target }: ModelInvocation,
  { key, items }: AppendListCommand,
  record: () => void,
): void {
  const object = state.object(target);
  const known = object.lists.get(key);
  const added = items.reduce((sum, { length }) => sum + length, 0);
  if (storedBytes(known?.items ?? []) + added > state.settings.stateBytesMax)
    throw new Unacceptable("message-too-large", true);
  record();
  if (items.length === 0) return;
  const list = known ?? { id: state.takeNumber(), items: [] };
  list.items.push(...items);
  object.lists.set(key, list);
  countStateChange(state, object);
}

export function readList(state: ModelState, invocation: ModelInvocation, command: ReadListCommand): void {
  const list = state.object(invocation.target).lists.get(command.key);
  const length = list?.items.length ?? 0;
  const skipped = Math.min(command.from, length);
  const from = command.isFromEnd ? length - skipped : skipped;
  const to = Math.min(length, from + command.limit);
  const isEmpty = list === undefined || from === to;
  if (!isEmpty) invocation.lists.add(list);
  const usesCache =
    !isEmpty && from >= command.cachedFrom && from < command.cachedTo && command.cachedTo <= length;
  const { cachedTo, cachedHash } = usesCache ? command : { cachedTo: 0, cachedHash: 0 };
  const range = { list: list?.id ?? 0, length, from, to, cachedTo, cachedHash, items: [], hash: 0 };
  completeCommand(state, invocation, command.completionId, {
    kind: "value",
    value: encodeListReadResult(range),
  });
}

/** Returns the lists that must be stored. */
export function listsIn({ objects, invocations }: ModelState): Set<ModelList> {
  return new Set([
    ...[...objects.values()].flatMap(({ lists }) => [...lists.values()]),
    ...[...invocations.values()].flatMap(({ journal, lists }) => (journal.length === 0 ? [] : [...lists])),
  ]);
}
