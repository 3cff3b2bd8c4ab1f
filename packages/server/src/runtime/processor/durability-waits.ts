/** Callbacks that wait for a log position to become durable, without adding a record. */

import type { HoldfastError } from "@holdfast/protocol";

type Waiter = {
  readonly position: number;
  readonly tell: () => void;
  readonly refuse: (error: HoldfastError) => void;
};

export class DurabilityWaits {
  /**
   * The waiters, in order of arrival. They are notified in this order, so a waiter can be delayed by an earlier waiter that
   * needs a later position.
   */
  #waiters: Waiter[] = [];

  add(position: number, notify: () => void, reject: (error: HoldfastError) => void): void {
    this.#waiters.push({ position, tell: notify, refuse: reject });
  }

  /** Notifies the waiters that the log is durable up to this position. */
  reached(position: number): void {
    const [first] = this.#waiters;
    if (first === undefined || first.position > position) return;
    const later = this.#waiters.findIndex((waiter) => waiter.position > position);
    const told = this.#waiters.splice(0, later < 0 ? this.#waiters.length : later);
    for (const { tell } of told) tell();
  }

  rejectAll(error: HoldfastError): void {
    const rejected = this.#waiters;
    this.#waiters = [];
    for (const { refuse } of rejected) refuse(error);
  }
}
