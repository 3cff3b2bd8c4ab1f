/** The faults of partial replication: losing every copy of a partition, and interrupting the move of a copy. */
import { setTimeout as wait } from "node:timers/promises";

import { until } from "@holdfast/testkit";

import type { Random } from "../workload/random.ts";
import { POLL, REPLICAS, WAIT_OPTIONS, type PartitionedMember } from "./partitioned-member.ts";
import type { Installation } from "./snapshot-faults.ts";

/** How long a new copy runs before its server is killed. The kill then hits its start, its catch-up or a handover. */
const MOVE_MS_MAX = 4_000;

/** The remaining server has no data of the partition, and must serve all acknowledged work before the others return. */
export async function loseAllHolders({ members, testbed }: Installation, partition: number): Promise<void> {
  const survivor = await until(
    () => members.find((member) => !member.hasCopy(partition)),
    `a server without a copy of partition ${partition}`,
    POLL,
  );
  const holders = members.filter((member) => member !== survivor);
  await Promise.all(holders.map((member) => member.kill({ losesDisk: true })));
  const leadsAll = async (): Promise<boolean> => {
    const partitions = await survivor.partitions();
    return partitions.length > 0 && partitions.every(({ servers }) => survivor.hasName(servers[0]?.name));
  };
  await until(leadsAll, `${survivor.name} to lead every partition`, POLL);
  await testbed.verifier.checkAccepted(survivor.engine.ingressUrl, "all");
  await Promise.all(holders.map((member) => member.start()));
  for (const member of holders) member.beginLoad();
}

/** Kills a joining server while it receives its copies. It does not return, so the copies must move back. */
export async function killMoveTarget(installation: Installation, random: Random): Promise<void> {
  await beginMove(installation);
  await wait(random() * MOVE_MS_MAX);
  await removeSpare(installation);
}

/** Kills the server that a copy is leaving. The new copy is frozen meanwhile, so the move cannot finish first. */
export async function killMoveSource(installation: Installation): Promise<void> {
  const { members, spare } = installation;
  const partition = await beginMove(installation);
  spare.signal("SIGSTOP", partition);
  const findSource = async (): Promise<PartitionedMember | undefined> => {
    const holders = (await members[0].partitions())[partition]?.holders ?? [];
    if (!holders.some((name) => spare.hasName(name))) return undefined;
    return members.find(
      (member) => member.hasCopy(partition) && !holders.some((name) => member.hasName(name)),
    );
  };
  const source = await until(findSource, `a server to keep partition ${partition} during its move`, POLL);
  await source.kill({ losesDisk: false });
  spare.signal("SIGCONT", partition);
  await Promise.all([spare.whenReady(), source.start()]);
  source.beginLoad();
  await removeSpare(installation);
}

/** Waits until the copies are assigned only to `members`, and all of these copies are running. */
export async function untilReplicated(members: Installation["members"]): Promise<void> {
  let partitions = await members[0].partitions();
  const isReplicated = async (): Promise<boolean> => {
    partitions = await members[0].partitions();
    return (
      partitions.length > 0 &&
      partitions.every(({ holders = [], servers }) => {
        const running = servers.filter(({ name }) => holders.includes(name));
        return running.filter(({ name }) => members.some((each) => each.hasName(name))).length === REPLICAS;
      })
    );
  };
  await until(isReplicated, () => `all copies to run: ${JSON.stringify(partitions)}`, POLL);
}

/** Lets the spare server join, and returns the first partition that moves to it. */
async function beginMove({ members, spare }: Installation): Promise<number> {
  await untilReplicated(members);
  spare.spawn();
  return await until(() => spare.events("partition-spawned")[0]?.partition, "a copy to move", WAIT_OPTIONS);
}

async function removeSpare({ members, spare }: Installation): Promise<void> {
  await spare.kill({ losesDisk: true });
  await untilReplicated(members);
}
