/** Describes the state and the failures of a cluster member to probes and operators. */

import { LogCorruptError, SHARED_LOG } from "@holdfast/storage";

import type { Engine } from "../runtime/index.ts";
import type { ClusterMember } from "./member.ts";
import { unreachableLeaderText, type ClusterNode } from "./node.ts";

export const LOG_DAMAGE_ADVICE: string =
  "The backend of the shared log has lost entries. If a leader is still running, keep it running, and restart this server after the leader has repaired the log. " +
  "Otherwise, restore the log's backend, or restore a Holdfast backup into a new log. Keep the data directories until then. See docs/operations/high-availability.md";

/** Returns true if damage to the shared log caused the error. */
export function isLogDamage(error: unknown): boolean {
  if (error instanceof LogCorruptError) return error.report.file === SHARED_LOG;
  return error instanceof Error && isLogDamage(error.cause);
}

export function clusterMemberHealth(
  member: ClusterMember,
  engine: Engine | undefined,
  silent: ClusterNode | undefined,
): Pick<ReturnType<Engine["health"]>, "status" | "reason" | "refusal"> {
  const { role, leader } = member.state;
  if (role === "leading" && engine !== undefined) return engine.health();
  const rejection =
    member.whyBehind() ??
    (leader === undefined ? "the cluster has no leader" : silent && unreachableLeaderText(silent));
  return { status: "ok", ...(rejection === undefined ? {} : { refusal: rejection }) };
}
