import type { ClusterInfo } from "./server.ts";

/** Returns the partitions that the server still leads or holds, or that lack a copy. If there is none, the server can be stopped. */
export function partitionsDelayingRemoval({ partitions = [] }: ClusterInfo, name: string): readonly number[] {
  return partitions
    .filter(
      ({ servers, holders = [], isReplicated }) =>
        isReplicated !== true || holders.includes(name) || servers[0]?.name === name,
    )
    .map(({ id }) => id);
}
