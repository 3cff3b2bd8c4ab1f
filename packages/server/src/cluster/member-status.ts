/** Describes the state of a cluster member to probes and operators. */

import type { Engine } from "../runtime/index.ts";
import type { ClusterMember } from "./member.ts";
import { unreachableLeaderText, type ClusterNode } from "./node.ts";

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
