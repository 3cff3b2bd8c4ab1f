/**
 * The native transport to one deployment. Several processes (replicas) may run behind the deployment's address, and each
 * identifies itself with an id. The transport opens one connection per process and spreads sessions across them.
 *
 * A step's function may still be running after the engine considers its attempt ended. The next attempt is then routed to
 * the same process, which waits for the function to finish first. If the engine has lost the connection to that process, the
 * attempt waits briefly until the process is reconnected or the search fails to find it.
 */

import type { JournalEntry, StateSnapshot } from "@holdfast/engine";
import type { StartMessage } from "@holdfast/protocol";

import type { ByteSocket } from "../../base/index.ts";
import { NativeEndpointLink } from "./native-connection.ts";
import type { DialEndpoint, DialResponse } from "./native-dial.ts";
import type { ExpectedProcesses } from "./process-probe.ts";
import { ReplicaSearch, type ReplicaDialResult } from "./replica-discovery.ts";
import type {
  RemoteTransportOptions,
  RestateAttemptInfo,
  SdkSession,
  SessionListener,
  DeploymentLink,
} from "./transport.ts";

const SEARCH_AGAIN_MS = 10_000;
/**
 * The initial limit on sessions per process. It applies until the first search ends, or until `SPREAD_MS` after the first
 * response. Without the limit, the first process to respond would get a whole burst of sessions.
 */
const UNSPREAD_SESSIONS_MAX = 10;
const SPREAD_MS = 1_000;
/** How long an attempt waits for the process that ran the previous attempt. */
const HOME_WAIT_MS = 2_000;
/** On a busy machine, the first search can take longer. The wait is renewed this often, if processes keep responding. */
const HOME_WAIT_RENEWALS = 4;
/** The pause between two searches for an expected process. */
const EXPECTED_RETRY_MS = 250;
/** The maximum number of connections to one deployment. Additional replicas get no work. */
const INSTANCES_MAX = 100;
/** The number of entries that `#homes` keeps. Older ones are dropped and their next attempts go to any process. */
const HOMES_MAX = 10_000;
/** The first reports can name every running attempt of a cluster, so up to this many of their entries do not count toward that limit. */
const INITIAL_HOMES_MAX = 100_000;
/** A search misses a process in about 2% of cases. The first one is repeated this often while no process claims a waiting retry. */
const EXTRA_SEARCHES = 3;
/** Entries are evicted in batches, because each new iteration of a `Map` passes over the recently deleted entries. */
const HOMES_EVICTED = 1_000;
const PLACED_PER_TICK = 500;
/** The id used for a process whose SDK sends none. */
const UNNAMED = "";
const CLOSE_REASON = "The engine is shutting down";

export type NativeTransportOptions = RemoteTransportOptions & {
  /** The number of sessions after which a connection is replaced. */
  readonly sessionNumberMax?: number;
  /** See `NativeClientConnectionOptions`. */
  readonly creditBytes?: number;
  readonly dial: DialEndpoint;
  /** The processes that may be running steps of the previous leader. Unclaimed retries wait for their reports. */
  readonly expected?: ExpectedProcesses | undefined;
};

type PendingSession = {
  readonly start: StartMessage;
  readonly journal: readonly JournalEntry[];
  readonly listener: SessionListener;
  readonly snapshot: StateSnapshot | undefined;
  session: SdkSession | undefined;
  /** Calls to the session's methods that were made before a connection was available. */
  readonly backlog: Array<(session: SdkSession) => void>;
};

export class NativeTransport implements DeploymentLink {
  readonly handsOver = true;
  readonly streamsJournal = true;
  readonly servesState = true;
  successorReaches: ReadonlySet<string> = new Set();
  readonly #options: NativeTransportOptions;
  /** The connections by process id, with the most recently chosen last. */
  readonly #connections = new Map<string, NativeEndpointLink>();
  /** Connections that accept no new sessions and are finishing their open ones. */
  readonly #draining = new Set<NativeEndpointLink>();
  /** Connections whose process has not yet reported which steps it is executing. */
  readonly #unreported = new Set<NativeEndpointLink>();
  /** Sessions without a connection, oldest first. */
  readonly #pending = new Set<PendingSession>();
  /** Maps an invocation id to the process that may still be executing its steps. */
  readonly #homes = new Map<string, string>();
  #homesMax = HOMES_MAX;
  /** The expected processes that have not reported yet. */
  readonly #missing: Set<string>;
  readonly #search: ReplicaSearch;
  #extraSearches = EXTRA_SEARCHES;
  #responseCount = 0;
  /** Cancels the timer that limits how long sessions wait for a specific process. Set while sessions are waiting. */
  #stopHomeWait: (() => void) | undefined;
  /** True once processes that were running before the engine started have had time to respond. */
  #isDiscoveryDone = false;
  #sessionsMax = UNSPREAD_SESSIONS_MAX;
  #stopSpreading: () => void = () => {};
  #cancelRescan: () => void = () => {};
  /** True if a session has been opened since the last search started. */
  #isUsed = false;
  /** True if searching is suspended until the next session is opened. */
  #isCoolingDown = false;
  #isAssigningLater = false;
  #isReachable = true;
  #isClosed = false;
  #rejection: string | undefined;

