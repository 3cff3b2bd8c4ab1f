/**
 * Manages a server's role in a cluster. The server follows the shared log until there is no leader. It then leads until
 * another server takes over or it is asked to stop, and then follows again. The clock only decides when the server tries to
 * lead. The log decides whether it succeeds.
 */

import { LogFailedError, LogTrimmedError, type LogBatch } from "@holdfast/storage";
import type { SharedLog } from "@holdfast/storage/shared";

import type { Clock } from "../base/index.ts";
import { CheckpointsUnavailableError } from "./checkpoint-storage.ts";
import type { HandoverRisk } from "./handover-check.ts";
import { LeaderTimeout } from "./leader-timeout.ts";
import { isLogDamage, isLogDivergence } from "./log-damage.ts";
import { leaderAfterEntry, parseLogWriterId, type ClusterNode } from "./node.ts";
import { type FollowerEpochs, TermExpiry } from "./term-expiry.ts";

/** The interval between polls of the log, in ms. */
const POLL_MS = 100;
/** The leader writes to the log at least this often, in ms. */
const BEAT_MS = 500;
/** If no entry follows an entry with records for this long, the leader confirms it with an early heartbeat, in ms. */
const LEADER_CONFIRM_MS = 50;
/** If that heartbeat is missing for this long, a follower confirms the entry itself, in ms. It is less than `POLL_MS`. */
const FOLLOWER_CONFIRM_MS = 90;
/** After a handover, a server does not try to lead for this long, in ms. */
const REST_MS = 3_000;
/** The head start of a server that the previous leader has chosen, in ms. */
const SUCCESSOR_MS = 1_500;
/** An `end` entry whose writer starts with this text names the chosen successor. */
const SUCCESSOR = "successor: ";
/** The head start that an unfit server gives the others, in ms. */
const INELIGIBLE_DELAY_MS = 1_500;
/** The head start of members that could not read this server's entries, in ms. It exceeds the delays of unfit and resting ones. */
const OLDER_MEMBERS_DELAY_MS = 4_000;
/**
 * If an unfit leader stepped down and no other server took over, the unfit leader waits this long before stepping down
 * again, in ms.
 */
const STEP_DOWN_MS = 60_000;
/** The delay before a retry, in ms. */
const RETRY_MS = 500;
/** How long a server waits for its resignation to be written to the log, or for `#verifyLastTerm`, in ms. */
const RESIGN_MS = 2_000;
/** The maximum number of distinct warnings about an unreachable log. */
const WARNED_MAX = 10;
/** The number of entries to apply before yielding to the event loop. */
const APPLIED_PER_TICK = 16;
/** A read of this size may have been cut short by the backend. */
const FULL_READ_BYTES = 2_000_000;
/** A follower is stuck if it has read no heartbeat for this much longer than the takeover timeout, in ms. */
const STUCK_MS = 10_000;
const KEEP_DATA = "Keep this server's data directory, which may have the only copy of acknowledged work";
const CHECK_BACKEND = "Check the backend of the shared log. If it has lost entries, restore a backup";

/** An engine that has read the log and is ready to follow it or to lead. */
export interface StandbyEngine {
  follow(batch: LogBatch): void;
  /** Starts leading and serving. Rejects if that fails. `hasCrashed` is true if the previous leader did not resign. */
  lead(hasCrashed: boolean): Promise<void>;
  beat(): void;
  /** Resolves when the engine has failed and cannot continue. */
  readonly failed: Promise<Error>;
  /** Returns the head start that this server gives the others in an election, in ms. It does not apply to a chosen successor. */
  readonly electionDelayMs?: (() => number) | undefined;
  /** Called before `close`, while this server still leads and serves. Can return the name of a successor. */
  readonly prepareToResign?: (() => Promise<string | undefined>) | undefined;
  /** See `TermExpiry`. Returns what to do if no other server has taken over when the log returns. The default is to resume. */
  readonly onExpired?: ((hasFollowers: boolean) => "resume" | "resign") | undefined;
  readonly onResumed?: (() => void) | undefined;
  /** Shuts down a leading engine gracefully. Everything that it has accepted becomes durable. */
  close(): Promise<void>;
  /** Stops the engine immediately. */
  abandon(): Promise<void>;
}

