/**
 * Stored messages that an edition reworded. Each function returns the wording for the log's edition. Never change an
 * earlier wording: replaying a log must produce the same tables, and a handler may have passed the message to a later call.
 */
import { LIMIT_KEY_ERROR_TEXTS, formatDuration, type LimitKeyViolation } from "@holdfast/protocol";

import { CALL_KEY_LENGTH_MAX, type ApplySettings } from "../../settings.ts";
import { isBehaviorOn } from "../../versions.ts";

const EARLIER_RULE = 'takes 1 to 36 characters of a-z, A-Z, 0-9, "_", "." and "-"';
const EARLIER_FLOW_FAULT_MESSAGES: Readonly<Record<LimitKeyViolation, string>> = {
  scope: `A scope ${EARLIER_RULE}`,
  "no-scope": "A limit key divides a scope, and there is none",
  "too-many-parts": 'A limit key has one part or two, as in "a/b"',
  part: `Each part of a limit key ${EARLIER_RULE}`,
};

export function invalidFlowControlText(settings: ApplySettings, fault: LimitKeyViolation): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? LIMIT_KEY_ERROR_TEXTS[fault]
    : EARLIER_FLOW_FAULT_MESSAGES[fault];
}

export function oneWaySendText(settings: Pick<ApplySettings, "edition">): string {
  return isBehaviorOn(settings, "neutralDeadlockAdvice") ? "a one-way send" : "ctx.send";
}

export function droppedCallText(settings: ApplySettings, activeId: string): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? `Dropped: invocation ${activeId} in the same group is still in flight`
    : `Dropped: ${activeId} of its group has not ended`;
}

export function expiredCallText(settings: ApplySettings, expireAfterMs: number): string {
  const within = expireAfterMs === 0 ? undefined : `within ${formatDuration(expireAfterMs)}`;
  return isBehaviorOn(settings, "rewordedMessages")
    ? `Expired: the call could not start ${within ?? "immediately"}`
    : `Expired: it could not begin ${within ?? "at once"}`;
}

export function keyTooLongText(settings: ApplySettings, length: number): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? `A key has ${length} characters, but the limit is ${CALL_KEY_LENGTH_MAX}. Use a hash of the key instead`
    : `A key has ${length} characters, and at most ${CALL_KEY_LENGTH_MAX} are taken. Use its hash`;
}

/** `object` has the form SERVICE/KEY. */
export function inboxFullText(settings: ApplySettings, object: string, waiting: number): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? `${waiting} invocations are already waiting for ${object}; the limit inboxMax is ${settings.inboxMax}`
    : `${waiting} invocations already wait for ${object}; the limit inboxMax is ${settings.inboxMax}`;
}

/** `object` has the form SERVICE/KEY. */
export function notWorkflowText(settings: ApplySettings, object: string): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? `Only workflows have durable promises, and ${object} is not a workflow`
    : `Durable promises belong to workflows; ${object} is none`;
}

export function notScheduledText(settings: ApplySettings, id: string, status: string): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? `The invocation ${id} is ${status}. Only a scheduled invocation can be rescheduled`
    : `The invocation ${id} is ${status}: only one that is scheduled can be moved`;
}

export function needlessSuspensionText(settings: ApplySettings): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? "The handler suspended to wait for a result that it had already received or had never requested"
    : "The handler suspended for what its journal held from the beginning, or for what it never asked for";
}

export function cancelRequestedText(settings: ApplySettings): string {
  return isBehaviorOn(settings, "rewordedMessages") ? "Cancellation was requested" : "Cancel was requested";
}

export function cancelRepeatedText(settings: ApplySettings): string {
  return isBehaviorOn(settings, "rewordedMessages")
    ? "Cancellation was requested again. The cleanup continues unless you kill the invocation"
    : "Cancel was requested again, which does not interrupt the clean-up. A kill does";
}
