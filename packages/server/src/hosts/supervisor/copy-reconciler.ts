/** Adds and removes this server's copies of partitions, so that they follow the cluster's assignment. */

import { setTimeout as sleep } from "node:timers/promises";

import { STORE_VERSION } from "@holdfast/engine/versions";
import { BUILD_ID, describeError, HOLDFAST_VERSION } from "@holdfast/protocol";

import type { Clock, ServerLog } from "../../base/index.ts";
import {
  HANDOVER_COOLDOWN_MS,
  hasCurrentCopy,
  isCopyReplaced,
  lacksSuccessor,
  type LeaderHint,
  type MemberReport,
  type Membership,
  temporaryHolder,
} from "../../cluster/index.ts";
import { awaitLogRequest } from "../standalone/shared-log-backend.ts";
import { findCopies, hasCopyFoundLoss, removeCopy } from "./partition-copy-directories.ts";
import type { SupervisedPartition } from "./supervised-partition.ts";

const POLL_MS = 200;
/** The maximum random delay after another server has won a position. */
const CONFLICT_MS = 50;
/** A starting server loads no temporary copy for this long, because the holders may be starting too. */
const START_MS = 6_000;
/** How long a stopping server waits for its last heartbeat, and for other servers to load what only it holds. */
const [LEAVE_MS, SUCCESSOR_MS] = [1_000, 10_000];

export type CopyReconcilerDeps = {
  readonly clock: Pick<Clock, "elapsed">;
  readonly log: ServerLog;
  readonly name: string;
  readonly data: string;
  readonly replicas: number;
  readonly membership: Membership;
  readonly partitions: readonly SupervisedPartition[];
  /** Called after each attempt to read the membership log. */
  readonly onSync: () => void;
};

/** `drainedAt` is the `Clock.elapsed` time at which the connections of a surplus copy had ended. */
type Removal = { drainedAt?: number; finishing?: Promise<void> };

export class CopyReconciler {
  /** The reason why the membership log is unreachable. */
  problem: string | undefined;
  readonly #deps: CopyReconcilerDeps;
  readonly #removals = new Map<number, Removal>();
  /** The partitions whose logs were reported as damaged. An entry outlasts the membership of the server that reported it. */
  readonly #damagedLogs = new Set<number>();
  #hasStartedEmpty = false;
  #hasWarnedOfName = false;
  #joinedAt = 0;
  #cooldownUntil = 0;
  #phase: "running" | "leaving" | "closed" = "running";
  #wake = Promise.withResolvers<void>();

  constructor(deps: CopyReconcilerDeps) {
    this.#deps = deps;
  }

