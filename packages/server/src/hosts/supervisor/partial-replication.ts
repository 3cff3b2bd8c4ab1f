/** The parts that a supervisor adds if its server holds only some partitions. */

import { isDeepStrictEqual } from "node:util";

import { type ServerLog, systemClock } from "../../base/index.ts";
import { type ClusterAssignment, Membership, pingLeader, toClusterAssignment } from "../../cluster/index.ts";
import { CopyReconciler } from "./copy-reconciler.ts";
import { type Gateway, openGateway } from "./gateway.ts";
import type { LeaderHintVerifier } from "./leader-hints.ts";
import { RemoteLeaderMonitor } from "./remote-leader-monitor.ts";
import type { SupervisorResources } from "./shared-resources.ts";
import { heldAddresses, type SupervisedPartition } from "./supervised-partition.ts";

const PING_MS = 1_000;

export type PartialReplicationDeps = {
  readonly log: ServerLog;
  readonly partitions: readonly SupervisedPartition[];
  readonly hints: ReadonlyMap<number, LeaderHintVerifier>;
  /** Called when `assignment`, `copies.problem` or `leaders.problem` has changed. */
  readonly onChange: () => void;
  readonly onSilent: (partition: SupervisedPartition) => void;
};

export type PartialReplication = {
  readonly copies: CopyReconciler;
  readonly gateway: Gateway;
  readonly leaders: RemoteLeaderMonitor;
  assignment?: ClusterAssignment;
};

/** Returns undefined if the server holds every partition. */
export async function openPartialReplication(
  resources: SupervisorResources,
  deps: PartialReplicationDeps,
  opened: AsyncDisposableStack,
): Promise<PartialReplication | undefined> {
  const { config, layout, name, membershipLog } = resources;
  if (name === undefined || membershipLog === undefined) return undefined;
  const { log, partitions, hints } = deps;
  const { data } = config.values;
  const common = { ...membershipLog, clock: systemClock, name };
  const membership = new Membership({ ...common, partitions: layout.count });
  let { state } = membership;
  let problem: string | undefined;
  const onSync = (): void => {
    // A process that follows its log reports the leader itself.
    for (const { number, whyNotReady } of partitions)
      if (whyNotReady !== undefined && copies.problem === undefined)
        void hints.get(number)?.checkNow(copies.leaderHints(number));
    if (state === membership.state && problem === copies.problem) return;
    const before = [replication.assignment, problem];
    [state, problem] = [membership.state, copies.problem];
    replication.assignment = toClusterAssignment(state);
    if (!isDeepStrictEqual(before, [replication.assignment, problem])) deps.onChange();
  };
  const copies: CopyReconciler = new CopyReconciler({ ...common, log, data, membership, partitions, onSync });
  opened.defer(() => copies.close());
  const hasProcess = (): boolean => partitions.some(({ isReady, isDraining }) => isReady && !isDraining);
  const gateway = await openGateway(
    { ...resources, log, hasProcess, siblings: () => heldAddresses(partitions) },
    opened,
  );
  const leaders = new RemoteLeaderMonitor({
    ...deps,
    clock: systemClock,
    membership,
    ping: (leader) => pingLeader(gateway.peers.client, leader),
  });
  opened.use(setInterval(() => void leaders.check(), PING_MS).unref());
  const replication: PartialReplication = { copies, gateway, leaders };
  return replication;
}
