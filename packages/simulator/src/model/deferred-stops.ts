/**
 * Models deferred cancellations and kills. They normally take effect when their tasks run. They can take effect earlier if a
 * record involves an invocation that they have not reached yet (docs/internals/decisions/call-trees.md#records-between-slices).
 */

import { reasonOf } from "./call-state.ts";
import { probe } from "./callees.ts";
import { calleeToCancel, cancel, cancelOnly, hasStarted, killAndPush } from "./lifecycle.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import type { ModelTask } from "./partition-state.ts";
import { callersOf, forward, taskFor, pendingStop, push, runLater, withdraw, type Stack } from "./tasks.ts";

/** Runs the tasks of a stack, including those that they add. */
export function runStack(state: ModelState, stack: Stack): void {
  for (;;) {
    const next = state.tasks.findLast((each) => each.stack === stack.name);
    if (next === undefined) {
      state.propagating = state.propagating.filter((each) => each.stack !== stack.name);
      return;
    }
    withdraw(state, (each) => each === next);
    const { kind, ...call } = next.task;
    if (kind === "probe") probe(state, { kind: "wait-probe", call, ahead: [call.subject], visited: [] });
    else if (!forward(state, next)) runStop(state, stack, next);
  }
}

/** Cancels or kills a local invocation, and adds its callees to the stack. */
export function runStop(
  state: ModelState,
  stack: Stack,
  { task, by = "", reason = reasonOf(task) }: Omit<ModelTask, "stack">,
): void {
  const subject = state.invocations.get(task.subject);
  if (subject === undefined || subject.status === "completed") return;
  state.affected.add(subject.id);
  if (task.kind === "kill") killAndPush(state, stack, subject);
  else if (calleeToCancel(state, task, reason) !== undefined)
    push(state, stack, cancelOnly(state, subject, { by, reason }, false), by);
}

/** Kills an invocation before its task runs. The callers that the same kill would reach are killed first. */
export function killEarly(state: ModelState, invocation: ModelInvocation): void {
  const ancestors = new Set([invocation]);
  for (const each of ancestors)
    for (const caller of callersOf(state, each))
      if (pendingStop(state, caller) === "kill") ancestors.add(caller);
  const stack: Stack = {};
  for (const each of [...ancestors].toReversed())
    if (each.status !== "completed") killAndPush(state, stack, each);
  runLater(state, stack);
}

/** Ends an invocation that has not started and is about to be stopped, so that a new call can use its key. */
export function stopUnstarted(state: ModelState, invocation: ModelInvocation | undefined): void {
  if (invocation === undefined || invocation.status === "completed" || hasStarted(invocation)) return;
  if (pendingStop(state, invocation) === "kill") return killEarly(state, invocation);
  const task = taskFor(state, "cancel", invocation);
  if (task !== undefined) cancel(state, invocation, "", reasonOf(task));
}
