/** Runs one slice of a stack of tasks. */
import { must, assertNever } from "../../assert.ts";
import type { ImmediateTaskContext, Task } from "../../deferred-task-rows.ts";
import { runKillJournalScanTask } from "../calls/restate-kill.ts";
import { runWaiterRemoval } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { isCancelOrKillTask, pushTasks, scheduleTaskSlice, type TaskStack } from "../core/deferred-tasks.ts";
import { clearTimer } from "../core/timers.ts";
import { spendWorkBudget } from "../core/work-budget.ts";
import { removeEventWaiter } from "../journal/event-waits.ts";
import { deliverResult } from "../journal/result-delivery.ts";
import { sendTaskToOwner } from "../partitions/remote-tasks.ts";
import { runCancelCalleeTask } from "./cancel-tree.ts";
import { startDeadlockProbe } from "./deadlock-probe.ts";
import { killCallee } from "./kill-tree.ts";

/** A page is deleted only after the pages above it, so `isPropagating` is true until the whole subtree has been visited. */
export function runDeferredTasks(context: ApplyContext, top: string): void {
  const { tasks } = context.tables;
  const stack: TaskStack = { top };
  while (stack.top !== "" && spendWorkBudget(context)) {
    const page = tasks.page(stack.top);
    const task = tasks.pop(stack.top);
    if (task === undefined) stack.top = page.below;
    else runDeferredTask(context, stack, task, page);
  }
  scheduleTaskSlice(context, stack);
}

export function runDeferredTask(
  context: ApplyContext,
  stack: TaskStack,
  task: Task,
  taskContext: ImmediateTaskContext,
): void {
  if ((isCancelOrKillTask(task) || task.kind === "leave") && sendTaskToOwner(context, task, taskContext))
    return;
  switch (task.kind) {
    case "cancel":
      return runCancelCalleeTask(context, stack, task, taskContext);
    case "probe":
      return startDeadlockProbe(context, task);
    case "kill":
    case "kill-created":
      return killCallee(context, stack, task);
    case "read-journal":
      context.budget = 0;
      return pushTasks(context, stack, runKillJournalScanTask(context.tables, task), taskContext);
    case "call":
    case "attach":
    case "promise":
      return deliverResult(
        context,
        task,
        must(taskContext.result, "result of a delivery"),
        taskContext.links,
      );
    case "leave":
      return runWaiterRemoval(context.tables, task);
    case "clear-timer":
      return clearTimer(context, task.subject);
    case "leave-topic":
      return removeEventWaiter(context.tables, task.subject);
    default:
      return assertNever(task.kind, "task kind");
  }
}
