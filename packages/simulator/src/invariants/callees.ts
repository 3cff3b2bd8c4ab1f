/**
 * CAN-6: A handler that fails has the results of all of its calls before its first undo step and its output, unless an operator
 * has ended the wait. No invocation waits forever for a cancelled callee that needs its key.
 */

import { isWaitingForCallees, toObjectRowKey } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor, FinalState } from "./monitor.ts";

const ID = "CAN-6";

export class CalleeMonitor implements Monitor {
  readonly ids = [ID];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  /** The completion ids of the calls without a result. */
  readonly #open = new Map<InvocationHistory, Set<number>>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ appended, record: { body }, outcome }: AppliedRecord): void {
    const isAbandoned = body.kind === "abandon-calls" && outcome.ok && outcome.detail?.unchanged !== true;
    const abandoned = isAbandoned ? this.#durable.account(body.id) : undefined;
    if (abandoned !== undefined) this.#open.delete(abandoned);
    for (const { account, entry } of appended) {
      const open = this.#open.get(account);
      if (open === undefined && entry.type !== MessageType.Call) continue;
      const message = messageOf(entry);
      if (message.type === MessageType.Call && message.cancellation !== undefined)
        this.#open.set(account, (open ?? new Set<number>()).add(message.completionId));
      if (message.type === MessageType.CallCompletion) open?.delete(message.completionId);
      const isEnding =
        (message.type === MessageType.Run && message.undoes !== undefined) ||
        (message.type === MessageType.Output && message.result.kind === "failure");
      // A restart and a growth copy entries that were checked when they were recorded.
      if (isEnding && body.kind === "attempt-messages")
        this.#checker.holds(ID, open?.size === 0, () => `${account.id} failed without waiting for its calls`);
    }
  }

  atRest({ tables }: FinalState): void {
    for (const [, { status, target, source }] of tables.invocations.all()) {
      const id = status === "queued" ? tables.objects.get(toObjectRowKey(target))?.holder : undefined;
      const holder = tables.invocations.get(id ?? "");
      if (holder === undefined || !isWaitingForCallees(holder)) continue;
      if ([...holder.open.values()].some(({ detail }) => detail === source.id))
        this.#checker.breaks(ID, `${holder.id} is waiting for ${source.id}, which needs its key`);
    }
  }
}