export type ClusterMemberOptions = {
  readonly clock: Clock;
  readonly node: ClusterNode;
  /** Opens a new instance of the log. */
  readonly openLog: () => Promise<SharedLog>;
  readonly openStandby: (log: SharedLog) => Promise<StandbyEngine>;
  /** The time without a heartbeat from the leader after which this server tries to lead, in ms. */
  readonly takeOverMs: number;
  /** Returns the reason why this server should not lead, or undefined if it is fit. See `LeaderEligibility`. */
  readonly whyIneligible: () => string | undefined;
  /** Returns true if a follower is fit to lead. */
  readonly hasSuccessor: () => boolean;
  /** True if the data directory does not survive a restart. */
  readonly isDirEphemeral?: boolean | undefined;
  /** Returns the `SharedLog.pendingBytes` of a leader, or undefined if it does not respond. Never rejects. */
  readonly askLeader?: (leader: ClusterNode, epoch: number) => Promise<number | undefined>;
  readonly followers?: FollowerEpochs;
  /** Awaited before the server fails because the log has lost entries. Never rejects. */
  readonly onDiverged?: (reason: Error) => Promise<void>;
  /** See `checkLogBeforeHandover`. */
  readonly checkLog?: (isUrgent: boolean) => Promise<HandoverRisk | undefined>;
  readonly onRole: (state: ClusterMemberState) => void;
  readonly onWarning: (message: string) => void;
  /**
   * Called when the server can no longer run as a leader or as a follower. Not called if `start` rejects. During `close`, which can
   * itself cause errors, it is called only for a damaged log, because the server's copy must then be kept.
   */
  readonly onFailed: (reason: Error) => void;
};

export type ClusterMemberState = {
  readonly role: "starting" | "following" | "leading";
  /** The time at which the server took this role, in epoch milliseconds. */
  readonly since: number;
  /** Undefined while this server knows of no leader. See `ClusterMember.hasSeenAppend`. */
  readonly leader: ClusterNode | undefined;
  readonly epoch: number;
  readonly position: number;
  /** The reason why the log is unreachable, or undefined if it is reachable. */
  readonly trouble: string | undefined;
};

export class ClusterMember {
  readonly #options: ClusterMemberOptions;
  #log: SharedLog | undefined;
  #role: ClusterMemberState["role"] = "starting";
  #since = 0;
  #problem: string | undefined;
  /** The system that `#problem` concerns. */
  #unreachable = "shared log";
  /** The reasons that have been logged since the log was last reachable. */
  readonly #warned = new Set<string>();
  #restUntil = 0;
  #steppedDownAt = Number.NEGATIVE_INFINITY;
  #stop = Promise.withResolvers<"hand over" | "close">();
  #isClosing = false;
  #running: Promise<void> | undefined;
  #reported = "";
  readonly #ready = Promise.withResolvers<void>();
  #hasStarted = false;
  #isFollowing = false;
  #isExpired = false;
  #successor: string | undefined;
  /** The end of the log when this process first opened it. */
  #openedAt: number | undefined;
  #hasCaughtUp = false;
  /** The time at which this server last read an entry, or started to follow. */
  #progressAt = 0;
  /** The highest position that a leader has reported as durable. */
  #durablePosition = 0;
  /** True if a caller is waiting for that position. It shortens one pause between polls. */
  #isEntryExpected = false;
  #endPollPause: (() => void) | undefined;

  constructor(options: ClusterMemberOptions) {
    this.#options = options;
  }

  /** The log that this server follows or writes. Undefined until it has been opened. */
  get log(): SharedLog | undefined {
    return this.#log;
  }

  /** True if this server has loaded its data, is applying new entries, and may become the leader. */
  get isStandingBy(): boolean {
    return this.#isFollowing && this.#options.clock.elapsed() >= this.#restUntil;
  }

  /**
   * True once the log has grown since this process opened it. Until then, the writer of the last entry does not count as the
   * leader: if the log is a copy, that server leads the original.
   */
  get hasSeenAppend(): boolean {
    return this.#log !== undefined && this.#log.tail() !== this.#openedAt;
  }

  /** True from the expiry of a term until its engine resumes or has stopped. The role does not change until then. */
  get isExpired(): boolean {
    return this.#isExpired;
  }

  /** True once `start` has resolved. */
  get hasStarted(): boolean {
    return this.#hasStarted;
  }

