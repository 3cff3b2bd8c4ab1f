/** Models the validation of inherited state at the lock (docs/reference/restarts.md). */

import { digestStateValue, digestStateKeys, type InheritedStateRead } from "@holdfast/engine";

import type { ModelInvocation, ModelState } from "./model-state.ts";

/** Stores which entries have changed, and returns true if the invocation must not start. */
export function checkOutdated(state: ModelState, invocation: ModelInvocation): boolean {
  const { inherited, attempt, target } = invocation;
  if (inherited?.state === undefined || attempt > 0) return false;
  const object = state.object(target);
  const differs = (expected: InheritedStateRead): boolean => {
    if (expected.kind === "keys") return expected.digest !== digestStateKeys(object.state.keys());
    if (expected.kind === "value" && expected.digest === "" && object.lists.has(expected.name)) return true;
    if (expected.kind === "value")
      return expected.digest !== digestStateValue(object.state.get(expected.name));
    const list = object.lists.get(expected.name);
    return expected.length !== (list?.items.length ?? 0) || ![0, list?.id].includes(expected.id);
  };
  const changed = [...new Set(inherited.state.expected.filter(differs).map(({ name }) => name))];
  invocation.inherited = { ...inherited, state: { ...inherited.state, changed } };
  return (
    !inherited.state.rereads &&
    inherited.state.expected.some((each) => !("isUnread" in each) && differs(each))
  );
}

/** Returns the state that the handler reads: an unchanged entry has its earlier value until the invocation writes it. */
export function stateFor(state: ModelState, { inherited, target }: ModelInvocation): Map<string, Uint8Array> {
  const { earlier = [], changed = [] } = inherited?.state ?? {};
  const unchanged = earlier.filter(({ name }) => !changed.includes(name));
  const current = [...state.object(target).state].filter(
    ([key]) => !unchanged.some(({ name }) => name === key),
  );
  const restored = unchanged.flatMap(({ name, value }) =>
    value === undefined ? [] : [[name, new Uint8Array(Buffer.from(value, "base64"))] as const],
  );
  return new Map([...current, ...restored]);
}

export function recordWrite(invocation: ModelInvocation, key: string | undefined): void {
  const { inherited } = invocation;
  if (inherited?.state?.earlier === undefined) return;
  const earlier = key === undefined ? [] : inherited.state.earlier.filter(({ name }) => name !== key);
  invocation.inherited = { ...inherited, state: { ...inherited.state, earlier } };
}
