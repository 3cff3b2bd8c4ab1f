/**
 * A server's part in a cluster. It follows the shared log until nobody leads, then leads until another one has taken over or it is told to
 * stop, and follows again. The clock decides only when it tries: the log decides whether it leads.
 */

import { LogFailedError, LogTrimmedError, type LogBatch } from "@holdfast/storage";
import type { SharedLog } from "@holdfast/storage/shared";

import type { Clock } from "../base/clock.ts";
import { nodeOf, type Node } from "./node.ts";

/** Time between two looks at the log, ms. */
const POLL_MS = 100;
/** The leader writes at least this often, ms. */
const BEAT_MS = 500;
/** A server that has handed over leaves the lead to others for this long, ms. */
const REST_MS = 3_000;
/** An unfit server leaves the others this much time to go first, ms. */
const UNFIT_MS = 1_500;
/** A server that gave way in vain, because no other one took over, tries again after this time, ms. */
const GIVE_WAY_MS = 60_000;
/** Pause before something is tried again, ms. */
const RETRY_MS = 500;
/** How long a server waits until the others know that it does not lead any more, ms. */
const RESIGN_MS = 2_000;
/** Reasons why the log cannot be reached that have a line each. */
const WARNED_MAX = 10;
/** Entries that are applied before others get their turn. */
const APPLIED_PER_TURN = 16;

/** An engine that has read the log. */
export interface Standby {
  follow(batch: LogBatch): void;
  /** Begins to act, and to serve. Rejects if that fails. `hasCrashed`: the last leader did not say that it ends. */
  lead(hasCrashed: boolean): Promise<void>;
  beat(): void;
  /** Resolves when the engine can go on no more. */
  readonly failed: Promise<Error>;
  /** Ends an engine that leads in order: what it has accepted becomes durable. */
  close(): Promise<void>;
  /** Ends it at once. */
  abandon(): Promise<void>;
}

export type MemberOptions = {
  readonly clock: Clock;
  readonly node: Node;
  /** Opens the log anew. */
  readonly openLog: () => Promise<SharedLog>;
  readonly openStandby: (log: SharedLog) => Promise<Standby>;
  /** Time without a sign of the leader after which this server tries to lead, ms. */
  readonly takeOverMs: number;
  /** See `Fitness`. */
  readonly whyUnfit: () => string | undefined;
  /** Whether a server follows that could lead well. */
  readonly hasSuccessor: () => boolean;
  readonly onRole: (state: MemberState) => void;
  readonly onWarning: (message: string) => void;
  /** The server can go on neither as leader nor as follower. Not called for a `start` that rejects. */
  readonly onFailed: (reason: Error) => void;
};

export type MemberState = {
  readonly role: "starting" | "following" | "leading";
  /** From when it has this role, milliseconds since the Unix epoch. */
  readonly since: number;
  /** Undefined while nobody leads, as far as this server knows. */
  readonly leader: Node | undefined;
  readonly epoch: number;
  readonly position: number;
  /** Why the log cannot be reached. Undefined if it can. */
  readonly trouble: string | undefined;
};

export class Member {
  readonly #options: MemberOptions;
  #log: SharedLog | undefined;
  #role: MemberState["role"] = "starting";
  #since = 0;
  #trouble: string | undefined;
  /** Reasons that were logged since the log was reached. */
  readonly #warned = new Set<string>();
  #restUntil = 0;
  #gaveWayAt = Number.NEGATIVE_INFINITY;
  #stop = Promise.withResolvers<"hand over" | "close">();
  #isClosing = false;
  #running: Promise<void> | undefined;
  #told = "";
  readonly #ready = Promise.withResolvers<void>();
  #hasStarted = false;

  constructor(options: MemberOptions) {
    this.#options = options;
  }

  /** The log as this server follows or writes it. Undefined before it was opened. */
  get log(): SharedLog | undefined {
    return this.#log;
  }

