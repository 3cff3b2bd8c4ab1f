/** Runs one slice of a stack of tasks. */
import { must, unreachable } from "../../assert.ts";
import type { DirectTaskContext, Task } from "../../deferred-task-rows.ts";
import { runReadJournalTask } from "../calls/restate-kill.ts";
import { runWaiterRemoval } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { isStopTask, pushTasks, scheduleTasks, type TaskStack } from "../core/deferred-tasks.ts";
import { clearTimer } from "../core/timers.ts";
import { spendBudget } from "../core/work-budget.ts";
import { removeEventWaiter } from "../journal/event-waits.ts";
import { deliverResult } from "../journal/result-delivery.ts";
import { forwardTask } from "../partitions/remote-tasks.ts";
import { cancelCallee } from "./cancel-tree.ts";
import { startDeadlockProbe } from "./deadlock-probe.ts";
import { killCallee } from "./kill-tree.ts";

/** A page is deleted only after the pages above it, so `isPropagating` is true until the whole subtree has been visited. */
export function runTasks(context: ApplyContext, top: string): void {
  const { tasks } = context.tables;
  const stack: TaskStack = { top };
  while (stack.top !== "" && spendBudget(context)) {
    const page = tasks.page(stack.top);
    const task = tasks.pop(stack.top);
    if (task === undefined) stack.top = page.below;
    else runTask(context, stack, task, page);
  }
  scheduleTasks(context, stack);
}

export function runTask(
  context: ApplyContext,
  stack: TaskStack,
  task: Task,
  taskContext: DirectTaskContext,
): void {
  if ((isStopTask(task) || task.kind === "leave") && forwardTask(context, task, taskContext)) return;
  switch (task.kind) {
    case "cancel":
      return cancelCallee(context, stack, task, taskContext);
    case "probe":
      return startDeadlockProbe(context, task);
    case "kill":
    case "kill-created":
      return killCallee(context, stack, task);
    case "read-journal":
      context.budget = 0;
      return pushTasks(context, stack, runReadJournalTask(context.tables, task), taskContext);
    case "call":
    case "attach":
    case "promise":
      return deliverResult(context, task, must(taskContext.result, "result of a delivery"));
    case "leave":
      return runWaiterRemoval(context.tables, task);
    case "clear-timer":
      return clearTimer(context, task.subject);
    case "leave-topic":
      return removeEventWaiter(context.tables, task.subject);
    default:
      return unreachable(task.kind, "task kind");
  }
}
