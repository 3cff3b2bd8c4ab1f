/**
 * Rules for an invocation whose attempts all failed before they reached a handler. None of its code has run, so it can start
 * on another deployment, and it has nothing to clean up. One attempt with any other ending, including an engine crash, ends
 * this state permanently.
 */
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { checkCanRunOnDeployment } from "../deployments/deployments.ts";
import { pinInvocation } from "./attempt-start.ts";

/** The code of an attempt that the server did not send, because the call is incompatible with the deployment. */
export const INCOMPATIBLE_UNSENT_CODE = "incompatible-code";
/** The code of an attempt that the server did not send, because a pause rule took effect while it was delayed. It is not a failure. */
export const ATTEMPT_WITHDRAWN = "attempt-withdrawn";

/** Returns true if no attempt can have reached a handler. That includes an invocation without attempts. */
export function neverReachedHandler({ attempt, extras }: Readonly<Invocation>): boolean {
  return attempt === (extras?.unreachedAttempts ?? 0);
}

/** Records that the current attempt did not reach a handler. A restart that kept commands continues work that has run. */
export function countUndeliveredAttempt({ tables }: ApplyContext, row: Invocation): void {
  const isConsecutive = row.attempt === (row.extras?.unreachedAttempts ?? 0) + 1;
  if (isConsecutive && row.commandCount === 1 && tables.hasBehavior("unreachedAttempts"))
    setExtras(row, { unreachedAttempts: row.attempt });
}

/** Call this when a request names the invocation's deployment. The invocation then stays there. */
export function pinToRequestedDeployment({ tables }: ApplyContext, row: Invocation): void {
  if (neverReachedHandler(row) && tables.hasBehavior("unreachedAttempts"))
    setExtras(row, { hasRequestedDeployment: true });
}

/** Returns the service's current deployment if an invocation that has had attempts is still free to start there. */
export function currentDeploymentIfUnpinned(tables: Tables, row: Readonly<Invocation>): string | undefined {
  const { attempt, extras, target } = row;
  if (extras?.unreachedAttempts !== attempt || extras.hasRequestedDeployment === true) return undefined;
  const current = tables.service(target.service)?.deployment ?? "";
  return checkCanRunOnDeployment(tables, current, { target, restateVersion: 0 }) === undefined
    ? current
    : undefined;
}

/** Call this before an attempt, while the invocation is not in the backlog. */
export function rerouteUndeliveredCall(context: ApplyContext, row: Invocation): void {
  const current = currentDeploymentIfUnpinned(context.tables, row);
  if (current === undefined || current === row.deployment) return;
  pinInvocation(context, row, current);
  row.restateVersion = 0;
}
