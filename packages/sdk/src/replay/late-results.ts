/**
 * Keeps the values that step functions return after their abort, until an attempt can record them for the undo. The attempt that
 * started such a function may have ended, so the store belongs to the process.
 */
import type { StartMessage } from "@holdfast/protocol";

/** An invocation that continues in another process never removes its entry, so the oldest entries are evicted. */
const INVOCATIONS_MAX = 1_000;

type InvocationAddress = Pick<StartMessage, "deployment" | "invocationId">;

export class LateResultStore {
  /** The values of each invocation, by the completion id of their step. */
  readonly #values = new Map<string, Map<number, unknown>>();

  add(invocation: InvocationAddress, completionId: number, value: unknown): void {
    const key = keyOf(invocation);
    this.#values.set(key, (this.#values.get(key) ?? new Map<number, unknown>()).set(completionId, value));
    if (this.#values.size > INVOCATIONS_MAX) this.#values.delete(this.#values.keys().next().value ?? "");
  }

  get(invocation: InvocationAddress, completionId: number): unknown {
    return this.#values.size === 0 ? undefined : this.#values.get(keyOf(invocation))?.get(completionId);
  }

  /** Call when the invocation completes. Until then, a lost connection can lose the note that records a value. */
  forget(invocation: InvocationAddress): void {
    if (this.#values.size > 0) this.#values.delete(keyOf(invocation));
  }
}

/** Workflows have the same invocation ids in every engine, but deployment ids differ. */
function keyOf({ deployment, invocationId }: InvocationAddress): string {
  return `${deployment}/${invocationId}`;
}
