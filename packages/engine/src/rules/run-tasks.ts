/** Runs one slice of a stack of tasks. */
import { must, unreachable } from "../assert.ts";
import type { DirectContext, Task } from "../task-rows.ts";
import { cancelCallee } from "./cancel-tree.ts";
import { deliverResult } from "./deliveries.ts";
import { removeEventWaiter } from "./event-waits.ts";
import type { Fold } from "./fold.ts";
import { killCallee } from "./kill-tree.ts";
import { forwardTask } from "./remote-tasks.ts";
import { readCreated } from "./restate-kill.ts";
import { spend } from "./slices.ts";
import { isStop, pushTasks, scheduleStack, type TaskStack } from "./tasks.ts";
import { clearTimer } from "./timers.ts";
import { startProbe } from "./wait-probe.ts";
import { leaveWaiters } from "./waiters.ts";

/** A page is deleted only after the pages above it, so `isPropagating` is true until the whole subtree has been visited. */
export function runTasks(fold: Fold, top: string): void {
  const { tasks } = fold.tables;
  const stack: TaskStack = { top };
  while (stack.top !== "" && spend(fold)) {
    const page = tasks.page(stack.top);
    const task = tasks.pop(stack.top);
    if (task === undefined) stack.top = page.below;
    else runTask(fold, stack, task, page);
  }
  scheduleStack(fold, stack);
}

export function runTask(fold: Fold, stack: TaskStack, task: Task, context: DirectContext): void {
  if ((isStop(task) || task.kind === "leave") && forwardTask(fold, task, context)) return;
  switch (task.kind) {
    case "cancel":
      return cancelCallee(fold, stack, task, context);
    case "probe":
      return startProbe(fold, task);
    case "kill":
    case "kill-created":
      return killCallee(fold, stack, task);
    case "read-journal":
      fold.budget = 0;
      return pushTasks(fold, stack, readCreated(fold.tables, task), context);
    case "call":
    case "attach":
    case "promise":
      return deliverResult(fold, task, must(context.result, "result of a delivery"));
    case "leave":
      return leaveWaiters(fold.tables, task);
    case "clear-timer":
      return clearTimer(fold, task.subject);
    case "leave-topic":
      return removeEventWaiter(fold.tables, task.subject);
    default:
      return unreachable(task.kind, "task kind");
  }
}
