/**
 * Defers the work that exceeds a record's budget. `run-deferred-tasks.ts` runs it in slices.
 *
 * Invariant: a task never affects a later invocation that reuses its subject's id. The tasks of an id are withdrawn when the
 * invocation completes, and again when an invocation with that id is created.
 */
import { TASKS_PER_PAGE_MAX, type Task, type TaskPageSharedData } from "../../deferred-task-rows.ts";
import type { ApplyContext } from "./apply-context.ts";
import { scheduleWorkSlice } from "./work-budget.ts";

/** The key of the top page of a stack, or "" if the stack is empty. */
export type TaskStack = { top: string };

/** Adds tasks that run in the given order, before the tasks that are already on the stack. */
export function pushTasks(
  { tables }: ApplyContext,
  stack: TaskStack,
  tasks: readonly Task[],
  { stopped, by, result }: TaskPageSharedData,
): void {
  for (let end = tasks.length; end > 0; end -= TASKS_PER_PAGE_MAX) {
    const part = tasks.slice(Math.max(0, end - TASKS_PER_PAGE_MAX), end).reverse();
    stack.top = tables.tasks.add(tables.takeNumber(), { below: stack.top, stopped, by, result, tasks: part });
  }
}

/** Schedules the next slice, unless the stack is empty. */
export function scheduleTaskSlice(context: ApplyContext, { top }: TaskStack): void {
  if (top !== "") scheduleWorkSlice(context, "tasks", top);
}

export function deferTasks(
  context: ApplyContext,
  tasks: readonly Task[],
  taskContext: TaskPageSharedData = {},
): void {
  const stack: TaskStack = { top: "" };
  pushTasks(context, stack, tasks, taskContext);
  scheduleTaskSlice(context, stack);
}

/** Returns true if the task delivers a result to an operation. */
export function isResultDeliveryTask({ kind }: Task): boolean {
  return kind === "call" || kind === "attach" || kind === "promise";
}

/** Returns true if the task cancels or kills its subject. */
export function isCancelOrKillTask({ kind }: Task): boolean {
  return kind === "cancel" || kind === "kill" || kind === "kill-created";
}

/** Returns the completion IDs of the operations whose results a later slice will deliver. */
export function undeliveredResultIds(tasks: ApplyContext["tables"]["tasks"], id: string): Set<number> {
  const ids = new Set<number>();
  for (const { task } of tasks.of(id)) if (isResultDeliveryTask(task)) ids.add(task.number);
  return ids;
}