  /**
   * Joins the cluster, and returns the partitions to start with. They include every copy on the disk, because such a copy can
   * detect and repair a loss in the shared log.
   */
  async join(): Promise<readonly SupervisedPartition[]> {
    const { clock, data, membership, name, partitions } = this.#deps;
    const stored = await findCopies(data, partitions.length);
    const copies = Object.fromEntries(stored.map((number) => [number, { status: "behind" } as const]));
    while (!(await awaitLogRequest(membership.sync({ ...this.#report(), copies }))))
      await sleep(Math.random() * CONFLICT_MS);
    this.#joinedAt = clock.elapsed();
    this.#hasStartedEmpty = stored.length === 0;
    return partitions.filter(
      ({ number }) =>
        number in copies || (this.#mayLoad(number) && membership.state.holders[number]?.includes(name)),
    );
  }

  /** Calls `step` until the reconciler is closed. */
  async run(): Promise<void> {
    while (this.#phase !== "closed") {
      const wake = (this.#wake = Promise.withResolvers());
      const isSynced = await this.step().catch(this.#deps.log.internalError);
      const timer = setTimeout(wake.resolve, isSynced === false ? Math.random() * CONFLICT_MS : POLL_MS);
      await wake.promise;
      clearTimeout(timer);
    }
  }

  /** Returns the result of `Membership.sync`, or undefined if it has failed. No copy changes unless it succeeds. */
  async step(): Promise<boolean | undefined> {
    const { log, membership, partitions, onSync } = this.#deps;
    let isSynced: boolean | undefined;
    try {
      isSynced = await membership.sync(this.#report());
      this.problem = undefined;
    } catch (error) {
      if (this.problem === undefined && this.#phase === "running")
        log.warn(
          `The membership log is unreachable, so copies of partitions cannot move. Retrying: ${describeError(error)}`,
        );
      this.problem = describeError(error);
    }
    this.#warnOfDuplicateName();
    if (isSynced === true && this.#phase === "running") for (const each of partitions) this.#adjust(each);
    if (this.#phase !== "closed") onSync();
    return isSynced;
  }

  /** Publishes a change without waiting for the next poll. */
  wake(): void {
    this.#wake.resolve();
  }

  startCooldown(): void {
    this.#cooldownUntil = this.#deps.clock.elapsed() + HANDOVER_COOLDOWN_MS;
  }

  /** Returns the leaders of a partition according to the servers that are known to use this log. */
  leaderHints(partition: number): readonly LeaderHint[] {
    const { membership } = this.#deps;
    return membership.state.members
      .filter(({ name }) => membership.seenAt(name) !== undefined)
      .flatMap(({ copies }) => copies[partition]?.leader ?? []);
  }

  /** Announces that this server is stopping. It keeps its assignment, so a restart moves no data. */
  async leave(): Promise<void> {
    const { clock, membership, name, partitions } = this.#deps;
    const startedAt = clock.elapsed();
    const waitWhile = async (ms: number, isPending: () => boolean): Promise<void> => {
      while (this.problem === undefined && clock.elapsed() - startedAt < ms && isPending()) await sleep(10);
    };
    this.#phase = "leaving";
    this.wake();
    await waitWhile(LEAVE_MS, () =>
      membership.state.members.some((each) => each.name === name && !each.isDown),
    );
    await waitWhile(SUCCESSOR_MS, () =>
      partitions.some(({ isLeading, number }) => isLeading && lacksSuccessor(membership.state, number, name)),
    );
    await Promise.all([...this.#removals.values()].flatMap(({ finishing }) => finishing ?? []));
  }

  /** Ends the heartbeats. Call it after the processes have stopped, because they need to learn new leaders until then. */
  close(): void {
    this.#phase = "closed";
    this.wake();
  }

  #warnOfDuplicateName(): void {
    const { log, membership, name } = this.#deps;
    if (!membership.hasDuplicateName || this.#hasWarnedOfName) return;
    this.#hasWarnedOfName = true;
    log.warn(
      `Another running server also has the name ${name}, so the two count as one server and compete for leadership. ` +
        "This happens if a data directory was copied. Restart one of them with a different cluster.name",
    );
  }

  #report(): MemberReport {
    const { clock, partitions, replicas } = this.#deps;
    const copies = partitions
      .filter(({ isHeld }) => isHeld)
      .map(({ number, status, isReady, leader: { leader, epoch } }) => {
        return [
          number,
          { status, ...(isReady && leader && { leader: { name: leader.name, epoch } }) },
        ] as const;
      });
    return {
      replicas,
      copies: Object.fromEntries(copies),
      version: HOLDFAST_VERSION,
      build: BUILD_ID,
      formatMax: STORE_VERSION,
      isCoolingDown: clock.elapsed() < this.#cooldownUntil,
      isDown: this.#phase !== "running",
    };
  }

  #adjust(partition: SupervisedPartition): void {
    const { clock, membership, name } = this.#deps;
    const { number } = partition;
    const now = clock.elapsed();
    const holders = membership.state.holders[number] ?? [];
    const removal = this.#removals.get(number) ?? {};
    if (removal.finishing !== undefined) return;
    if (!partition.isHeld) {
      if (!this.#mayLoad(number)) return;
      if (holders.includes(name)) this.#add(partition, "it is assigned to this server");
      else if (now - this.#joinedAt >= START_MS && temporaryHolder(membership.state, number) === name)
        this.#add(partition, "none of its holders is available");
      return;
    }
    // A copy that cannot follow the log may have entries that the log has lost.
    const isSurplus = partition.whyNotReady === undefined || partition.isLoadingNewCopy;
    partition.setDraining(isSurplus && this.#isReplaced(partition));
    if (!partition.isDraining) return void this.#removals.delete(number);
    this.#removals.set(number, removal);
    // A caller can wait for hours, and must not fail because a copy has moved.
    if (partition.hasConnections) return;
    const drainedAt = (removal.drainedAt ??= now);
    // A holder that has just died still counts as up, so each one must send another heartbeat.
    if (holders.every((holder) => (membership.seenAt(holder) ?? 0) > drainedAt))
      removal.finishing = this.#remove(partition).finally(() => this.#removals.delete(number));
  }

  /**
   * Returns false from a report of a damaged log until some copy is current again. A new copy cannot detect lost entries, and would
   * lead without them. An operator accepts the loss by starting all servers with empty directories, which ignore the reports of
   * servers that were already down.
   */
  #mayLoad(partition: number): boolean {
    const { log, membership } = this.#deps;
    const { members } = membership.state;
    const isTrusted = ({ name }: { readonly name: string }): boolean =>
      !this.#hasStartedEmpty || membership.seenAt(name) !== undefined;
    const reporters = members.filter(({ copies }) => copies[partition]?.status === "log-damaged");
    const reporter = reporters.find(isTrusted);
    if (members.some((each) => isTrusted(each) && hasCurrentCopy(each, partition)))
      this.#damagedLogs.delete(partition);
    else if (reporter !== undefined && !this.#damagedLogs.has(partition)) {
      this.#damagedLogs.add(partition);
      log.warn(
        `This server does not load partition ${partition}, because ${reporter.name} has found lost or damaged entries in its shared log. ` +
          "Keep that server's data directory, and see its log for the recovery steps. " +
          "If that directory is gone, restore the log or accept the loss: stop all servers, and start them with empty directories",
      );
    }
    // An ignored reporter may still be running, so wait until it sends a heartbeat or counts as down.
    return !this.#damagedLogs.has(partition) && reporters.every((each) => isTrusted(each) || each.isDown);
  }

  #isReplaced({ number, isLeading, leader }: SupervisedPartition): boolean {
    const { membership, name } = this.#deps;
    return !isLeading && leader.leader !== undefined && isCopyReplaced(membership.state, number, name);
  }

  #add(partition: SupervisedPartition, reason: string): void {
    const { number } = partition;
    this.#deps.log.write("info", "copy-added", `Loading a copy of partition ${number}, because ${reason}`, {
      partition: number,
    });
    partition.add({ isNew: true });
  }

  async #remove(partition: SupervisedPartition): Promise<void> {
    const { data, log } = this.#deps;
    const { number, leader } = partition;
    await partition.release();
    // The process may have taken over or found lost entries just before it stopped.
    if (
      partition.leader.epoch !== leader.epoch ||
      partition.status === "log-damaged" ||
      hasCopyFoundLoss(data, number) ||
      !this.#isReplaced(partition)
    )
      return partition.add({ isNew: false });
    try {
      await removeCopy(data, number);
      log.write("info", "copy-removed", `Removed the copy of partition ${number}, which other servers hold`, {
        partition: number,
      });
    } catch (error) {
      log.warn(
        `The unused copy of partition ${number} could not be deleted: ${describeError(error)}. The next start retries`,
      );
    }
  }
}
