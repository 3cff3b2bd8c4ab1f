/**
 * Models the durable promises of a workflow. The first outcome is final, and every waiting handler receives it. When the
 * workflow completes, its promises are closed, but settled promises can still be read. The corresponding engine test is
 * `journal/durable-promises.test.ts`.
 */

import type { RecordBody } from "@holdfast/engine";
import {
  MessageType,
  type CompletePromiseCommand,
  type GetPromiseCommand,
  type PeekPromiseCommand,
  type Result,
} from "@holdfast/protocol";

import type { ObjectAddress } from "../object-name.ts";
import { hasReleasedKey } from "./failure-retention.ts";
import { engineFailure } from "./formatting.ts";
import { completeCommand, forgetInvocation, hasStarted, promisesClosed } from "./lifecycle.ts";
import { Refused, violation, type ModelInvocation, type ModelState } from "./model-state.ts";
import { usesRestateSdk, serviceOf } from "./services.ts";
import { limitUnclaimed, settledOf } from "./unclaimed-promises.ts";

type PromiseCommand = GetPromiseCommand | PeekPromiseCommand | CompletePromiseCommand;
type CompletePromise = Extract<RecordBody, { readonly kind: "complete-promise" }>;

export function accessPromise(
  state: ModelState,
  invocation: ModelInvocation,
  command: PromiseCommand,
  record: () => void,
): void {
  const { target } = invocation;
  const isShared = target.kind === "shared" && serviceOf(state, target.service)?.manifest.kind === "workflow";
  if (target.kind !== "run" && !isShared) throw violation();
  record();
  if (command.type === MessageType.CompletePromise) forgetReleasedRun(state, target);
  const { key: name, completionId } = command;
  const result = state.object(target).promises.get(name)?.result;
  const run = state.invocations.get(state.object(target).runId ?? "");
  // A run that was cancelled before it started has released its key.
  const isClosed = run?.status === "completed" && hasStarted(run);
  if (command.type === MessageType.CompletePromise) {
    if (result !== undefined)
      return completeCommand(
        state,
        invocation,
        completionId,
        engineFailure(409, "promise-already-completed"),
      );
    // With Restate's SDKs, settling a promise after the workflow has completed is not an error.
    if (isClosed && !usesRestateSdk(invocation))
      return completeCommand(state, invocation, completionId, engineFailure(409, "workflow-completed"));
    settle(state, target, name, command.result);
    return completeCommand(state, invocation, completionId, { kind: "void" });
  }
  if (command.type === MessageType.GetPromise) return awaitPromise(state, invocation, command);
  completeCommand(state, invocation, completionId, result ?? { kind: "void" });
}

/** Completes the command with the promise's outcome, either immediately or when the promise is settled. */
export function awaitPromise(
  state: ModelState,
  invocation: ModelInvocation,
  { key: name, completionId }: GetPromiseCommand,
): void {
  const { id, target } = invocation;
  const result = state.object(target).promises.get(name)?.result;
  if (result !== undefined) completeCommand(state, invocation, completionId, result);
  else if (hasCompleted(state, target))
    completeCommand(state, invocation, completionId, promisesClosed(target));
  else promiseOf(state, target, name).waiters.push({ id, completionId });
}

/** Once a failed run has released its key, a promise belongs to the next run. */
function forgetReleasedRun(state: ModelState, workflow: ObjectAddress): void {
  const run = state.invocations.get(state.object(workflow).runId ?? "");
  if (run !== undefined && hasReleasedKey(state, run)) forgetInvocation(state, run);
}

function hasCompleted(state: ModelState, workflow: ObjectAddress): boolean {
  return state.invocations.get(state.object(workflow).runId ?? "")?.status === "completed";
}

function promiseOf(state: ModelState, workflow: ObjectAddress, name: string) {
  const { promises } = state.object(workflow);
  let promise = promises.get(name);
  if (promise === undefined) {
    promise = { result: undefined, settledAt: 0, waiters: [] };
    promises.set(name, promise);
  }
  return promise;
}

function settle(state: ModelState, workflow: ObjectAddress, name: string, result: Result): void {
  const promise = promiseOf(state, workflow, name);
  promise.result = result;
  promise.settledAt = state.now;
  for (const { id, completionId } of promise.waiters.splice(0)) {
    const waiting = state.invocations.get(id);
    if (waiting !== undefined) completeCommand(state, waiting, completionId, result, `promise ${name}`);
  }
  const object = state.object(workflow);
  if (settledOf(object).length === 1) limitUnclaimed(state, object);
}

/** Settles a promise for an external caller. This works for any workflow key, even if the workflow has not been started. */
export function completePromise(state: ModelState, workflow: CompletePromise) {
  const { service, name, result } = workflow;
  const manifest = serviceOf(state, service)?.manifest;
  if (manifest === undefined && state.object(workflow).runId === undefined)
    throw new Refused("service-not-found");
  if (manifest !== undefined && manifest.kind !== "workflow") throw new Refused("promise-not-found");
  forgetReleasedRun(state, workflow);
  const { runId, promises } = state.object(workflow);
  const settled = promises.get(name)?.result;
  if (settled !== undefined) return { existed: true, unchanged: true, result: settled };
  // A run that was cancelled before it started has released its key.
  const run = state.invocations.get(runId ?? "");
  if (run?.status === "completed" && hasStarted(run)) throw new Refused("workflow-completed");
  settle(state, workflow, name, result);
  return { existed: false, result };
}