  /** Returns the reason why this server's data is not current, as a sentence fragment. */
  whyBehind(): string | undefined {
    const { clock, takeOverMs } = this.#options;
    if (this.#role === "leading") return undefined;
    if (this.#problem !== undefined) return `the ${this.#unreachable} is unreachable: ${this.#problem}`;
    if (!this.#hasCaughtUp) return "it is catching up with the shared log";
    if (!this.#isFollowing || clock.elapsed() - this.#progressAt < takeOverMs + STUCK_MS) return undefined;
    return `it cannot read the shared log after position ${this.state.position}`;
  }

  get state(): ClusterMemberState {
    const end = this.#log?.end;
    const leader = end !== undefined && this.hasSeenAppend ? leaderAfterEntry(end) : undefined;
    // An entry that this server wrote before it restarted or stepped down does not mean that it is still the leader.
    const isPast = leader?.name === this.#options.node.name && this.#role !== "leading";
    return {
      role: this.#role,
      since: this.#since,
      leader: isPast ? undefined : leader,
      epoch: end?.epoch ?? 0,
      position: end?.position ?? 0,
      trouble: this.#problem,
    };
  }

  /** Resolves once this server is a follower or the leader. Rejects if startup fails with a permanent error. */
  start(): Promise<void> {
    this.#running = this.#run();
    return this.#ready.promise;
  }

  /**
   * Hands leadership over to another server, preferably to `successor`. Does nothing if this server is not the leader, if its log
   * may be incomplete, or if `prepare` returns false. Returns true if the handover has started.
   */
  async handOver(successor?: string, prepare?: () => Promise<boolean>): Promise<boolean> {
    const stop = this.#stop;
    const isLeading = (): boolean => this.#role === "leading" && this.#stop === stop;
    if (!isLeading()) return false;
    // An unfit leader may be unable to finish any check, so only a known loss keeps it in its role.
    const isUrgent = this.#options.whyIneligible() !== undefined;
    const risk = await this.#options.checkLog?.(isUrgent);
    if (risk !== undefined && isLeading()) {
      const remains = !isUrgent || risk.code === "incomplete";
      this.#options.onWarning(
        `${risk.message}. ${remains ? "This server remains the leader" : this.#lossAdvice}`,
      );
      if (remains) return false;
    }
    if (!isLeading() || (await prepare?.()) === false || !isLeading()) return false;
    this.#successor = successor;
    stop.resolve("hand over");
    return true;
  }

  /**
   * Prevents this server from becoming the leader. If it is already the leader, it remains the leader. Call this before the
   * ports close.
   */
  retire(): void {
    this.#restUntil = Infinity;
  }

  /**
   * Makes a follower apply the log up to this position without waiting for its next poll. A leader that `state` has named must
   * have reported the position as durable.
   */
  expectEntry(position: number): void {
    this.#durablePosition = Math.max(this.#durablePosition, position);
    this.#isEntryExpected = true;
    this.#endPollPause?.();
  }

  get #lossAdvice(): string {
    return this.#options.isDirEphemeral === true ? CHECK_BACKEND : KEEP_DATA;
  }

  /** `abortRequests` is called once the checkpoint store is no longer needed for a repair. */
  async close(abortRequests?: () => void): Promise<void> {
    this.#isClosing = true;
    const risk = this.#role === "leading" ? await this.#options.checkLog?.(true) : undefined;
    if (risk !== undefined) this.#options.onWarning(`${risk.message}. ${this.#lossAdvice}`);
    abortRequests?.();
    this.#stop.resolve("close");
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isClosing) {
      try {
        await this.#runCycle();
      } catch (error) {
        const reason = error instanceof Error ? error : new Error(String(error));
        // This server fell behind and the log was trimmed. Start over from a checkpoint.
        if (reason instanceof LogTrimmedError) continue;
        if (isPermanent(reason)) {
          if (isLogDivergence(reason)) await this.#options.onDiverged?.(reason);
          // The caller of `start` prints the reason and the suggested fix.
          if (!this.#hasStarted) this.#ready.reject(reason);
          else if (!this.#isClosing || isLogDamage(reason)) this.#options.onFailed(reason);
          else break; // The shutdown may have caused this error, so the last term still needs its check.
          return;
        }
        this.#recordProblem(reason);
        await this.#pause(RETRY_MS);
      }
    }
    await this.#verifyLastTerm();
  }

  /** Runs one cycle: opens the log, follows it, and leads until this server loses or gives up leadership. */
  async #runCycle(): Promise<void> {
    this.#hasCaughtUp = false;
    this.#isExpired = false;
    const log = await this.#openVerifiedLog();
    this.#log = log;
    this.#openedAt ??= log.tail();
    const standby = await this.#options.openStandby(log);
    this.#setRole("following");
    this.#isFollowing = true;
    const last = await this.#follow(log, standby).catch(async (error: unknown) => {
      this.#isFollowing = false;
      await standby.abandon();
      throw error;
    });
    this.#isFollowing = false;
    if (last === undefined) {
      await standby.abandon();
      return;
    }
    await this.#lead(log, standby, last.kind !== "end");
  }

