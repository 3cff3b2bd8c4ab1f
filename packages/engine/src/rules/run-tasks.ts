/** Runs one slice of a stack of tasks. */
import { must, unreachable } from "../assert.ts";
import type { DirectTaskContext, Task } from "../task-rows.ts";
import { cancelCallee } from "./cancel-tree.ts";
import { deliverResult } from "./deliveries.ts";
import { removeEventWaiter } from "./event-waits.ts";
import type { ApplyContext } from "./fold.ts";
import { killCallee } from "./kill-tree.ts";
import { forwardTask } from "./remote-tasks.ts";
import { runReadJournalTask } from "./restate-kill.ts";
import { spendBudget } from "./slices.ts";
import { isStopTask, pushTasks, scheduleTasks, type TaskStack } from "./tasks.ts";
import { clearTimer } from "./timers.ts";
import { startWaitProbe } from "./wait-probe.ts";
import { runLeaveTask } from "./waiters.ts";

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
      return startWaitProbe(context, task);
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
      return runLeaveTask(context.tables, task);
    case "clear-timer":
      return clearTimer(context, task.subject);
    case "leave-topic":
      return removeEventWaiter(context.tables, task.subject);
    default:
      return unreachable(task.kind, "task kind");
  }
}
