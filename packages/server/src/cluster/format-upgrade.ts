/**
 * Decides when a cluster starts to write the newest data format. Until then, an older version can follow, lead and come back.
 *
 * The decision is made by the leader of the first partition, from the reports of all members, and is not stored. A new leader
 * therefore starts the wait again. The switch itself is one record in each partition's log. If the leader dies after some of
 * those, the next one finds partitions in both formats, and completes the switch.
 */

import {
  type ClusterInfo,
  describeError,
  formatDuration,
  HoldfastError,
  type PendingUpgrade,
  UNLIMITED,
} from "@holdfast/protocol";

import { type Clock, toIso } from "../base/index.ts";

/** The interval between looks at the members, in ms. A report counts for five seconds, so none is missed. */
const POLL_MS = 2_000;
/** The time that followers get to report to a new leader, in ms. They report every second once they have read its first entry. */
const ROLL_CALL_MS = 3_000;
/** The format of members and partitions that report none. They run release 0.6.0 or an earlier one. */
const UNREPORTED_FORMAT = 10;

export type FormatUpgradeDeps = {
  readonly clock: Clock;
  /** The newest format that this program supports. */
  readonly format: number;
  /** Describes all members and partitions. */
  readonly describe: () => Promise<ClusterInfo>;
  /** True while the log accepts no writes. Members cannot start then, so their silence proves nothing. */
  readonly isStalled: () => boolean;
  /** Makes every partition write `format`. It may be repeated. */
  readonly switchFormat: () => Promise<void>;
  readonly onWarning: (message: string) => void;
};

export class FormatUpgrade {
  readonly #deps: FormatUpgradeDeps;
  /** The time in this term for which all partitions have responded without listing an older member, in ms. */
  #quietMs = 0;
  /** The longest `finishUpgradeAfterMs` in the previous poll. */
  #settingMs = 0;
  /** Identifies the current term. A switch after its end would be applied to the tables of a follower. */
  #term: symbol | undefined;

  constructor(deps: FormatUpgradeDeps) {
    this.#deps = deps;
  }

  /** Watches the members during one term, until the switch is complete or the returned function is called. */
  watch(): () => void {
    const { clock, onWarning } = this.#deps;
    const term = (this.#term = Symbol());
    let warned = "";
    const poll = async (): Promise<void> => {
      try {
        if (await this.#advance(term)) return;
      } catch (error) {
        const message = `The upgrade could not be finished, and will be retried: ${describeError(error)}`;
        if (this.#term === term && message !== warned) onWarning((warned = message));
      }
      if (this.#term === term) cancel = clock.after(POLL_MS, () => void poll());
    };
    let cancel = clock.after(POLL_MS, () => void poll());
    this.#quietMs = 0;
    return () => {
      this.#term = undefined;
      cancel();
    };
  }

  /** Returns true once every partition writes the newest format. Counting polls leaves out the time in which this process was frozen. */
  async #advance(term: symbol): Promise<boolean> {
    const { describe, format, isStalled, switchFormat } = this.#deps;
    const cluster = inspect(await describe(), format);
    if (this.#term !== term) return false;
    // The member with the longest setting may only be restarting, so it gets a whole wait to return.
    if (cluster.settingMs < this.#settingMs) this.#quietMs = 0;
    this.#settingMs = cluster.settingMs;
    if (cluster.olderServers.length > 0) this.#quietMs = 0;
    else if (cluster.silentPartitions.length === 0 && !isStalled()) {
      if (!cluster.isPending) return true;
      if (this.#quietMs >= cluster.waitMs) await switchFormat();
      else this.#quietMs += POLL_MS;
    }
    return false;
  }

  /** Returns undefined unless some partition writes an older format. */
  status(info: ClusterInfo): PendingUpgrade | undefined {
    const { format, clock } = this.#deps;
    const cluster = inspect(info, format);
    if (!cluster.isPending) return undefined;
    const { olderServers, waitMs } = cluster;
    const obstacle = obstacleIn(cluster);
    if (obstacle !== undefined) return { format, olderServers, reason: obstacle };
    if (waitMs >= UNLIMITED) {
      const reason = "cluster.finishUpgradeAfter is Infinity, so the cluster waits for an operator";
      return { format, olderServers, reason };
    }
    const reason = `the cluster waits until no older server has reported for ${formatDuration(waitMs)}`;
    return {
      format,
      olderServers,
      reason,
      startsAt: toIso(clock.now() + Math.max(0, waitMs - this.#quietMs)),
    };
  }

  /** Switches without the wait. Throws `upgrade-blocked` if a member might be unable to follow. Does nothing after the switch. */
  async finish(): Promise<void> {
    const { clock, describe, format, isStalled, switchFormat } = this.#deps;
    const term = this.#term;
    const isPending = async (): Promise<boolean> => {
      const cluster = inspect(await describe(), format);
      if (term === undefined || this.#term !== term)
        throw new HoldfastError("upgrade-blocked", { reason: "the leader is changing" });
      const isDone = !cluster.isPending && cluster.silentPartitions.length === 0;
      if (isDone) return false;
      const reason = isStalled() ? "the shared log is not accepting writes" : obstacleIn(cluster);
      if (reason !== undefined) throw new HoldfastError("upgrade-blocked", { reason });
      return true;
    };
    if (!(await isPending())) return;
    await new Promise<void>((resolve) => void clock.after(ROLL_CALL_MS, resolve));
    if (await isPending()) await switchFormat();
  }
}

type Inspection = {
  readonly isPending: boolean;
  readonly olderServers: readonly string[];
  readonly silentPartitions: readonly number[];
  readonly settingMs: number;
  readonly waitMs: number;
};

function inspect(info: ClusterInfo, newest: number): Inspection {
  const logs = info.partitions ?? [{ ...info, id: 0 }];
  const servers = logs.flatMap((log) => log.servers);
  const members = [...servers, ...(info.members ?? []).filter(({ status }) => status === "up")];
  const older = members.filter(({ formatMax = UNREPORTED_FORMAT }) => formatMax < newest);
  const formats = logs.flatMap(({ servers, format = UNREPORTED_FORMAT }) =>
    servers.length > 0 ? [format] : [],
  );
  // The switch cannot be undone, so the most cautious member decides.
  const settingMs = Math.max(0, ...servers.map(({ finishUpgradeAfterMs = 0 }) => finishUpgradeAfterMs));
  return {
    isPending: formats.some((format) => format < newest),
    olderServers: [...new Set(older.map(({ name }) => name))].toSorted(),
    silentPartitions: logs.filter((log) => log.servers.length === 0).map(({ id }) => id),
    settingMs,
    waitMs: formats.includes(newest) ? ROLL_CALL_MS : settingMs,
  };
}

function obstacleIn({ olderServers, silentPartitions: [silent] }: Inspection): string | undefined {
  if (olderServers.length > 0)
    return `${olderServers.join(", ")} ${olderServers.length === 1 ? "runs" : "run"} an older version`;
  return silent === undefined ? undefined : `the leader of partition ${silent} did not respond`;
}
