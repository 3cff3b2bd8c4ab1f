/** CAN-5: A kill ends every descendant, however many slices it takes. None of them starts an attempt or records a command. */

import { isCommandType } from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import type { Checker, Monitor } from "./monitor.ts";

const ID = "CAN-5";

export class KillMonitor implements Monitor {
  readonly ids = [ID];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  /** The descendants of killed invocations that are still in flight, with their attempt at the time of the kill. */
  readonly #remaining = new Map<InvocationHistory, number>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ killed, appended }: AppliedRecord): void {
    for (const { account, entry } of appended) {
      if (this.#remaining.has(account) && isCommandType(entry.type))
        this.#checker.breaks(ID, `${account.id} recorded a command after its ancestor was killed`);
    }
    for (const id of killed) {
      const account = this.#durable.account(id);
      if (account !== undefined) this.#remaining.set(account, account.attempt);
    }
    for (const [account, attempt] of this.#remaining) {
      const hasEnded = account.outcome !== undefined;
      this.#checker.holds(
        ID,
        hasEnded || account.attempt === attempt,
        () => `${account.id} started an attempt after its ancestor was killed`,
      );
      if (hasEnded) this.#remaining.delete(account);
    }
  }

  atRest(): void {
    for (const { id } of this.#remaining.keys())
      this.#checker.breaks(ID, `${id} survived the kill of its ancestor`);
  }
}
