/** Applies calls and sends that arrive through the ingress. */
import { decodeMessage, MessageType, type InputCommand } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import { matchesJsonHash } from "../json-hash.ts";
import type { InvokeRecord } from "../log-record.ts";
import type { Invocation } from "../rows.ts";
import type { HandlerTarget } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { invocationSerial } from "../rules/core/attempt-identity.ts";
import { cachedInputDigest } from "../rules/core/input-digest.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { hasSameStructInput } from "../rules/core/struct-inputs.ts";
import { hasStrictIdempotency } from "../rules/deployments/restate-compatibility.ts";
import { rejectWrongPartition, rejectSplitCallGroup } from "../rules/dispatch/call-partitioning.ts";
import { forwardSubmission } from "../rules/lifecycle/new-invocation.ts";
import { isRejection, resolveTarget, submitInvocation } from "../rules/lifecycle/submit.ts";
import { rejectFullOutbox } from "../rules/partitions/partition-outbox.ts";

export function applyInvoke(context: ApplyContext, record: InvokeRecord): ApplyOutcome {
  // Resolve the target again, because a deployment may have been registered since the proposer resolved it.
  const { service, handler, key } = record.target;
  const target = resolveTarget(context, service, handler, key, record.target);
  if (isRejection(target)) return { ok: false, ...target };
  if ((target.kind === "run") !== (record.target.kind === "run")) return rejectChangedKind(target);
  const call = { ...record, target };
  const replyTo = record.extras?.replyTo;
  const misplaced =
    (replyTo === undefined ? rejectWrongPartition(context.tables, record.id) : undefined) ??
    rejectSplitCallGroup(context.tables, call);
  if (misplaced !== undefined) return { ok: false, ...misplaced };
  if (replyTo !== undefined) return forward(context, call, replyTo);
  const submitted = submitInvocation(context, call);
  if (submitted.kind === "refused") return { ok: false, ...submitted.rejection };
  const { row } = submitted;
  const detail = { id: row.id, existed: submitted.kind === "existed", serial: invocationSerial(row) };
  if (submitted.kind === "created") return { ok: true, detail };
  const isOther =
    row.inputHash !== record.inputHash &&
    record.idempotencyKey !== undefined &&
    hasStrictIdempotency(context, target) &&
    !hasInputOf(context, row, record);
  if (isOther) {
    return rejectRecord(
      "idempotency-conflict",
      `The idempotency key was used for ${row.id} with a different body`,
    );
  }
  return { ok: true, detail: row.result === undefined ? detail : { ...detail, result: row.result } };
}

function hasInputOf({ tables }: ApplyContext, row: Readonly<Invocation>, { input }: InvokeRecord): boolean {
  const { value } = decodeMessage(MessageType.Input, input) as InputCommand;
  return (
    matchesJsonHash(row.inputHash, value, cachedInputDigest(input)?.acceptedHashes) ||
    hasSameStructInput(tables, row, value)
  );
}

/** Sends the call to its partition. The record's documents are therefore stored exactly if the message is sent. */
function forward(context: ApplyContext, record: InvokeRecord, replyTo: string): ApplyOutcome {
  const to = context.tables.partitions.remoteOwnerOf(record.id);
  if (to === undefined) return rejectRecord("internal-error", `${record.id} is a local ID`);
  const rejection = rejectFullOutbox(context.tables, to);
  if (rejection !== undefined) return { ok: false, ...rejection };
  const { queueing, replyIf } = record.extras ?? {};
  forwardSubmission(context, { ...record, extras: queueing && { queueing }, replyTo, replyIf });
  return { ok: true, detail: { id: record.id, pending: true } };
}

/**
 * Rejects a call whose handler has changed to or from a workflow run. The id in the record is no longer valid, because
 * workflow runs do not derive their ids from an idempotency key.
 */
function rejectChangedKind({ service, handler, kind }: HandlerTarget): ApplyOutcome {
  return rejectRecord(
    "handler-not-found",
    `The kind of handler "${service}/${handler}" changed to ${kind} while the call was being accepted`,
  );
}
