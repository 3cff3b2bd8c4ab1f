/**
 * Tracks the servers of a partitioned cluster in the *membership log*. Each entry is one server's heartbeat, and contains the
 * whole state: all members and the assignment. The backend stores an entry only at the next position, so updates are atomic.
 * The state is only advice, and running servers write it again if it is lost.
 */

import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";

import type { SharedLogStore, StoredLogEntry } from "@holdfast/storage/shared";

import type { Clock } from "../base/index.ts";
import { assignCopies, type PartitionHolders } from "./copy-assignment.ts";

/** The interval between heartbeats. It grows in large clusters, which limits the rate of entries. */
const [BEAT_MS_MIN, BEAT_MS_PER_MEMBER] = [2_000, 250];
const MISSED_BEATS_MAX = 3;
/** The time that the other servers get to reconnect after the backend has failed or paused. */
const RECONNECT_MS = 10_000;
const RETAINED_ENTRIES = 64;

/**
 * A "current" copy has caught up and is fit to lead. The process of a "failed" copy exits repeatedly. "log-damaged" means that the
 * process has exited because the partition's log has lost or damaged entries.
 */
export type CopyStatus = "behind" | "current" | "failed" | "log-damaged";
export type LeaderHint = { readonly name: string; readonly epoch: number };

export type MemberReport = {
  readonly replicas: number;
  /** By partition. `leader` is the leader that the copy has found in the partition's log. */
  readonly copies: Readonly<Record<number, { readonly status: CopyStatus; readonly leader?: LeaderHint }>>;
  /** See `ClusterMemberInfo`. */
  readonly version?: string;
  readonly build?: string;
  /** See `ClusterServerInfo.formatMax`. */
  readonly formatMax?: number;
  /** True for a while after an operator's handover. */
  readonly isCoolingDown: boolean;
  /** Set by a server that is stopping, or by another one that has missed its heartbeats. */
  readonly isDown: boolean;
};

export type Member = MemberReport & {
  readonly name: string;
  /** Identifies one start of the server. */
  readonly run: string;
  readonly beat: number;
};

export type MembershipState = {
  /** The ID of the cluster's layout entry. */
  readonly cluster: string;
  readonly replicas: number;
  readonly members: readonly Member[];
  readonly holders: PartitionHolders;
  /**
   * The members that an operator is removing. Release 0.6.0 omits this field from its heartbeats, which cancels the removals, so
   * the two versions never disagree about the assignment.
   */
  readonly leaving?: readonly string[];
};

export type MembershipOptions = {
  readonly clock: Pick<Clock, "elapsed">;
  readonly store: SharedLogStore;
  readonly cluster: string;
  readonly name: string;
  readonly partitions: number;
  /** How long a member is silent before its copies are reassigned. */
  readonly replaceMs: number;
};

/** `at` is undefined until the member's heartbeat has advanced. */
type Observation = { readonly at: number | undefined; silentMs: number };

export class Membership {
  readonly #options: MembershipOptions;
  readonly #run = randomBytes(8).toString("hex");
  #state: MembershipState;
  /** The position of the newest entry, or undefined if it must be looked up. */
  #position: number | undefined;
  #observations = new Map<string, Observation>();
  #beats = 0;
  #beatAt: number | undefined;
  /** True if a server has started, and is waiting to learn who is alive. */
  #hasNewMember = false;
  #outageAt = Number.NEGATIVE_INFINITY;
  /** The latest heartbeat that another process has written under this server's name. */
  #otherRun: Member | undefined;
  #hasDuplicateName = false;

  constructor(options: MembershipOptions) {
    this.#options = options;
    const holders = Array.from({ length: options.partitions }, () => []);
    this.#state = { cluster: options.cluster, replicas: 0, members: [], holders };
  }

  get state(): MembershipState {
    return this.#state;
  }

  /** True once another running server has used this server's name. */
  get hasDuplicateName(): boolean {
    return this.#hasDuplicateName;
  }

  /**
   * Returns the `Clock.elapsed` time at which this server last saw the member's heartbeat advance. Without one, the member may
   * belong to the cluster from which the log was copied, so its report must not cause any contact or removal.
   */
  seenAt(name: string): number | undefined {
    return this.#observations.get(name)?.at;
  }

  /** Reads new entries, and writes one if it is due or `report` has changed. Returns false if another server was faster. */
  async sync(report: MemberReport): Promise<boolean> {
    const { clock } = this.#options;
    try {
      await this.#read();
      const own = this.#state.members.find(({ run }) => run === this.#run);
      const isDue = this.#hasNewMember || clock.elapsed() - (this.#beatAt ?? -Infinity) >= this.#beatMs;
      return (!isDue && isDeepStrictEqual(own, { ...own, ...report })) || (await this.#write(report));
    } catch (error) {
      this.#outageAt = clock.elapsed();
      throw error;
    }
  }

  get #beatMs(): number {
    return Math.max(BEAT_MS_MIN, BEAT_MS_PER_MEMBER * this.#state.members.length);
  }

  async #read(): Promise<void> {
    const { store } = this.#options;
    let position = this.#position ?? (await store.range()).last;
    // After a lookup, the newest entry is still unread.
    const first = this.#position === undefined ? Math.max(1, position) : position + 1;
    for (let from = first; ; from = position + 1) {
      const entries = await (store.readUnconfirmed?.(from) ?? store.read(from));
      const newest = entries.at(-1);
      this.#position = position = newest?.position ?? position;
      if (newest !== undefined) this.#adopt(this.#decode(newest) ?? this.#state);
      if (entries.length <= 1) return;
    }
  }

