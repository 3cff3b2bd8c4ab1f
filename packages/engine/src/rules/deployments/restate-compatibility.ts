/**
 * The state machine rules that differ for Restate SDK handlers. `usesRestateSdk` depends on the invocation rather than its
 * service, because another deployment may serve the service now.
 */
import { isRestateEndpoint } from "@holdfast/protocol";

import type { ApplyOutcome } from "../../effect.ts";
import type { Invocation, HandlerTarget } from "../../rows.ts";
import { LEGACY_RESTATE_VERSION_MAX, type ApplySettings } from "../../settings.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { rejectRecord } from "../core/rejections.ts";

/** Starting with this Restate protocol version, a handler's random numbers come from a seed in the start message. */
const RESTATE_VERSION_SEEDED = 6;

/** Returns true if a Restate SDK runs the handler. Returns false before the first attempt, when the SDK is not yet known. */
export function usesRestateSdk({ restateVersion }: Pick<Invocation, "restateVersion">): boolean {
  return restateVersion > 0;
}

/**
 * Returns the Restate protocol version for the next attempt, or 0 for the Holdfast protocol. The version is chosen once, and
 * changes only if the deployment uses a different protocol.
 */
export function selectRestateVersion({ tables }: ApplyContext, row: Invocation): number {
  const deployment = row.deployment === undefined ? undefined : tables.deployments.get(row.deployment);
  // The deployment was removed, so this attempt will fail. Keep the version, because the invocation can later continue on
  // another deployment.
  if (deployment === undefined) return row.restateVersion;
  const { restate } = deployment.manifest;
  if (restate === undefined) return 0;
  const { restateVersionMax: newest } = tables.settings as Partial<ApplySettings>;
  if (row.restateVersion > 0 || newest === undefined) return row.restateVersion;
  // Attempts made before versions were pinned used the newest version available at the time.
  const hasRun = row.attempt > 1 + (row.extras?.unreachedAttempts ?? 0);
  const known = hasRun ? Math.min(newest, LEGACY_RESTATE_VERSION_MAX) : newest;
  return Math.min(restate.maxProtocolVersion, known);
}

/**
 * Returns the reason why a journal with this Restate protocol version (0 for none) cannot continue on the deployment, or
 * `undefined` if it can.
 */
export function checkRestateVersion(
  tables: Tables,
  deployment: string | undefined,
  restateVersion: number,
): ApplyOutcome | undefined {
  const restate = deployment === undefined ? undefined : tables.deployments.get(deployment)?.manifest.restate;
  if (restateVersion === 0 || restate === undefined) return undefined;
  const { minProtocolVersion: min, maxProtocolVersion: max } = restate;
  if (min <= restateVersion && restateVersion <= max) return undefined;
  return rejectRecord(
    "protocol-version-mismatch",
    `Deployment ${deployment} supports Restate protocol versions ${min} to ${max}, but the journal requires version ${restateVersion}`,
  );
}

/**
 * Returns the reason why an invocation with this version cannot be restarted after a prefix of its journal, or `undefined`
 * if it can.
 */
export function rejectOldRestateRestart(id: string, restateVersion: number): ApplyOutcome | undefined {
  if (restateVersion === 0 || restateVersion >= RESTATE_VERSION_SEEDED) return undefined;
  return rejectRecord(
    "restart-unsupported",
    `The invocation ${id} uses Restate protocol version ${restateVersion}, which derives random numbers from the invocation ID: it can only be restarted from the beginning`,
  );
}

/**
 * Returns true if an idempotency key may be used with only one input. In Restate, the key identifies the call regardless of
 * the input. Code written for Restate's SDKs relies on that behavior, because a retried call may have a different input,
 * such as a new timestamp.
 */
export function hasStrictIdempotency({ tables }: ApplyContext, { service }: HandlerTarget): boolean {
  return tables.service(service)?.usesRestateSdk !== true || !tables.hasBehavior("restateKeyIgnoresInput");
}

/**
 * Returns true if the handler may settle a promise after its workflow has completed. Restate allows this, so Restate
 * handlers do not expect it to fail.
 */
export function maySettlePromiseLate({ tables }: ApplyContext, row: Readonly<Invocation>): boolean {
  return usesRestateSdk(row) && tables.hasBehavior("restateLatePromises");
}

/**
 * Returns true if the handler's SDK, instead of the engine, is responsible for cancelling the callees. Restate's SDKs cancel
 * them, unless the application handles that itself.
 */
export function sdkCancelsCallees({ tables }: ApplyContext, row: Readonly<Invocation>): boolean {
  if (tables.hasBehavior("cancelFollowsAttemptProtocol")) return usesRestateSdk(row);
  const deployment = row.deployment === undefined ? undefined : tables.deployments.get(row.deployment);
  return deployment !== undefined && isRestateEndpoint(deployment.manifest);
}
