/** Starts the invocations of schedules, subscriptions and the database outbox that belong to this partition, and reports back. */
import { assert } from "../assert.ts";
import type { InvokeMessage, RemoteStartMessage } from "../partition-rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectFullInbox, submitInvocation, type Submission } from "../rules/lifecycle/submit.ts";
import { sendToPartition } from "../rules/partitions/partition-outbox.ts";
import { addInvocationAlias } from "../rules/partitions/remote-tasks.ts";
import { applyScheduleReport } from "../rules/schedules/schedules.ts";
import type { ScheduleRunReport } from "../schedule-rows.ts";
import { aliasKey } from "../tables/partition-tables.ts";
import { documentKey } from "../tables/tables.ts";
import { cancelInvocation, killInvocation } from "./cancel-kill.ts";
import { applyInvoke } from "./invoke.ts";
import { findConflictingRun } from "./schedules-due.ts";
import { storeDocuments } from "./store-documents.ts";

/** Returns false if the message has another sender. */
export function serveRemoteStart(
  context: ApplyContext,
  from: number,
  message: InvokeMessage,
  reservedId?: string,
): boolean {
  const { id, target, bytes: input, inputHash, idempotencyKey, startAt, source, extras, replyTo } = message;
  if (replyTo === undefined && source.kind !== "schedule") return false;
  const call = { id: reservedId ?? id, target, input, inputHash, idempotencyKey, startAt, source };
  if (replyTo === undefined) startRun(context, from, id, call);
  else if (source.kind === "subscription") {
    // A full inbox cannot reject the record, because later records are already on their way. Only a conflict is reported.
    const existing = submitAccepted(context, id, call);
    if (existing !== undefined)
      sendToPartition(context, from, {
        kind: "start-outcome",
        key: replyTo,
        text: existing,
        replyIf: message.replyIf,
      });
  } else {
    const outcome = applyInvoke(context, { kind: "invoke", ...call, ...(extras && { extras }) });
    const text = JSON.stringify(outcome.ok ? { ok: true } : outcome);
    sendToPartition(context, from, { kind: "start-outcome", key: replyTo, text });
  }
  return true;
}

function startRun(context: ApplyContext, from: number, id: string, call: Submission): void {
  const earlier = findConflictingRun(context.tables, call.target);
  const rejection = rejectFullInbox(context, call);
  const report: ScheduleRunReport =
    earlier !== undefined
      ? { why: "exists", detail: earlier }
      : rejection === undefined
        ? { startedAs: call.id }
        : { why: "refused", detail: rejection.message };
  // Report first, because an invocation can complete in the record that creates it.
  sendToPartition(context, from, { kind: "run-report", schedule: call.source.id, id, report });
  if ("startedAs" in report)
    assert(submitAccepted(context, id, call) === undefined, "a new run already existed");
}

/** Returns the ID of the existing invocation, if there is one. `sentId` is the only ID that the sender knows. */
function submitAccepted(context: ApplyContext, sentId: string, call: Submission): string | undefined {
  const submitted = submitInvocation(context, { ...call, isAccepted: true });
  assert(submitted.kind !== "refused", "an accepted call was rejected");
  const { id, result } = submitted.row;
  if (submitted.kind === "existed") return id;
  if (id !== sentId && result === undefined) addInvocationAlias(context.tables, sentId, id);
  return undefined;
}

export function applyRemoteStart(context: ApplyContext, message: RemoteStartMessage): void {
  const { tables } = context;
  if (message.kind === "start-outcome") {
    const { replyIf } = message;
    if (replyIf === undefined || tables.documents.get(documentKey(replyIf)) !== undefined)
      storeDocuments(tables, [message]);
  } else if (message.kind === "run-report")
    applyScheduleReport(context, message.schedule, message.id, message.report);
  else {
    const id = tables.partitions.aliases.get(aliasKey(message.id)) ?? message.id;
    // A reserved ID can belong to another caller's run by now.
    if (tables.invocations.get(id)?.source.kind === "schedule")
      (message.how === "cancel" ? cancelInvocation : killInvocation)(context, id);
  }
}
