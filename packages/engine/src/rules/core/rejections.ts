/** The outcomes and failures that several records share. */
import type { Failure } from "@holdfast/protocol";

import type { ApplyOutcome } from "../../effect.ts";
import type { Invocation } from "../../rows.ts";

export const NO_OP_RESULT: ApplyOutcome = { ok: true, detail: { unchanged: true } };

export function rejectRecord(code: string, message: string): ApplyOutcome & { readonly ok: false } {
  return { ok: false, code, message };
}

/** Returns a failure with an HTTP status and a code of the error catalog. */
export function failureOfCode(status: number, code: string, message: string): Failure {
  return { code: status, message, metadata: [["holdfast.code", code]] };
}

export function rejectNoSuchCall(id: string): ApplyOutcome {
  return rejectRecord("invocation-not-found", `There is no invocation ${id}`);
}

export function rejectCompleted(id: string): ApplyOutcome {
  return rejectRecord("invocation-completed", `The invocation ${id} has completed`);
}

export function rejectNotStarted({ id, status }: Readonly<Invocation>, why: string): ApplyOutcome {
  return rejectRecord("invocation-not-started", `The invocation ${id} is ${status}: ${why}`);
}

export function rejectStaleAttempt(id: string, attempt: number): ApplyOutcome {
  return rejectRecord("stale-attempt", `Attempt ${attempt} of ${id} is no longer running`);
}
