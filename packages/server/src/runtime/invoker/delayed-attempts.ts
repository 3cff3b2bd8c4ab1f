/** A queue of attempts that the state machine has started, but for which the invoker has not opened a session yet. */
import { isCancelSignal, type DeliverNotificationEffect, type StartAttemptEffect } from "@holdfast/engine";

export type DelayedAttempt = {
  readonly effect: StartAttemptEffect;
  /** The entries that were recorded during the delay. They are delivered after the initial journal. */
  readonly missed: DeliverNotificationEffect[];
};

export class DelayedAttempts {
  /** By invocation ID, oldest first. */
  readonly #attempts = new Map<string, DelayedAttempt>();

  get size(): number {
    return this.#attempts.size;
  }

  add(effect: StartAttemptEffect): void {
    this.#attempts.set(effect.id, { effect, missed: [] });
  }

  remove(id: string, attempt: number): DelayedAttempt | undefined {
    const delayed = this.#attempts.get(id);
    if (delayed?.effect.attempt !== attempt) return undefined;
    this.#attempts.delete(id);
    return delayed;
  }

  /** Like `remove`, but leaves an attempt with the same number that a later invocation with the same ID has added. */
  removeEffect(effect: StartAttemptEffect): DelayedAttempt | undefined {
    return this.#attempts.get(effect.id)?.effect === effect
      ? this.remove(effect.id, effect.attempt)
      : undefined;
  }

  /**
   * Keeps an entry until its attempt starts. A cancel extends the attempt's initial journal instead. Returns false if the
   * attempt is not in this queue.
   */
  hold(delivery: DeliverNotificationEffect): boolean {
    const delayed = this.#attempts.get(delivery.id);
    if (delayed?.effect.attempt !== delivery.attempt) return false;
    delayed.missed.push(delivery);
    if (isCancelSignal(delivery.entry)) {
      // Include the cancel in the initial journal. Otherwise, the handler could start a step before it receives the cancel.
      const { start } = delayed.effect;
      Object.assign(start, { knownEntries: start.knownEntries + delayed.missed.splice(0).length });
    }
    return true;
  }

  /** Removes and yields attempts, oldest first, while `hasCapacity` returns true. Skips those for which `mustWait` is true. */
  *take(
    hasCapacity: () => boolean,
    mustWait?: (id: string) => boolean,
  ): Generator<DelayedAttempt, void, void> {
    for (const [id, delayed] of this.#attempts) {
      if (!hasCapacity()) return;
      if (mustWait?.(id) === true) continue;
      this.#attempts.delete(id);
      yield delayed;
    }
  }

  clear(): void {
    this.#attempts.clear();
  }
}
