/** Delivers the result of an invocation or a promise to the operations that are waiting for it. */
import { MessageType, type Result } from "@holdfast/protocol";

import { assert, must } from "../assert.ts";
import type { Task } from "../task-rows.ts";
import { deliverAcceptedEvents } from "./event-waits.ts";
import type { Fold } from "./fold.ts";
import { completeOperation } from "./journal.ts";
import { forwardTask } from "./remote-tasks.ts";
import { spend, spendOnCopy } from "./slices.ts";
import { deferTasks, isDelivery } from "./tasks.ts";

/** The maximum number of results that `deliverPending` delivers. */
const EARLY_DELIVERIES_MAX = 16;

const COMPLETION_TYPES = {
  call: MessageType.CallCompletion,
  attach: MessageType.AttachInvocationCompletion,
  promise: MessageType.GetPromiseCompletion,
} as const;

/** Delivers a result to waiters in order. The first one, which is usually the only one, is never deferred. */
export function deliverToAll(fold: Fold, deliveries: readonly Task[], result: Result): void {
  let done = 0;
  for (const delivery of deliveries) {
    if (done > 0 && !spend(fold)) return deferTasks(fold, deliveries.slice(done), { result });
    deliverResult(fold, delivery, result);
    done += 1;
  }
}

export function deliverResult(fold: Fold, task: Task, result: Result): void {
  const { kind, subject, source, number } = task;
  assert(kind === "call" || kind === "attach" || kind === "promise", "the task is not a delivery");
  if (result.kind === "value") spendOnCopy(fold, result.value);
  if (forwardTask(fold, task, { result })) return;
  completeOperation(
    fold,
    { id: subject, completionId: number, kind, source },
    { type: COMPLETION_TYPES[kind], result, cause: kind === "promise" ? `promise ${source}` : source },
  );
}

/** Delivers an invocation's deferred results now, so that a later timeout or cancellation does not overtake them. */
export function deliverPending(fold: Fold, id: string): void {
  deliverAcceptedEvents(fold, id);
  const { tasks } = fold.tables;
  const deliveries = tasks.of(id).filter(({ task }) => isDelivery(task));
  for (const pending of deliveries.slice(0, EARLY_DELIVERIES_MAX)) {
    tasks.withdraw(pending);
    deliverResult(fold, pending.task, must(pending.page.result, "result of a delivery"));
  }
}
