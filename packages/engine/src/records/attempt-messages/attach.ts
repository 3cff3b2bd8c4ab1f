/** The commands that wait for another invocation's outcome, or read it without waiting. */
import type {
  AttachInvocationCommand,
  Failure,
  GetInvocationOutputCommand,
  AttachTarget,
  Result,
} from "@holdfast/protocol";

import { callRoutingKey } from "../../partition-placement.ts";
import type { RemoteLookupMessage } from "../../partition-rows.ts";
import type { Invocation } from "../../rows.ts";
import { restartAncestors } from "../../rules/calls/duplicate-call-conflicts.ts";
import { addCallWaiter } from "../../rules/calls/waiters.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { addLinks, resultLinks } from "../../rules/core/origins.ts";
import { failureOfCode } from "../../rules/core/rejections.ts";
import { latestWorkflowRun } from "../../rules/journal/durable-promises.ts";
import { findDeadlock } from "../../rules/lifecycle/deadlock.ts";
import { newestContinuation } from "../../rules/restarts/restart-chain.ts";
import { seedInvocationId } from "../../rules/restarts/restart-keys-and-lineage.ts";
import { markAttachedSend } from "../../rules/restarts/unhandled-failures.ts";
import type { Tables } from "../../tables/tables.ts";
import { takePreassignedId } from "./call.ts";
import { type CommandContext, completeCommandNow, appendCommandToJournal } from "./command-context.ts";
import { sendPartitionRequest } from "./cross-partition-call.ts";
import { addOpenOperation, rejectReusedOpId } from "./run-sleep-output.ts";

const NOT_FOUND: Failure = failureOfCode(404, "invocation-not-found", "not found");

/**
 * Resolves the target's id. Workflow runs are looked up here, because the proposer cannot know about a run that an earlier
 * command in the same record starts.
 */
function resolveTargetId(attempt: CommandContext, target: AttachTarget): string {
  const { tables } = attempt.context;
  const proposed = takePreassignedId(attempt);
  const found = target.kind === "workflow" ? undefined : tables.invocations.get(proposed);
  if (found !== undefined) return followRestarts(tables, found, restartLookup(attempt, target)).id;
  if (target.kind !== "workflow" || !tables.hasBehavior("attachToCurrentRun")) return proposed;
  return latestWorkflowRun(tables, target)?.id ?? proposed;
}

type RestartLookup = Pick<RemoteLookupMessage, "wantsNewest" | "originals">;

/** An ID refers to one outcome, unless a restart reads its own kept send. It would otherwise receive the same failure again. */
function restartLookup({ context: { tables }, row }: CommandContext, { kind }: AttachTarget): RestartLookup {
  if (!tables.hasBehavior("continuations")) return {};
  if (kind === "idempotent") return { wantsNewest: true };
  if (kind === "workflow" || row.inherited === undefined) return {};
  return { originals: [seedInvocationId(row.seedId), ...restartAncestors(tables, row)] };
}

export function followRestarts(
  tables: Tables,
  row: Readonly<Invocation>,
  { wantsNewest, originals }: RestartLookup,
): Readonly<Invocation> {
  const isOwnSend = row.source.kind === "invocation" && originals?.includes(row.source.id) === true;
  return wantsNewest === true || isOwnSend ? newestContinuation(tables, row) : row;
}

/** Sends the command to the partition of its target. Returns false if that is this partition. */
function forward(
  attempt: CommandContext,
  kind: "attach" | "output",
  { target, completionId }: AttachInvocationCommand | GetInvocationOutputCommand,
  id: string,
): boolean {
  const { partitions } = attempt.context.tables;
  if (partitions.placement === undefined) return false;
  const workflow = target.kind === "workflow" ? target : undefined;
  const to =
    workflow === undefined
      ? partitions.remoteOwnerOf(id)
      : partitions.remoteOwnerAt(callRoutingKey(partitions.placement, workflow));
  if (to !== undefined)
    sendPartitionRequest(
      attempt,
      to,
      { kind, completionId },
      { kind: "lookup", id, workflow, ...restartLookup(attempt, target) },
    );
  return to !== undefined;
}

/** Returns the outcome of an invocation, a void result if it is in flight, or a failure if it does not exist. */
export function invocationOutputResult(row: Readonly<Invocation> | undefined): Result {
  return row === undefined ? { kind: "failure", failure: NOT_FOUND } : (row.result ?? { kind: "void" });
}

export function applyAttachCommand(
  attempt: CommandContext,
  command: AttachInvocationCommand,
): Rejection | undefined {
  const { context, row } = attempt;
  const { completionId } = command;
  const rejection = rejectReusedOpId(row, completionId);
  if (rejection !== undefined) return rejection;
  const id = resolveTargetId(attempt, command.target);
  appendCommandToJournal(attempt);
  if (forward(attempt, "attach", command, id)) return undefined;
  const target = context.tables.invocations.get(id);
  if (target === undefined || target.result !== undefined) {
    markAttachedSend(context.tables, target, row.id);
    addLinks(context.tables, row, resultLinks(target));
    completeCommandNow(attempt, command, invocationOutputResult(target));
    return undefined;
  }
  const failure = findDeadlock(context, row, target, { kind: "attach", completionId, isCreated: false });
  if (failure !== undefined) {
    completeCommandNow(attempt, command, { kind: "failure", failure });
  } else {
    addOpenOperation(row, completionId, { kind: "attach", detail: id, since: context.at, timer: "" });
    addCallWaiter(context.tables, id, { id: row.id, completionId, kind: "attach" });
  }
  return undefined;
}

export function applyGetOutputCommand(
  attempt: CommandContext,
  command: GetInvocationOutputCommand,
): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectReusedOpId(row, command.completionId);
  if (rejection !== undefined) return rejection;
  const id = resolveTargetId(attempt, command.target);
  appendCommandToJournal(attempt);
  if (forward(attempt, "output", command, id)) return undefined;
  const target = context.tables.invocations.get(id);
  addLinks(context.tables, row, resultLinks(target));
  completeCommandNow(attempt, command, invocationOutputResult(target));
  return undefined;
}
