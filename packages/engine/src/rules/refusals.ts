/** Rejections of actions on invocations, shared by several records. */
import type { Outcome } from "../effect.ts";
import type { Invocation } from "../rows.ts";

export function notFound(id: string): Outcome {
  return { ok: false, code: "invocation-not-found", message: `There is no invocation ${id}` };
}

export function hasCompleted(id: string): Outcome {
  return { ok: false, code: "invocation-completed", message: `The invocation ${id} has completed` };
}

export function notStarted({ id, status }: Readonly<Invocation>, why: string): Outcome {
  return { ok: false, code: "invocation-not-started", message: `The invocation ${id} is ${status}: ${why}` };
}

export function attemptIsOver(id: string, attempt: number): Outcome {
  return { ok: false, code: "stale-attempt", message: `Attempt ${attempt} of ${id} is no longer running` };
}
