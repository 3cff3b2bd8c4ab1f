/**
 * Models the work that a record defers because it involves another partition (docs/internals/decisions/call-trees.md): the
 * cancellation or kill of callees, and the removal of remote waiters. Tasks form stacks, and a timer runs a whole stack.
 */

import { isSpared, modeOf } from "./call-state.ts";
import { hasCancelEvent } from "./cancel-keys.ts";
import { pendingCommands } from "./journal.ts";
import { remoteOwnerOf, requestOf, send } from "./links.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import type { MessageOf, ModelTask } from "./partition-state.ts";
import { usesRestateSdk } from "./services.ts";

export type Task = MessageOf<"task">["task"];
/** A stop is a cancellation or a kill. */
export type Stop = "cancel" | "kill";

/** `name` is undefined until the first task is pushed. */
export type Stack = { name?: string };

/** Adds tasks that run in the given order, before the tasks that are already on the stack. */
export function push(state: ModelState, stack: Stack, tasks: readonly Task[], by?: string): void {
  if (tasks.length === 0) return;
  const number = state.takeNumber();
  stack.name ??= `stack ${number}`;
  const [first] = tasks;
  if (first?.kind === "cancel" || first?.kind === "kill")
    state.propagating.push({ stack: stack.name, id: first.source });
  for (const task of tasks.toReversed()) state.tasks.push({ task, by, stack: stack.name });
}

export function runLater(state: ModelState, { name }: Stack): void {
  if (name === undefined) return;
  state.setTimer({ kind: "tasks", id: name, completionId: 0, due: [state.now, state.now] });
}

export function defer(state: ModelState, tasks: readonly Task[], by?: string): void {
  const stack: Stack = {};
  push(state, stack, tasks, by);
  runLater(state, stack);
}

/** Removes and returns the tasks that match. */
export function withdraw(state: ModelState, matches: (each: ModelTask) => boolean): ModelTask[] {
  const withdrawn = state.tasks.filter(matches);
  state.tasks = state.tasks.filter((each) => !withdrawn.includes(each));
  return withdrawn;
}

export function stopsOf(kind: Stop, caller: ModelInvocation, callees: readonly string[]): Task[] {
  return callees.map((subject) => ({ kind, subject, source: caller.id, number: 0 }));
}

/**
 * Returns the tasks that remove an invocation from the waiter lists in other partitions. If a request has no reply yet,
 * `applyReply` removes its waiter later.
 */
export function leavesOf(state: ModelState, waiter: ModelInvocation): Task[] {
  if (state.placement === undefined) return [];
  return [...pendingCommands(waiter).keys()].flatMap((number) => {
    const subject = waiter.targets.get(number);
    if (subject === undefined || remoteOwnerOf(state, subject) === undefined) return [];
    return requestOf(waiter, number) === undefined
      ? { kind: "leave", subject, source: waiter.id, number }
      : [];
  });
}

/** Sends a task to the partition of its subject. Returns false if the subject is local. */
export function forward(state: ModelState, { task, by }: Omit<ModelTask, "stack">): boolean {
  const to = remoteOwnerOf(state, task.subject);
  if (to === undefined) return false;
  if (task.kind !== "leave" || mayLeave(state, task)) send(state, to, { kind: "task", task, by });
  return true;
}

/**
 * Returns false if the waiter must not be removed, for one of two reasons:
 *
 * - A stop from the same source has not been sent yet. The receiver ignores a stop whose source is not a waiter.
 * - A new invocation with the source's ID has made the same request. The receiver cannot distinguish the two waiters.
 */
function mayLeave(state: ModelState, { subject, source, number }: Task): boolean {
  if (state.tasks.some(({ task }) => isStopOf(task, subject) && task.source === source)) return false;
  const successor = state.invocations.get(source);
  if (successor === undefined || successor.status === "completed") return true;
  return (requestOf(successor, number)?.target ?? successor.targets.get(number)) !== subject;
}

/** Sends the deferred stops of a remote invocation immediately, so that they cannot affect a later call with its ID. */
export function forwardStopsOf(state: ModelState, id: string): void {
  for (const stop of withdraw(state, ({ task }) => isStopOf(task, id))) forward(state, stop);
}

function isStopOf({ kind, subject }: Task, id: string): boolean {
  return subject === id && kind !== "leave" && kind !== "probe";
}

/** Returns the task that will stop an invocation. */
export function taskFor(state: ModelState, kind: Stop, invocation: ModelInvocation): Task | undefined {
  return state.tasks.findLast(
    ({ task }) =>
      task.kind === kind &&
      task.subject === invocation.id &&
      (task.number === 0 || !isSpared(state, invocation, task)),
  )?.task;
}

/** Returns the local callers that would pass a stop to an invocation. */
export function callersOf(
  state: ModelState,
  callee: ModelInvocation,
  stop: Stop = "kill",
): ModelInvocation[] {
  const callers = callee.waiters.flatMap(({ kind, id: source, completionId: number }) => {
    const caller = state.invocations.get(source);
    if (kind !== "call" || caller === undefined) return [];
    const mode = stop === "kill" ? "plain" : modeOf(caller, number);
    return mode === "plain" || (mode !== "cleanup" && !isSpared(state, callee, { source, number }))
      ? caller
      : [];
  });
  const { newCall } = state;
  if (newCall?.callee === callee.id && (stop === "kill" || !newCall.isCleanup))
    callers.push(state.invocation(newCall.caller));
  return callers;
}

/**
 * Returns the kind of deferred stop that will reach an invocation, directly or through its callers. A cancellation does not
 * propagate through an invocation that is already cancelled.
 */
export function pendingStop(state: ModelState, invocation: ModelInvocation): Stop | undefined {
  if (state.tasks.length === 0 && state.events.length === 0) return undefined;
  return (["kill", "cancel"] as const).find((stop) => {
    const ancestors = new Set([invocation]);
    for (const each of ancestors) {
      if (stop === "cancel" && each.cancel !== "none") continue;
      if (taskFor(state, stop, each) !== undefined || (stop === "cancel" && hasCancelEvent(state, each)))
        return true;
      for (const caller of callersOf(state, each, stop))
        if (stop === "kill" || !cancelsOwnCallees(caller)) ancestors.add(caller);
    }
    return false;
  });
}

export function cancelsOwnCallees(invocation: ModelInvocation): boolean {
  return invocation.attempt > 0 && usesRestateSdk(invocation);
}
