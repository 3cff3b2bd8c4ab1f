/** Rejections of actions on invocations, shared by several records. */
import type { ApplyOutcome } from "../../effect.ts";
import type { Invocation } from "../../rows.ts";

export function rejectNotFound(id: string): ApplyOutcome {
  return { ok: false, code: "invocation-not-found", message: `There is no invocation ${id}` };
}

export function rejectCompleted(id: string): ApplyOutcome {
  return { ok: false, code: "invocation-completed", message: `The invocation ${id} has completed` };
}

export function rejectNotStarted({ id, status }: Readonly<Invocation>, why: string): ApplyOutcome {
  return { ok: false, code: "invocation-not-started", message: `The invocation ${id} is ${status}: ${why}` };
}

export function rejectStaleAttempt(id: string, attempt: number): ApplyOutcome {
  return { ok: false, code: "stale-attempt", message: `Attempt ${attempt} of ${id} is no longer running` };
}
