/** Starts invocations in other partitions for senders that are not handlers. */
import type { InvokeMessage } from "../../partition-rows.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { sendToPartition } from "../partitions/partition-outbox.ts";
import type { Submission } from "./new-invocation.ts";

/**
 * Sends a submission to the partition that owns its ID, which submits it exactly once and does not reply. Returns false if
 * the ID is local, in which case the caller must submit it. The caller checks `rejectFullOutbox` when it accepts the work.
 */
export function forwardSubmission(
  context: ApplyContext,
  submission: Submission & Pick<InvokeMessage, "replyTo" | "replyIf">,
): boolean {
  const to = context.tables.partitions.remoteOwnerOf(submission.id);
  if (to === undefined) return false;
  const { input: bytes, ...fields } = submission;
  sendToPartition(context, to, { kind: "invoke", ...fields, bytes });
  return true;
}