  /** Returns undefined for a damaged entry, or one of a deleted cluster. The next heartbeat supersedes it. */
  #decode(entry: StoredLogEntry): MembershipState | undefined {
    const state = decodeMembershipState(entry);
    return state?.cluster === this.#options.cluster ? state : undefined;
  }

  #adopt(state: MembershipState): void {
    // An entry without this server may come from a restore, so its heartbeats prove nothing.
    const isContinued = state.members.some(({ run }) => run === this.#run);
    const at = isContinued ? this.#options.clock.elapsed() : undefined;
    const observations = new Map<string, Observation>();
    for (const { name, run, beat } of state.members) {
      const before = this.#state.members.find((member) => member.run === run);
      const unchanged = before?.beat === beat ? this.#observations.get(name) : undefined;
      observations.set(name, unchanged ?? { at, silentMs: 0 });
      this.#hasNewMember ||= before === undefined;
    }
    this.#observations = observations;
    this.#state = state;
    this.#detectDuplicateName();
  }

  /** A restart or a restore also shows another run with this name, but the heartbeat of that run no longer advances. */
  #detectDuplicateName(): void {
    const other = this.#state.members.find(
      ({ name, run }) => name === this.#options.name && run !== this.#run,
    );
    if (other === undefined || this.#beatAt === undefined) return;
    this.#hasDuplicateName ||= other.run === this.#otherRun?.run && other.beat > this.#otherRun.beat;
    this.#otherRun = other;
  }

  async #write(report: MemberReport): Promise<boolean> {
    const { store } = this.#options;
    const state = this.#nextState(report);
    const position = (this.#position ?? 0) + 1;
    const outcome = await store.put(position, Buffer.from(JSON.stringify(state)));
    if (outcome === "full") throw new Error("it is full");
    // After a rejection, the log may also have become shorter.
    this.#position = outcome === "stored" ? position : undefined;
    if (outcome !== "stored") return false;
    this.#adopt(state);
    this.#hasNewMember = false;
    this.#countSilence();
    if (position % RETAINED_ENTRIES === 0 && position > RETAINED_ENTRIES)
      await store.trim(position - RETAINED_ENTRIES);
    return true;
  }

  /** Counts only the time between two punctual heartbeats of this server, in which the others could have written too. */
  #countSilence(): void {
    const now = this.#options.clock.elapsed();
    const since = this.#beatAt ?? now;
    this.#beatAt = now;
    if (now - since > 2 * this.#beatMs) this.#outageAt = now;
    if (now - this.#outageAt < RECONNECT_MS) return;
    for (const each of this.#observations.values()) each.silentMs += now - Math.max(since, each.at ?? since);
  }

  #nextState(report: MemberReport): MembershipState {
    const { name, cluster, replaceMs } = this.#options;
    const previous = this.#state;
    const others = previous.members.flatMap((member) => {
      const silentMs = this.#observations.get(member.name)?.silentMs ?? 0;
      // The silence was counted at the previous heartbeat, so it lacks up to one interval.
      const isDown = member.isDown || silentMs >= (MISSED_BEATS_MAX - 1) * this.#beatMs;
      return member.name === name || (isDown && silentMs >= replaceMs) ? [] : [{ ...member, isDown }];
    });
    // A new server has to load data anyway, so it takes the place of the member that has been down the longest.
    const isNew =
      Object.keys(report.copies).length === 0 && !previous.members.some((each) => each.name === name);
    const isLeaving = (member: Member): boolean => previous.leaving?.includes(member.name) === true;
    const replaced = isNew ? others.find((each) => each.isDown && !isLeaving(each)) : undefined;
    const own = { ...report, name, run: this.#run, beat: ++this.#beats };
    const members = [...others.filter((each) => each !== replaced), own];
    const replicas = Math.max(...members.map((each) => each.replicas));
    const copies = new Map(members.map((each) => [each.name, each.copies]));
    const leaving = members.filter(isLeaving).map((each) => each.name);
    const staying = members.filter((each) => !isLeaving(each));
    // If other servers have failed since the request, a leaving server keeps copies until they are replaced.
    const assignable =
      staying.length >= replicas ? staying : members.filter((each) => !isLeaving(each) || !each.isDown);
    const holders = assignCopies({
      previous: previous.holders,
      servers: assignable.map((each) => each.name),
      replicas,
      hasCopy: (server, partition) => copies.get(server)?.[partition] !== undefined,
    });
    return { cluster, replicas, members, holders, ...(leaving.length > 0 && { leaving }) };
  }
}

/** Returns undefined for a damaged entry. */
export function decodeMembershipState({ bytes }: StoredLogEntry): MembershipState | undefined {
  try {
    return JSON.parse(Buffer.from(bytes).toString()) as MembershipState;
  } catch {
    return undefined;
  }
}
