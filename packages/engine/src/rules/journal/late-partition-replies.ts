/**
 * An invocation can complete before another partition has replied to its call or send. The callee's ID is then added to the
 * journal afterward. Without it, a restart would not find the callee, and would repeat its work.
 */
import { encodeMessage, MessageType } from "@holdfast/protocol";

import type { RemoteReplyTarget } from "../../partition-rows.ts";
import type { Invocation } from "../../rows.ts";
import { setExtras, type ApplyContext, type Rejection } from "../core/apply-context.ts";
import { forceAddEntry } from "./journal.ts";

/** Call this before the open operations of a completing invocation are removed. */
export function expectLatePartitionReplies(row: Invocation): void {
  let [count, first] = [0, Number.POSITIVE_INFINITY];
  for (const { kind, timer } of row.open.values())
    if (kind === "remote") [count, first] = [count + 1, Math.min(first, Number(timer))];
  if (count > 0) setExtras(row, { unconfirmed: { count, first } });
}

export function recordLateRemoteReply(
  { tables, at }: ApplyContext,
  requester: RemoteReplyTarget,
  id: string,
): void {
  const { kind, completionId, request } = requester;
  const { count = 0, first = 0 } = tables.invocations.get(requester.id)?.extras?.unconfirmed ?? {};
  // An earlier request belongs to a previous invocation with the same ID.
  if (count === 0 || Number(request) < first) return;
  const row = tables.invocations.edit(requester.id);
  setExtras(row, { unconfirmed: count === 1 ? undefined : { count: count - 1, first } });
  if ((kind !== "call" && kind !== "send") || row.journalLength === 0) return;
  const type = MessageType.CallInvocationIdCompletion;
  const body = encodeMessage({ type, completionId, result: { kind: "invocation-id", id } });
  forceAddEntry(row, { type, body, at, attempt: row.attempt, deployment: "", cause: "" });
}

export function rejectIfRepliesPending({ id, extras }: Readonly<Invocation>): Rejection | undefined {
  if (extras?.unconfirmed === undefined) return undefined;
  const message = `Another partition has not yet confirmed the calls of ${id}: retry when all partitions are available`;
  return { code: "invocation-not-completed", message };
}
