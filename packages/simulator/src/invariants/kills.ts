/** CAN-5: A kill ends every descendant, however many slices it takes. None of them starts an attempt or records a command. */

import { isCommandType } from "@holdfast/protocol";

import type { Account, DurableFold, Step } from "./durable-fold.ts";
import type { Judge, Monitor } from "./monitor.ts";

const ID = "CAN-5";

export class KillMonitor implements Monitor {
  readonly ids = [ID];
  readonly #judge: Judge;
  readonly #fold: DurableFold;
  /** The descendants of killed invocations that are still in flight, with their attempt at the time of the kill. */
  readonly #remaining = new Map<Account, number>();

  constructor(judge: Judge, fold: DurableFold) {
    this.#judge = judge;
    this.#fold = fold;
  }

  follow({ killed, appended }: Step): void {
    for (const { account, entry } of appended) {
      if (this.#remaining.has(account) && isCommandType(entry.type))
        this.#judge.breaks(ID, `${account.id} recorded a command after its ancestor was killed`);
    }
    for (const id of killed) {
      const account = this.#fold.account(id);
      if (account !== undefined) this.#remaining.set(account, account.attempt);
    }
    for (const [account, attempt] of this.#remaining) {
      const hasEnded = account.outcome !== undefined;
      this.#judge.holds(
        ID,
        hasEnded || account.attempt === attempt,
        () => `${account.id} started an attempt after its ancestor was killed`,
      );
      if (hasEnded) this.#remaining.delete(account);
    }
  }

  atRest(): void {
    for (const { id } of this.#remaining.keys())
      this.#judge.breaks(ID, `${id} survived the kill of its ancestor`);
  }
}
