/** Starts the invocations of schedules, subscriptions and the database outbox that belong to this partition, and reports back. */
import { assert } from "../assert.ts";
import type { InvokeMessage, StartMessage } from "../partition-rows.ts";
import type { Fold } from "../rules/fold.ts";
import { sendMessage } from "../rules/partition-outbox.ts";
import { addAlias } from "../rules/remote-tasks.ts";
import { applyRunReport } from "../rules/schedules.ts";
import { refuseFullInbox, submit, type Submission } from "../rules/submit.ts";
import type { RunReport } from "../schedule-rows.ts";
import { aliasKey } from "../tables/partition-tables.ts";
import { documentKey } from "../tables/tables.ts";
import { cancelInvocation } from "./cancel.ts";
import { invoke } from "./invoke.ts";
import { keepDocuments } from "./keep-documents.ts";
import { killInvocation } from "./kill.ts";
import { earlierRunOf } from "./schedules-due.ts";

/** Returns false if the message has another sender. */
export function serveStart(fold: Fold, from: number, message: InvokeMessage, reservedId?: string): boolean {
  const { id, target, bytes: input, inputHash, idempotencyKey, startAt, source, extras, replyTo } = message;
  if (replyTo === undefined && source.kind !== "schedule") return false;
  const call = { id: reservedId ?? id, target, input, inputHash, idempotencyKey, startAt, source };
  if (replyTo === undefined) startRun(fold, from, id, call);
  else if (source.kind === "subscription") {
    // A full inbox cannot reject the record, because later records are already on their way. Only a conflict is reported.
    const existing = submitAccepted(fold, id, call);
    if (existing !== undefined)
      sendMessage(fold, from, {
        kind: "start-outcome",
        key: replyTo,
        text: existing,
        replyIf: message.replyIf,
      });
  } else {
    const outcome = invoke(fold, { kind: "invoke", ...call, ...(extras && { extras }) });
    const text = JSON.stringify(outcome.ok ? { ok: true } : outcome);
    sendMessage(fold, from, { kind: "start-outcome", key: replyTo, text });
  }
  return true;
}

function startRun(fold: Fold, from: number, id: string, call: Submission): void {
  const earlier = earlierRunOf(fold.tables, call.target);
  const refusal = refuseFullInbox(fold, call);
  const report: RunReport =
    earlier !== undefined
      ? { why: "exists", detail: earlier }
      : refusal === undefined
        ? { startedAs: call.id }
        : { why: "refused", detail: refusal.message };
  // Report first, because an invocation can complete in the record that creates it.
  sendMessage(fold, from, { kind: "run-report", schedule: call.source.id, id, report });
  if ("startedAs" in report)
    assert(submitAccepted(fold, id, call) === undefined, "a new run already existed");
}

/** Returns the ID of the existing invocation, if there is one. `sentId` is the only ID that the sender knows. */
function submitAccepted(fold: Fold, sentId: string, call: Submission): string | undefined {
  const submitted = submit(fold, { ...call, isAccepted: true });
  assert(submitted.kind !== "refused", "an accepted call was rejected");
  const { id, result } = submitted.row;
  if (submitted.kind === "existed") return id;
  if (id !== sentId && result === undefined) addAlias(fold.tables, sentId, id);
  return undefined;
}

export function applyStartMessage(fold: Fold, message: StartMessage): void {
  const { tables } = fold;
  if (message.kind === "start-outcome") {
    const { replyIf } = message;
    if (replyIf === undefined || tables.documents.get(documentKey(replyIf)) !== undefined)
      keepDocuments(tables, [message]);
  } else if (message.kind === "run-report")
    applyRunReport(fold, message.schedule, message.id, message.report);
  else {
    const id = tables.partitions.aliases.get(aliasKey(message.id)) ?? message.id;
    // A reserved ID can belong to another caller's run by now.
    if (tables.invocations.get(id)?.source.kind === "schedule")
      (message.how === "cancel" ? cancelInvocation : killInvocation)(fold, id);
  }
}
