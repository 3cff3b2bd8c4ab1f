/** Derives from the membership state which copies a server loads, which it may remove, and who should lead. */

import type { ClusterMemberInfo } from "@holdfast/protocol";

import { balancePreferredLeaders, type PartitionHolders } from "./copy-assignment.ts";
import type { Member, MembershipState } from "./membership.ts";

/** The part of the membership state that the processes of partitions need. */
export type ClusterAssignment = {
  readonly replicas: number;
  readonly members: readonly ClusterMemberInfo[];
  readonly holders: PartitionHolders;
  /** The holders that may get each partition in a planned move, in order of preference. */
  readonly leaders: PartitionHolders;
  /** By partition, true if it has `replicas` holders, all of which have a current copy. */
  readonly replicated: readonly boolean[];
};

export function toClusterAssignment({
  replicas,
  members,
  holders,
  leaving = [],
}: MembershipState): ClusterAssignment {
  const available = new Set(
    members.filter((each) => !each.isDown && !each.isCoolingDown).map(({ name }) => name),
  );
  return {
    replicas,
    members: sortedByName(members).map(({ name, isDown, version, build, formatMax }) => ({
      name,
      status: isDown ? "down" : "up",
      ...(version === undefined ? {} : { version }),
      ...(build === undefined ? {} : { build }),
      ...(formatMax === undefined ? {} : { formatMax }),
      ...(leaving.includes(name) && { isLeaving: true }),
    })),
    holders,
    leaders: balancePreferredLeaders(holders.map((list) => list.filter((name) => available.has(name)))),
    replicated: holders.map(
      (list, partition) =>
        members.filter((each) => list.includes(each.name) && hasCurrentCopy(each, partition)).length >=
        replicas,
    ),
  };
}

/** Returns the server that loads a temporary copy, if no working server has the partition or is assigned to it. */
export function temporaryHolder(
  { members, holders, leaving = [] }: MembershipState,
  partition: number,
): string | undefined {
  const working = members.filter(({ isDown, copies }) => !isDown && copies[partition]?.status !== "failed");
  if (working.some(({ name, copies }) => partition in copies || holders[partition]?.includes(name)))
    return undefined;
  const staying = working.filter(({ name }) => !leaving.includes(name));
  const candidates = staying.length > 0 ? staying : working;
  return sortedByName(candidates)[partition % candidates.length]?.name;
}

/** True if the partition is assigned to other servers than `own`, and all of them have a current copy. */
export function isCopyReplaced(
  { members, holders }: MembershipState,
  partition: number,
  own: string,
): boolean {
  const assigned = members.filter(({ name }) => holders[partition]?.includes(name));
  return (
    assigned.length > 0 && assigned.every((each) => each.name !== own && hasCurrentCopy(each, partition))
  );
}

/** True if other servers than `own` are up, but none of them could take over the partition yet. */
export function lacksSuccessor({ members }: MembershipState, partition: number, own: string): boolean {
  const others = members.filter(({ name, isDown }) => name !== own && !isDown);
  return others.length > 0 && !others.some((each) => hasCurrentCopy(each, partition));
}

export function hasCurrentCopy({ isDown, copies }: Member, partition: number): boolean {
  return !isDown && copies[partition]?.status === "current";
}

function sortedByName(members: readonly Member[]): readonly Member[] {
  return members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}