  async #openVerifiedLog(): Promise<SharedLog> {
    // The previous term's log can fail unobserved while the leader drains and resigns.
    const failure = this.#log?.failure;
    if (failure !== undefined && isLogDivergence(failure)) throw failure;
    const known = this.#log?.end;
    const log = await this.#options.openLog();
    // Verify that the log still contains the last entry that this server read. If the log's backend lost entries, another
    // leader may have continued from an earlier position.
    if (known !== undefined) await log.continues(known.position, Buffer.from(known.mark, "latin1"));
    return log;
  }

  /**
   * Gives a closing former leader the check of its next cycle, because a trim can remove the evidence of a loss before its next
   * start. If the log is already trimmed, that start warns. A stored resignation needs no check, like any other append.
   */
  async #verifyLastTerm(): Promise<void> {
    const log = this.#log;
    if (log === undefined || log.epoch === 0 || log.end.kind === "end") return;
    const { clock, onWarning, onFailed } = this.#options;
    const timeout = Promise.withResolvers<never>();
    const cancel = clock.after(RESIGN_MS, () => timeout.reject(new Error("the operation timed out")));
    try {
      await Promise.race([this.#openVerifiedLog(), timeout.promise]).finally(cancel);
    } catch (error) {
      if (error instanceof Error && isLogDivergence(error)) await this.#options.onDiverged?.(error);
      if (error instanceof Error && isLogDamage(error)) return onFailed(error);
      onWarning(
        `This server cannot verify that the shared log has its last entries: ${messageOf(error)}. ${this.#lossAdvice}`,
      );
    }
  }

  /**
   * Applies the entries of other servers until this server becomes the leader. Returns the last entry before the takeover,
   * or undefined if the member is closing.
   */
  async #follow(log: SharedLog, standby: StandbyEngine): Promise<SharedLog["end"] | undefined> {
    const { clock, node, whyIneligible } = this.#options;
    let silence = this.#recordProgress(log);
    let failure: Error | undefined;
    void standby.failed.then((reason) => (failure = reason));
    while (!this.#isClosing) {
      if (failure !== undefined) throw new LogFailedError(failure.message, { cause: failure });
      try {
        const readAt = clock.elapsed();
        const { mark } = log.lastRead;
        const batches = await this.#readBatches(log, silence);
        for (const [index, batch] of batches.entries()) {
          standby.follow(batch);
          if (index % APPLIED_PER_TICK === APPLIED_PER_TICK - 1) await this.#pause(0);
        }
        // The timeout starts when an entry is first read. Confirming it later says nothing about the leader.
        if (log.lastRead.mark !== mark) {
          silence = this.#recordProgress(log);
          this.#recordProblem(undefined);
          this.#setRole("following");
          if (this.state.leader !== undefined) this.#steppedDownAt = Number.NEGATIVE_INFINITY;
          // Keep reading without a pause while catching up. A small read means that this server has caught up.
          const bytes = batches.reduce((sum, { payload }) => sum + payload.length, 0);
          if (batches.length >= APPLIED_PER_TICK || bytes >= FULL_READ_BYTES) continue;
          this.#started();
          await this.#pauseBeforePoll(log);
          continue;
        }
        this.#started();
        const { end } = log;
        // If this server wrote the last entry, it was the leader and stopped without resigning. That earlier process cannot
        // still be running, because only one process can use the data directory.
        const isFree = end.kind === "end" || parseLogWriterId(end.writer)?.name === node.name;
        const isForOther = end.writer.startsWith(SUCCESSOR) && end.writer !== SUCCESSOR + node.name;
        const timeoutMs = isForOther ? SUCCESSOR_MS : isFree ? 0 : await silence.timeoutMs(readAt);
        this.#recordProblem(undefined);
        const isContested = silence.ms >= timeoutMs && end.writer !== SUCCESSOR + node.name;
        const overdueMs = silence.ms - timeoutMs - (isContested ? electionDelayMs(log, standby) : 0);
        const isDue = overdueMs >= INELIGIBLE_DELAY_MS || (overdueMs >= 0 && whyIneligible() === undefined);
        const warning = silence.slowEntryWarning();
        if (isDue && batches.length === 0 && clock.elapsed() >= this.#restUntil && (await log.lead())) {
          if (warning !== undefined) this.#options.onWarning(warning);
          return end;
        }
      } catch (error) {
        if (isPermanent(error) || error instanceof LogTrimmedError) throw error;
        this.#recordProblem(error);
        silence.recordPause();
      }
      await this.#pauseBeforePoll(log);
    }
    return undefined;
  }

  /** Records must not stay withheld, because only the loss of a confirmed entry proves that the log is damaged. */
  async #readBatches(log: SharedLog, silence: LeaderTimeout): Promise<readonly LogBatch[]> {
    const { clock, onWarning } = this.#options;
    const withheld = log.withheldRecords;
    // `poll` withholds the newest entry, so it needs a leader that will append another one.
    const isSteady = this.#hasCaughtUp && this.state.leader !== undefined && !silence.isOverdue;
    let batches = await (isSteady ? log.poll(this.#durablePosition) : log.next());
    if (withheld === undefined) return batches;
    if (log.withheldRecords === withheld && clock.elapsed() - this.#progressAt >= FOLLOWER_CONFIRM_MS)
      batches = await log.next();
    if (log.hasLost(withheld)) {
      onWarning(
        `The shared log has lost the entry at position ${withheld.position} before this server could confirm it. ` +
          "This is harmless after a failover to a synchronous replica. " +
          "Otherwise, acknowledged work may be lost, so check the backend's replication",
      );
    }
    return batches;
  }

  #recordProgress(log: SharedLog): LeaderTimeout {
    const { clock, takeOverMs, askLeader } = this.#options;
    this.#progressAt = clock.elapsed();
    return new LeaderTimeout({
      clock,
      takeOverMs,
      probe: () => log.probe(),
      askLeader: async () => {
        const { leader, epoch } = this.state;
        return leader && (await askLeader?.(leader, epoch));
      },
    });
  }

  #started(): void {
    this.#hasCaughtUp = true;
    this.#hasStarted = true;
    this.#ready.resolve();
  }

  async #lead(log: SharedLog, standby: StandbyEngine, hasCrashed: boolean): Promise<void> {
    this.#stop = Promise.withResolvers();
    this.#successor = undefined;
    if (this.#isClosing) this.#stop.resolve("close");
    let stopBeating = (): void => {};
    const lost = Promise.withResolvers<void>();
    const expiry = this.#watchExpiry(log, standby, lost.resolve);
    try {
      const started = standby.lead(hasCrashed).then(() => {
        this.#setRole("leading");
        return this.#stop.promise;
      });
      // Start the heartbeat now, because scanning a large store takes longer than the followers' takeover timeout.
      stopBeating = this.#startHeartbeats(log, standby, expiry);
      // If the log is full or unreachable, the engine may never finish starting.
      const givenUp = this.#stop.promise.then(() => this.#pause(RESIGN_MS));
      let why = await Promise.race([started, standby.failed, givenUp, lost.promise]);
      if (typeof why === "string" && standby.prepareToResign !== undefined) {
        const prepared = await Promise.race([standby.prepareToResign(), standby.failed]);
        if (prepared instanceof Error) why = prepared;
        else this.#successor ??= prepared;
      }
      stopBeating();
      this.#setRole("following");
      if (why === undefined) {
        void log.close();
        await standby.abandon();
        return;
      }
      if (why instanceof Error) {
        await standby.abandon();
        if (log.isFenced)
          this.#options.onWarning("Another server has become the leader. This server is now a follower");
        else throw new LogFailedError(why.message, { cause: why });
        return;
      }
      this.#restUntil = Math.max(this.#restUntil, this.#options.clock.elapsed() + REST_MS);
      await standby.close();
      // Do not wait for an unreachable log. The other servers will notice the missing heartbeats.
      const resigning = log.resign(this.#successor && SUCCESSOR + this.#successor).catch(() => undefined);
      await Promise.race([resigning, this.#pause(RESIGN_MS)]);
      void log.close();
    } catch (error) {
      stopBeating();
      await standby.abandon();
      if (!log.isFenced) throw error;
    }
  }

  #watchExpiry(log: SharedLog, standby: StandbyEngine, abandon: () => void): TermExpiry {
    const { clock, takeOverMs, followers, onWarning } = this.#options;
    let mustResign = false;
    const onExpired = (silentMs: number, hasFollowers: boolean): void => {
      this.#isExpired = true;
      onWarning(
        `No append has succeeded for ${Math.round(silentMs / 1_000)} seconds, so another server may be the leader. Waiting for the shared log`,
      );
      mustResign ||= standby.onExpired?.(hasFollowers) === "resign";
      // An engine that has not finished starting cannot resign.
      if (mustResign && this.#role !== "leading") abandon();
    };
    const onConfirmed = (): void => {
      if (mustResign) return this.#stop.resolve("hand over");
      this.#isExpired = false;
      standby.onResumed?.();
    };
    return new TermExpiry({
      clock,
      log,
      takeOverMs,
      followers,
      onExpired,
      onConfirmed,
      onSuperseded: abandon,
    });
  }

  /** Returns a function that stops the heartbeats. */
  #startHeartbeats(log: SharedLog, standby: StandbyEngine, expiry: TermExpiry): () => void {
    const { clock } = this.#options;
    let cancelRegular: (() => void) | undefined;
    let cancelEarly: (() => void) | undefined;
    const beat = (): void => {
      standby.beat();
      expiry.check();
      this.#stepDownIfIneligible();
      cancelRegular = clock.after(BEAT_MS, beat);
    };
    beat();
    log.onAppended((needsSuccessor) => {
      if (this.#isExpired) expiry.check();
      cancelEarly?.();
      cancelEarly = needsSuccessor ? clock.after(LEADER_CONFIRM_MS, () => standby.beat()) : undefined;
    });
    return () => {
      log.onAppended(undefined);
      cancelRegular?.();
      cancelEarly?.();
    };
  }

  #stepDownIfIneligible(): void {
    const { clock, whyIneligible, hasSuccessor, onWarning } = this.#options;
    if (this.#role !== "leading" || clock.elapsed() - this.#steppedDownAt < STEP_DOWN_MS) return;
    const reason = whyIneligible();
    if (reason === undefined || !hasSuccessor()) return;
    this.#steppedDownAt = clock.elapsed();
    onWarning(`This server is handing over leadership because ${reason}`);
    void this.handOver();
  }

  #setRole(role: ClusterMemberState["role"]): void {
    if (role !== this.#role) this.#since = this.#options.clock.now();
    this.#role = role;
    this.#notifyRole();
  }

  #recordProblem(problem: unknown): void {
    const reason = problem === undefined ? undefined : messageOf(problem);
    this.#unreachable = problem instanceof CheckpointsUnavailableError ? "checkpoint storage" : "shared log";
    if (reason === undefined) this.#warned.clear();
    else if (!this.#warned.has(reason) && this.#warned.size < WARNED_MAX) {
      this.#warned.add(reason);
      this.#options.onWarning(`The ${this.#unreachable} is unreachable, retrying: ${reason}`);
    }
    this.#problem = reason;
    this.#notifyRole();
  }

  /** Calls `onRole` when anything but the position has changed. */
  #notifyRole(): void {
    const { state } = this;
    const told = JSON.stringify({ ...state, position: 0 });
    if (told === this.#reported) return;
    this.#reported = told;
    this.#options.onRole(state);
  }

  #pauseBeforePoll(log: SharedLog): Promise<void> {
    const isBehind = this.#isEntryExpected && log.tail() < this.#durablePosition;
    this.#isEntryExpected = false;
    if (isBehind) return this.#pause(0);
    return new Promise((resolve) => {
      this.#endPollPause = resolve;
      this.#options.clock.after(POLL_MS, resolve);
    });
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (ms === 0) this.#options.clock.soon(resolve);
      else this.#options.clock.after(ms, resolve);
    });
  }
}

function electionDelayMs(log: SharedLog, standby: StandbyEngine): number {
  return (standby.electionDelayMs?.() ?? 0) + (log.followsOlderEdition ? OLDER_MEMBERS_DELAY_MS : 0);
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : JSON.stringify(error);
}

/** The names of permanent errors, which a retry cannot fix. */
const PERMANENT_ERRORS = new Set([
  "LogCorruptError",
  "LogVersionError",
  "LogMovedError",
  "LogFailedError",
  "RecordVersionError",
  "StoreFormatError",
  "StoreUpgradeError",
  "HoldfastError",
  "AssertionFailedError",
]);

function isPermanent(error: unknown): boolean {
  return error instanceof Error && PERMANENT_ERRORS.has(error.name);
}
