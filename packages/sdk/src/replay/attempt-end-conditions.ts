/**
 * Tracks whether a session has to call `decideSdkAttemptEnd`. That function reads all pending operations, so calling it after each
 * result of a fan-out would take quadratic time.
 */
import type { SuspendMode, SuspensionFlags } from "@holdfast/protocol";

import type { AttemptWaitState } from "./suspension.ts";

export class AttemptEndConditions {
  /** True if the engine has requested a suspension that applies to the rest of the attempt. */
  #isRequested = false;
  /** The early suspension request since the last live notification, if there was one. */
  #early: SuspendMode | undefined = undefined;
  /** True once a long wait or a failed step allows the attempt to end without a request. */
  #hasReason = false;
  /** Returns true while one particular step or operation keeps the attempt running. */
  #blocker: (() => boolean) | undefined = undefined;

  get mayEnd(): boolean {
    return this.#isRequested || this.#hasReason || this.#early !== undefined;
  }

  get hasBlocker(): boolean {
    return this.#blocker?.() === true;
  }

  request(early: SuspendMode | undefined): void {
    this.#isRequested ||= early === undefined;
    this.#early = early;
    this.clearBlocker();
  }

  /** Call when a live notification arrives. */
  notified(): void {
    this.#early = undefined;
  }

  recordReason(): void {
    this.#hasReason = true;
  }

  /** Returns whether a request applies, given the result of `DurableOperationTable.isBlockedOn`. */
  evaluate(isBlocked: boolean): { readonly isRequested: boolean; readonly flags?: SuspensionFlags } {
    if (this.#isRequested || this.#early === undefined) return { isRequested: this.#isRequested };
    // Even a blocked handler may have another branch that awaits a promise that is not from `ctx`.
    if (isBlocked) return { isRequested: true, flags: { isProvisional: true, isBlocked } };
    if (this.#early === "if-blocked") return { isRequested: false };
    return { isRequested: true, flags: { isProvisional: true } };
  }

  /** Call when a step fails or is deferred. Either can end the attempt regardless of the other operations. */
  clearBlocker(): void {
    this.#blocker = undefined;
  }

  /** Remembers a running step, or else a wait that ends the attempt only on request. */
  findBlocker({ active, awaited, environment }: AttemptWaitState): void {
    this.clearBlocker();
    if (active.some(({ failure, state }) => failure !== undefined || state === "put off")) return;
    const running = middleItem(active.filter(({ state }) => state === "running"));
    if (running !== undefined) {
      this.#blocker = () => running.state === "running";
    } else if (!this.#isRequested && this.#early === undefined) {
      const longFrom = environment.elapsed() + (environment.heldSleepMs ?? environment.suspendSleepMs);
      const wait = middleItem(
        awaited.filter(({ kind, endsAt }) => (kind === "sleep" ? endsAt < longFrom : kind !== "run")),
      );
      if (wait !== undefined) this.#blocker = () => !wait.isSettled;
    }
  }
}

/** About half of the items complete before the middle one, whether they complete in order, in reverse or at random. */
function middleItem<Item>(items: readonly Item[]): Item | undefined {
  return items[items.length >> 1];
}
