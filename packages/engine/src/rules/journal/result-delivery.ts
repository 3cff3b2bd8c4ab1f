/** Delivers the result of an invocation or a promise to the operations that are waiting for it. */
import { MessageType, type Result } from "@holdfast/protocol";

import { assert, must } from "../../assert.ts";
import type { Task } from "../../deferred-task-rows.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { deferTasks, isResultDeliveryTask } from "../core/deferred-tasks.ts";
import { activeRestoreWindowMs, resultLinks } from "../core/origins.ts";
import { spendWorkBudget, chargeCopyCost } from "../core/work-budget.ts";
import { endFailureHandlerWait, FAILURE_HANDLER_WAIT_ID } from "../dispatch/held-restarts.ts";
import { sendTaskToOwner } from "../partitions/remote-tasks.ts";
import { deliverAcceptedEvents } from "./event-waits.ts";
import { completeAwaitedOperation } from "./journal.ts";

/** The maximum number of results that `deliverPendingResults` delivers. */
const EARLY_DELIVERIES_MAX = 16;

const COMPLETION_TYPES = {
  call: MessageType.CallCompletion,
  attach: MessageType.AttachInvocationCompletion,
  promise: MessageType.GetPromiseCompletion,
} as const;

/** Delivers a result to waiters in order. The first one, which is usually the only one, is never deferred. */
export function sendResultToWaiters(
  context: ApplyContext,
  deliveries: readonly Task[],
  result: Result,
): void {
  let done = 0;
  for (const delivery of deliveries) {
    if (done > 0 && !spendWorkBudget(context)) return deferTasks(context, deliveries.slice(done), { result });
    deliverResult(context, delivery, result);
    done += 1;
  }
}

export function deliverResult(
  context: ApplyContext,
  task: Task,
  result: Result,
  remoteLinks?: readonly string[],
): void {
  const { kind, subject, source, number } = task;
  assert(kind === "call" || kind === "attach" || kind === "promise", "the task is not a delivery");
  if (result.kind === "value") chargeCopyCost(context, result.value);
  const isLinked = kind !== "promise" && activeRestoreWindowMs(context.tables) > 0;
  const links = remoteLinks ?? (isLinked ? resultLinks(context.tables.invocations.get(source)) : undefined);
  if (sendTaskToOwner(context, task, { result, links })) return;
  if (number === FAILURE_HANDLER_WAIT_ID) return endFailureHandlerWait(context, subject);
  completeAwaitedOperation(
    context,
    { id: subject, completionId: number, kind, source },
    { type: COMPLETION_TYPES[kind], result, links, cause: kind === "promise" ? `promise ${source}` : source },
  );
}

/** Delivers an invocation's deferred results now, so that a later timeout or cancellation does not overtake them. */
export function deliverPendingResults(context: ApplyContext, id: string): void {
  deliverAcceptedEvents(context, id);
  const { tasks } = context.tables;
  const deliveries = tasks.of(id).filter(({ task }) => isResultDeliveryTask(task));
  for (const pending of deliveries.slice(0, EARLY_DELIVERIES_MAX)) {
    tasks.withdraw(pending);
    deliverResult(context, pending.task, must(pending.page.result, "result of a delivery"));
  }
}
