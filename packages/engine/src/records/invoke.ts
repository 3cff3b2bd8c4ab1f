/** Applies calls and sends that arrive through the ingress. */
import { decodeMessage, MessageType, type InputCommand } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import { isHashOf } from "../json-hash.ts";
import type { InvokeRecord } from "../record.ts";
import type { Target } from "../rows.ts";
import { refuseMisplaced, refuseSplitGroup } from "../rules/call-placement.ts";
import type { Fold } from "../rules/fold.ts";
import { cachedDigest } from "../rules/input-digest.ts";
import { refuseFullOutbox } from "../rules/partition-outbox.ts";
import { forwardSubmission } from "../rules/remote-starts.ts";
import { isStrict } from "../rules/restate.ts";
import { isRefusal, resolveTarget, submit } from "../rules/submit.ts";

export function invoke(fold: Fold, record: InvokeRecord): Outcome {
  // Resolve the target again, because a deployment may have been registered since the proposer resolved it.
  const { service, handler, key } = record.target;
  const target = resolveTarget(fold, service, handler, key, record.target);
  if (isRefusal(target)) return { ok: false, ...target };
  if ((target.kind === "run") !== (record.target.kind === "run")) return refuseChangedKind(target);
  const call = { ...record, target };
  const replyTo = record.extras?.replyTo;
  const misplaced =
    (replyTo === undefined ? refuseMisplaced(fold.tables, record.id) : undefined) ??
    refuseSplitGroup(fold.tables, call);
  if (misplaced !== undefined) return { ok: false, ...misplaced };
  if (replyTo !== undefined) return forward(fold, call, replyTo);
  const submitted = submit(fold, call);
  if (submitted.kind === "refused") return { ok: false, ...submitted.refusal };
  const { row } = submitted;
  if (submitted.kind === "created") return { ok: true, detail: { id: row.id, existed: false } };
  const isOther =
    row.inputHash !== record.inputHash &&
    record.idempotencyKey !== undefined &&
    isStrict(fold, target) &&
    !isHashOf(
      row.inputHash,
      (decodeMessage(MessageType.Input, record.input) as InputCommand).value,
      cachedDigest(record.input)?.acceptedHashes,
    );
  if (isOther) {
    return {
      ok: false,
      code: "idempotency-conflict",
      message: `The idempotency key was used for ${row.id} with a different body`,
    };
  }
  const detail = { id: row.id, existed: true };
  return { ok: true, detail: row.result === undefined ? detail : { ...detail, result: row.result } };
}

/** Sends the call to its partition. The record's documents are therefore stored exactly if the message is sent. */
function forward(fold: Fold, record: InvokeRecord, replyTo: string): Outcome {
  const to = fold.tables.partitions.remoteOwnerOf(record.id);
  if (to === undefined) return { ok: false, code: "internal-error", message: `${record.id} is a local ID` };
  const refusal = refuseFullOutbox(fold.tables, to);
  if (refusal !== undefined) return { ok: false, ...refusal };
  const { queueing, replyIf } = record.extras ?? {};
  forwardSubmission(fold, { ...record, extras: queueing && { queueing }, replyTo, replyIf });
  return { ok: true, detail: { id: record.id, pending: true } };
}

/**
 * Rejects a call whose handler has changed to or from a workflow run. The id in the record is no longer valid, because
 * workflow runs do not derive their ids from an idempotency key.
 */
function refuseChangedKind({ service, handler, kind }: Target): Outcome {
  return {
    ok: false,
    code: "handler-not-found",
    message: `The kind of handler "${service}/${handler}" changed to ${kind} while the call was being accepted`,
  };
}