  get state(): MemberState {
    const end = this.#log?.end;
    const isLed = end !== undefined && end.epoch > 0 && (end.kind === "records" || end.kind === "begin");
    const leader = isLed ? nodeOf(end.writer) : undefined;
    // What its own last life has written leads nobody.
    const isPast = leader?.name === this.#options.node.name && this.#role !== "leading";
    return {
      role: this.#role,
      since: this.#since,
      leader: isPast ? undefined : leader,
      epoch: end?.epoch ?? 0,
      position: end?.position ?? 0,
      trouble: this.#trouble,
    };
  }

  /** Resolves when this server follows or leads. Rejects if the first attempt fails for a reason that will stay. */
  start(): Promise<void> {
    this.#running = this.#run();
    return this.#ready.promise;
  }

  /** Lets another server lead. Does nothing if this one does not. */
  handOver(): void {
    if (this.#role === "leading") this.#stop.resolve("hand over");
  }

  /** From here on it leads only if it does already. Call it before the ports close. */
  retire(): void {
    this.#restUntil = Infinity;
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    this.#stop.resolve("close");
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isClosing) {
      try {
        await this.#live();
      } catch (error) {
        const reason = error instanceof Error ? error : new Error(String(error));
        // Read too slowly: what comes next is in a checkpoint by now.
        if (reason instanceof LogTrimmedError) continue;
        if (isLasting(reason)) {
          // The caller of `start` prints the reason, and what to do.
          if (!this.#hasStarted) this.#ready.reject(reason);
          else if (!this.#isClosing) this.#options.onFailed(reason);
          return;
        }
        this.#note(reason);
        await this.#pause(RETRY_MS);
      }
    }
  }

  /** From opening the log until this server no longer leads. */
  async #live(): Promise<void> {
    const known = this.#log?.end;
    const log = await this.#options.openLog();
    // Another leader may have gone on behind less than this server has read: the log's system has then forgotten entries.
    if (known !== undefined) await log.continues(known.position, Buffer.from(known.mark, "latin1"));
    this.#log = log;
    const standby = await this.#options.openStandby(log);
    this.#become("following");
    const last = await this.#follow(log, standby).catch(async (error: unknown) => {
      await standby.abandon();
      throw error;
    });
    if (last === undefined) {
      await standby.abandon();
      return;
    }
    await this.#lead(log, standby, last.kind !== "end");
  }

  /** Applies what others write, until this server leads. Returns the entry before that; undefined if it closes. */
  async #follow(log: SharedLog, standby: Standby): Promise<SharedLog["end"] | undefined> {
    const { clock, takeOverMs, node, whyUnfit } = this.#options;
    let seenAt = clock.elapsed();
    let failure: Error | undefined;
    void standby.failed.then((reason) => (failure = reason));
    while (!this.#isClosing) {
      if (failure !== undefined) throw new LogFailedError(failure.message, { cause: failure });
      try {
        const batches = await log.next();
        this.#note(undefined);
        for (const [index, batch] of batches.entries()) {
          standby.follow(batch);
          if (index % APPLIED_PER_TURN === APPLIED_PER_TURN - 1) await this.#pause(0);
        }
        if (batches.length > 0) {
          seenAt = clock.elapsed();
          this.#become("following");
          if (this.state.leader !== undefined) this.#gaveWayAt = Number.NEGATIVE_INFINITY;
          // Fewer are what the leader has written since the last look.
          if (batches.length >= APPLIED_PER_TURN) continue;
          this.#started();
          await this.#pause(POLL_MS);
          continue;
        }
        this.#started();
        const { end } = log;
        // Its own last life ended without a word. No other process can use its directory.
        const isFree = end.kind === "end" || nodeOf(end.writer)?.name === node.name;
        const overdueMs = clock.elapsed() - seenAt - (isFree ? 0 : takeOverMs);
        const isDue = overdueMs >= UNFIT_MS || (overdueMs >= 0 && whyUnfit() === undefined);
        if (isDue && clock.elapsed() >= this.#restUntil && (await log.lead())) return end;
      } catch (error) {
        if (isLasting(error) || error instanceof LogTrimmedError) throw error;
        this.#note(error);
        // Nobody can write to a log that cannot be reached: the leader gets its time anew.
        seenAt = clock.elapsed();
      }
      await this.#pause(POLL_MS);
    }
    return undefined;
  }

  #started(): void {
    this.#hasStarted = true;
    this.#ready.resolve();
  }

  async #lead(log: SharedLog, standby: Standby, hasCrashed: boolean): Promise<void> {
    this.#stop = Promise.withResolvers();
    if (this.#isClosing) this.#stop.resolve("close");
    let stopBeating = (): void => {};
    const beat = (): void => {
      standby.beat();
      this.#giveWayIfUnfit();
      stopBeating = this.#options.clock.after(BEAT_MS, beat);
    };
    try {
      const started = standby.lead(hasCrashed).then(() => {
        this.#become("leading");
        return this.#stop.promise;
      });
      // From here on, because looking through a large store takes longer than the others wait.
      beat();
      // A log that is full, or cannot be reached, may never let it begin.
      const givenUp = this.#stop.promise.then(() => this.#pause(RESIGN_MS));
      const why = await Promise.race([started, standby.failed, givenUp]);
      stopBeating();
      this.#become("following");
      if (why === undefined) {
        await standby.abandon();
        return;
      }
      if (why instanceof Error) {
        await standby.abandon();
        if (log.isFenced) this.#options.onWarning("Another server has taken over: this one follows");
        else throw new LogFailedError(why.message, { cause: why });
        return;
      }
      this.#restUntil = Math.max(this.#restUntil, this.#options.clock.elapsed() + REST_MS);
      await standby.close();
      // A log that cannot be reached is not waited for: the others notice the silence.
      const resigning = log.resign().catch(() => undefined);
      await Promise.race([resigning, this.#pause(RESIGN_MS)]);
      void log.close();
    } catch (error) {
      stopBeating();
      await standby.abandon();
      if (!log.isFenced) throw error;
    }
  }

  #giveWayIfUnfit(): void {
    const { clock, whyUnfit, hasSuccessor, onWarning } = this.#options;
    if (this.#role !== "leading" || clock.elapsed() - this.#gaveWayAt < GIVE_WAY_MS) return;
    const reason = whyUnfit();
    if (reason === undefined || !hasSuccessor()) return;
    this.#gaveWayAt = clock.elapsed();
    onWarning(`This server lets another one lead, because ${reason}`);
    this.handOver();
  }

  #become(role: MemberState["role"]): void {
    if (role !== this.#role) this.#since = this.#options.clock.now();
    this.#role = role;
    this.#tell();
  }

  #note(trouble: unknown): void {
    const reason = trouble === undefined ? undefined : messageOf(trouble);
    if (reason === undefined) this.#warned.clear();
    else if (!this.#warned.has(reason) && this.#warned.size < WARNED_MAX) {
      this.#warned.add(reason);
      this.#options.onWarning(`The shared log cannot be reached, and is tried again: ${reason}`);
    }
    this.#trouble = reason;
    this.#tell();
  }

  /** Calls `onRole` when anything but the position has changed. */
  #tell(): void {
    const { state } = this;
    const told = JSON.stringify({ ...state, position: 0 });
    if (told === this.#told) return;
    this.#told = told;
    this.#options.onRole(state);
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (ms === 0) this.#options.clock.soon(resolve);
      else this.#options.clock.after(ms, resolve);
    });
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : JSON.stringify(error);
}

/** Names of errors that another attempt does not remove. */
const LASTING = new Set([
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

function isLasting(error: unknown): boolean {
  return error instanceof Error && LASTING.has(error.name);
}