  constructor(options: NativeTransportOptions) {
    this.#options = options;
    this.#missing = new Set(options.expected?.ids);
    this.#search = new ReplicaSearch({
      clock: options.clock,
      dial: (found, failed) => this.#dial(found, failed),
      connected: () => this.#connections.size,
      instancesMax: INSTANCES_MAX,
      ended: (failure) => this.#searched(failure),
    });
  }

  get isReachable(): boolean {
    return this.#isReachable;
  }

  get refusal(): string | undefined {
    return this.#rejection;
  }

  rescan(): void {
    if (!this.#isReachable && this.#search.isOver && !this.#isClosed) this.#search.begin(false);
  }

  /** Sessions are spread evenly, so the process with the lowest limit is full first. */
  get sessionsMax(): number | undefined {
    let lowest = Number.POSITIVE_INFINITY;
    for (const { sessionsMax } of this.#connections.values()) lowest = Math.min(lowest, sessionsMax);
    return this.#connections.size === 0 ? undefined : lowest * this.#connections.size;
  }

  get processesInUse(): readonly string[] {
    const isInUse = [...this.#connections.values()].some(({ sessionCount }) => sessionCount > 0);
    return isInUse ? [...this.#connections.keys()] : [];
  }

  get mayRepeatSteps(): boolean {
    // The process of a pending retry may be missing. At the limit of connections, the successor may connect to other processes.
    if (this.#draining.size > 0 || this.#pending.size > 0 || this.#connections.size >= INSTANCES_MAX)
      return true;
    return [...this.#connections].some(([id, each]) => !each.keepsResults || !this.successorReaches.has(id));
  }

  get connectionCount(): number {
    return this.#connections.size + this.#draining.size;
  }

  get messageBytesMax(): number {
    return this.#options.messageBytesMax;
  }

  send(): void {
    for (const connection of this.#connections.values()) connection.send();
  }

  open(
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    _restate?: RestateAttemptInfo,
    snapshot?: StateSnapshot,
  ): SdkSession {
    this.#isUsed = true;
    if (this.#isCoolingDown) this.#rescan();
    const connection = this.#connectionFor(start);
    if (connection !== undefined) return this.#begin(connection, start, journal, listener, snapshot);
    const pending: PendingSession = { start, journal, listener, snapshot, session: undefined, backlog: [] };
    this.#pending.add(pending);
    this.#startSearch();
    return deferred(pending, () => this.#pending.delete(pending));
  }

  /** Picks a connection for an attempt. Returns undefined if there is none, or if other processes must be found first. */
  #connectionFor({ invocationId, attempt }: StartMessage): NativeEndpointLink | undefined {
    const home = this.#homes.size === 0 ? undefined : this.#homes.get(invocationId);
    if (home !== undefined) return this.#connections.get(home);
    if (attempt > 1 && !this.#isDiscoveryDone) return undefined;
    const least = this.#leastUsed();
    return least === undefined || least.sessionCount < this.#sessionsMax ? least : undefined;
  }

  /** Returns the connection with the fewest sessions. Ties go to the least recently chosen. */
  #leastUsed(): NativeEndpointLink | undefined {
    let least: NativeEndpointLink | undefined;
    let chosen = UNNAMED;
    for (const [instance, connection] of this.#connections) {
      if (least !== undefined && connection.sessionCount >= least.sessionCount) continue;
      least = connection;
      chosen = instance;
    }
    if (least === undefined || this.#connections.size === 1) return least;
    this.#connections.delete(chosen);
    this.#connections.set(chosen, least);
    return least;
  }

  #begin(
    connection: NativeEndpointLink,
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    snapshot: StateSnapshot | undefined,
  ): SdkSession {
    const returnsHome = this.#homes.size > 0 && this.#homes.delete(start.invocationId);
    const session = connection.open(start, journal, listener, returnsHome, snapshot);
    if (connection.isExhausted) this.#replace(connection);
    return session;
  }

  /**
   * Assigns pending sessions to connections after confirming leadership. Handler processes cannot be relied on for fencing:
   * a process rejects a former leader only after the new leader has connected to it.
   */
  #assign(): void {
    const { whenLeading } = this.#options;
    if (whenLeading === undefined || this.#pending.size === 0) this.#assignPending();
    else whenLeading(() => this.#isClosed || this.#assignPending());
  }

  #assignPending(): void {
    if (this.#isAssigningLater) return;
    let placed = 0;
    for (const pending of this.#pending) {
      const { start, journal, listener, snapshot, backlog } = pending;
      const connection = this.#connectionFor(start);
      if (connection === undefined) continue;
      if (placed++ === PLACED_PER_TICK) {
        this.#assignLater();
        return;
      }
      this.#pending.delete(pending);
      const session = this.#begin(connection, start, journal, listener, snapshot);
      pending.session = session;
      for (const call of backlog) call(session);
    }
    if (this.#pending.size > 0) this.#startSearch();
  }

  #assignLater(): void {
    this.#isAssigningLater = true;
    this.#options.clock.soon(() => {
      this.#isAssigningLater = false;
      if (!this.#isClosed) this.#assign();
    });
  }

  /** Starts a search for processes, and the timer that limits the wait. Call this when sessions are waiting for a connection. */
  #startSearch(): void {
    if (this.#stopHomeWait !== undefined) return;
    this.#startHomeWait(HOME_WAIT_RENEWALS);
    this.#search.begin(true);
  }

  #startHomeWait(renewals: number): void {
    const responseCount = this.#responseCount;
    this.#stopHomeWait = this.#options.clock.after(HOME_WAIT_MS, () => {
      const isProgressing = !this.#search.isOver && this.#responseCount > responseCount;
      if (!this.#isDiscoveryDone && isProgressing && renewals > 0) this.#startHomeWait(renewals - 1);
      else this.#endHomeWait();
    });
  }

  /** Call this when a search has ended and all processes have reported. A missed process would have its running steps repeated. */
  #concludeSearch(): void {
    const mayRepeat = !this.#isDiscoveryDone && this.#extraSearches > 0 && !this.#connections.has(UNNAMED);
    const isUnclaimed = ({ start }: PendingSession): boolean =>
      start.attempt > 1 && !this.#homes.has(start.invocationId);
    if (!mayRepeat || !Array.from(this.#pending).some(isUnclaimed)) return this.#endHomeWait();
    this.#extraSearches -= 1;
    this.#assign();
    this.#search.begin(true);
  }

  /** Stops waiting for specific processes. Any process that is not connected by now is considered gone, unless it is expected. */
  #endHomeWait(): void {
    const { clock, expected } = this.#options;
    if (this.#missing.size > 0 && clock.elapsed() < (expected?.until ?? 0)) {
      this.#stopHomeWait?.();
      this.#stopHomeWait = clock.after(EXPECTED_RETRY_MS, () => {
        this.#stopHomeWait = undefined;
        this.#startSearch();
      });
      return this.#assign();
    }
    if (this.#connections.size > 0) {
      this.#isDiscoveryDone = true;
      this.#spread();
    }
    if (this.#stopHomeWait === undefined) return;
    this.#stopHomeWait();
    this.#stopHomeWait = undefined;
    for (const [invocationId, instance] of this.#homes)
      if (!this.#connections.has(instance)) this.#homes.delete(invocationId);
    this.#assign();
  }

  #spread(): void {
    this.#stopSpreading();
    this.#sessionsMax = Number.POSITIVE_INFINITY;
  }

  #searched(failure: string | undefined): void {
    if (failure !== undefined) {
      this.#isReachable = false;
      this.#stopHomeWait?.();
      this.#stopHomeWait = undefined;
      this.#rejectPending(failure);
      return;
    }
    if (this.#unreported.size === 0) this.#concludeSearch();
    if (!this.#connections.has(UNNAMED)) this.#scheduleRescan();
  }

  #rejectPending(reason: string): void {
    const pending = [...this.#pending];
    this.#pending.clear();
    for (const { listener } of pending) listener.onLost("connection-lost", reason, false);
  }

  #scheduleRescan(): void {
    this.#cancelRescan();
    this.#cancelRescan = this.#options.clock.after(SEARCH_AGAIN_MS, () => this.#rescan());
  }

  #rescan(): void {
    this.#isCoolingDown = !this.#isUsed;
    this.#isUsed = false;
    if (!this.#isCoolingDown) this.#search.begin(false);
  }

  #dial(found: (what: ReplicaDialResult) => void, failed: (reason: string) => void): () => void {
    let isSettled = false;
    return this.#options.dial(this.#options, {
      opened: (socket, response) => {
        if (isSettled || this.#isClosed) socket.destroy();
        else found(this.#connected(socket, response));
        isSettled = true;
      },
      failed: (reason, isRejection) => {
        if (!isSettled) this.#rejection = isRejection === true ? reason : undefined;
        if (!isSettled && !this.#isClosed) failed(reason);
        isSettled = true;
      },
    });
  }

  #connected(socket: ByteSocket, { head, instance = UNNAMED, sealer }: DialResponse): ReplicaDialResult {
    const isNamed = instance !== UNNAMED;
    this.#responseCount += 1;
    if (this.#connections.has(instance)) {
      socket.destroy();
      return isNamed ? "known" : "unnamed";
    }
    this.#isReachable = true;
    const { clock, messageBytesMax, sessionNumberMax, creditBytes } = this.#options;
    const connection = new NativeEndpointLink({
      clock,
      socket,
      messageBytesMax,
      ...(sealer === undefined ? {} : { seal: (bytes) => sealer.seal(bytes) }),
      ...(sessionNumberMax === undefined ? {} : { sessionNumberMax }),
      ...(creditBytes === undefined ? {} : { creditBytes }),
      onGoAway: () => this.#drain(connection),
      onAtWork: (invocationIds, goesOn) => {
        if (!this.#isDiscoveryDone)
          this.#homesMax = Math.min(this.#homesMax + invocationIds.length, HOMES_MAX + INITIAL_HOMES_MAX);
        for (const invocationId of invocationIds) this.#remember(invocationId, instance);
        if (goesOn) return;
        this.#missing.delete(instance);
        this.#onReported(connection);
      },
      onBrokenOff: (invocationId) => this.#remember(invocationId, instance),
      onClosed: () => {
        if (this.#connections.get(instance) === connection) this.#connections.delete(instance);
        this.#draining.delete(connection);
        this.#onReported(connection);
      },
    });
    this.#connections.set(instance, connection);
    if (!this.#isDiscoveryDone) {
      this.#stopSpreading();
      this.#stopSpreading = clock.after(SPREAD_MS, () => {
        this.#spread();
        this.#assign();
      });
    }
    if (isNamed) this.#unreported.add(connection);
    if (head.length > 0) connection.receive(head);
    this.#assign();
    return isNamed ? "new" : "unnamed";
  }

  #remember(invocationId: string, instance: string): void {
    this.#homes.delete(invocationId);
    this.#homes.set(invocationId, instance);
    if (this.#homes.size <= this.#homesMax + HOMES_EVICTED) return;
    for (const oldest of this.#homes.keys()) {
      this.#homes.delete(oldest);
      if (this.#homes.size === this.#homesMax) return;
    }
  }

  #onReported(connection: NativeEndpointLink): void {
    if (!this.#unreported.delete(connection) || this.#isClosed) return;
    if (this.#unreported.size === 0 && this.#search.isOver) this.#concludeSearch();
    else this.#assign();
  }

  #drain(connection: NativeEndpointLink): void {
    for (const [instance, one] of this.#connections)
      if (one === connection) this.#connections.delete(instance);
    this.#draining.add(connection);
  }

  #replace(connection: NativeEndpointLink): void {
    this.#drain(connection);
    connection.closeWhenIdle();
  }

  close(): void {
    this.#isClosed = true;
    this.#search.close();
    this.#cancelRescan();
    this.#stopSpreading();
    this.#stopHomeWait?.();
    for (const connection of this.#allConnections()) connection.close(CLOSE_REASON);
    queueMicrotask(() => this.#rejectPending(CLOSE_REASON));
  }

  async closeAndWait(ms: number): Promise<void> {
    this.#isClosed = true;
    const closed = this.#allConnections().map((each) => each.closeAndWait(CLOSE_REASON, ms));
    this.close();
    await Promise.all(closed);
  }

  #allConnections(): readonly NativeEndpointLink[] {
    return [...this.#connections.values(), ...this.#draining];
  }
}

/** Returns a session that buffers calls until it has a connection. Calls `giveUp` if the session is aborted before then. */
function deferred(pending: PendingSession, giveUp: () => void): SdkSession {
  const call = (action: (session: SdkSession) => void): void => {
    if (pending.session !== undefined) action(pending.session);
    else pending.backlog.push(action);
  };
  return {
    deliver: (entry) => call((session) => session.deliver(entry)),
    ackRun: (completionId, entry, links) => call((session) => session.ackRun(completionId, entry, links)),
    requestSuspend: (drains) => call((session) => session.requestSuspend(drains)),
    suspendEarly: (kind) => call((session) => session.suspendEarly?.(kind)),
    get mayHideSteps() {
      return pending.session === undefined;
    },
    requestAwaited: () => pending.session?.requestAwaited() ?? false,
    consumed: (bytes) => call((session) => session.consumed(bytes)),
    abort: (reason) => {
      if (pending.session === undefined) giveUp();
      else pending.session.abort(reason);
    },
  };
}
