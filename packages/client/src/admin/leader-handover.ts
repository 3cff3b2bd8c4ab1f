/** Hands leadership over to another server in the cluster, and waits until that server has become the leader. */
import type { ClusterInfo } from "@holdfast/protocol";

import { HoldfastClientError } from "../errors.ts";
import { sleep } from "../overload-retry.ts";
import type { Transport } from "../transport.ts";

/** The interval between polls for the leader, in milliseconds. */
const POLL_MS = 100;
/**
 * The time to wait for a new leader, in milliseconds. It is long enough for the old leader to first make all accepted work
 * durable.
 */
const LEAD_MS_MAX = 60_000;
/** The time to wait for the old leader to rejoin as a follower, in milliseconds. */
const FOLLOW_MS_MAX = 5_000;

export async function handOver(transport: Transport): Promise<ClusterInfo> {
  const before = await transport.exchange<ClusterInfo>("POST", ["cluster", "hand-over"], {});
  const own = before.partitions?.filter(({ servers }) => servers[0]?.name === before.servers[0]?.name) ?? [];
  const hasMoved = (now: ClusterInfo): boolean =>
    now.epoch > before.epoch && own.every(({ id, epoch = 0 }) => (now.partitions?.[id]?.epoch ?? 0) > epoch);
  if (hasMoved(await pollCluster(transport, LEAD_MS_MAX, hasMoved))) {
    const hasAllServers = (now: ClusterInfo): boolean => now.servers.length >= before.servers.length;
    return pollCluster(transport, FOLLOW_MS_MAX, hasAllServers);
  }
  throw new HoldfastClientError("The leader did not change within one minute of the handover request", {
    code: "not-ready",
    status: 0,
    hint: "Check the leader's log for the cause.",
    source: "client",
  });
}

/** Polls the cluster's state, and returns it as soon as `isDone` accepts it or `ms` has elapsed. */
async function pollCluster(
  transport: Transport,
  ms: number,
  isDone: (now: ClusterInfo) => boolean,
): Promise<ClusterInfo> {
  const until = Date.now() + ms;
  for (;;) {
    const now = await transport.json<ClusterInfo>(["cluster"]);
    if (isDone(now) || Date.now() > until) return now;
    await sleep(POLL_MS);
  }
}
