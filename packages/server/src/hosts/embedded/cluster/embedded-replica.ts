/** An embedded engine that shares its log with the other replicas of its application. Handlers run only on the leader. */

import type { DocumentChange } from "@holdfast/engine";
import { describeError, type HandlerEndpoint, HoldfastError } from "@holdfast/protocol";
import { LogFailedError } from "@holdfast/storage";

import { ServerLog, systemClock } from "../../../base/index.ts";
import {
  type FollowerReport,
  LEADER_RECONNECT_MS,
  PeerClient,
  PeerServer,
  routePeerRequests,
  serveForwardedRequests,
} from "../../../cluster/index.ts";
import { EMBEDDED_ENDPOINT, type Engine, type EngineOptions, readDocument } from "../../../runtime/index.ts";
import {
  ClusterReplica,
  type ClusterReplicaDeps,
  type ReplicaEngineDeps,
  type ReplicaEngineHooks,
} from "../../standalone/cluster-replica.ts";
import { openMemberDirectory } from "../../standalone/member-data-directory.ts";
import {
  agreeOnClusterSecret,
  joinUnpartitionedLog,
  openLogWithRetries,
  sharedLogMetadata,
} from "../../standalone/shared-log-setup.ts";
import type { ClientBackend } from "../client-backend.ts";
import type { OperationArgs, OperationName, OperationOutput } from "../client-operations.ts";
import type { ClusterLeader, ClusterOptions, EmbeddedCluster, LeadershipTerm } from "../cluster-api.ts";
import type { InProcessConsoleServer } from "../embedded-console.ts";
import type { EmbeddedHost, EmbeddedHostSetup } from "../embedded-host.ts";
import { type LeaderServices, startLeaderServices } from "../leader-services.ts";
import { EmbeddedStreams } from "../local-streams.ts";
import { type Definitions, definitionsOf } from "./definition-history.ts";
import { deliverEarlyEvents } from "./early-events.ts";
import { createFollowerConsole } from "./follower-console.ts";
import { HandoverPlanner, type LeaderPreference } from "./handover-planner.ts";
import { createHoldRule, type HoldRule } from "./held-requests.ts";
import {
  awaitsHandover,
  compareDefinitions,
  type DefinitionComparison,
  definitionsReport,
  electionDelayMs,
  HandoverBackoff,
  isSuperseded,
  recordDefinitions,
  type RecordedDefinitions,
} from "./leader-preference.ts";
import { createLeadershipTerm } from "./leadership-term.ts";
import { MissedEventWarnings } from "./missed-event-warnings.ts";
import { readReplicaSettings, type ReplicaSettings } from "./replica-settings.ts";
import { RequestExecutor } from "./request-executor.ts";
import { acceptRequestLinks, type LinkListener, openRequestLink } from "./request-link.ts";
import { RequestRouter } from "./request-router.ts";
import { skippedSubscriberWarnings } from "./skipped-subscribers.ts";
import { warnOfStalls } from "./stall-warning.ts";

/** The key of the document in which each leader stores its `StoredLeader`. */
const LEADER_DOCUMENT = "embedded-leader";
/** How often the leader looks for a preferred follower, in ms. */
const PREFERENCE_CHECK_MS = 200;

type StoredLeader = ClusterLeader &
  LeaderPreference & {
    /** True if the leader serves the admin requests that followers forward. Release 0.5 omits it. */
    readonly hasConsole?: boolean;
    /** Set while the data is passive. The leader has not registered its definitions then, and has no rank. */
    readonly isPassive?: true;
  };

type Deps = ClusterReplicaDeps & {
  readonly settings: ReplicaSettings;
  readonly setup: EmbeddedHostSetup;
  readonly consoleServer: InProcessConsoleServer | undefined;
};

export class EmbeddedReplica extends ClusterReplica implements EmbeddedHost, ClientBackend {
  readonly backend: ClientBackend = this;
  readonly cluster: EmbeddedCluster;
  readonly consoleUrl: string | undefined;
  /** Set before `open` resolves. */
  streams!: EmbeddedStreams;
  readonly #deps: Deps;
  readonly #router: RequestRouter;
  /** Undefined from the end of one engine until the next one has recovered. */
  #current: Engine | undefined;
  /** The position up to which the previous engine applied the log. */
  #previousPosition = 0;
  #nextStreams = Promise.withResolvers<EmbeddedStreams | undefined>();
  #term: LeadershipTerm | undefined;
  /** Other replicas may have run other code until this time, in epoch milliseconds. */
  #termStartedAt = 0;
  /** Set while this replica's engine serves as the leader. */
  #executor: RequestExecutor | undefined;
  #serving = Promise.withResolvers<void>();
  #isServingResolved = false;
  #isClosing = false;
  /** With a `services` function, these are the definitions of this replica's latest term, if any. */
  #definitions: Definitions | undefined;
  /** A cache for `#compareWith`. */
  #comparison: (DefinitionComparison & { readonly epoch: number }) | undefined;
  /** Belongs to the router's latest link. */
  #holdRule: HoldRule | undefined;
  /** True if the latest link was opened to a passive leader, so that its rule is still to be created. */
  #lacksHoldRule = false;
  /** The epoch of `#holdRule`, while that rule expects a handover. */
  #awaitedEpoch: number | undefined;
  /** The latest epoch in which this replica has warned of its skipped subscribers. */
  #warnedEpoch: number | undefined;
  readonly #missedEvents = new MissedEventWarnings();
  readonly #handovers = new HandoverBackoff();
  /** The latest term that this replica has begun to end. */
  #resigningEpoch: number | undefined;

  /** Resolves once this replica has caught up with the log. */
  static async open(
    options: ClusterOptions,
    setup: EmbeddedHostSetup,
    opened: AsyncDisposableStack,
  ): Promise<EmbeddedReplica> {
    const settings = await readReplicaSettings(options, setup);
    const { values } = settings.config;
    const log = opened.adopt(new ServerLog("warn", ({ message }) => setup.onWarning(message)), (part) =>
      part.close(),
    );
    const directory = opened.adopt(await openMemberDirectory(settings.config), ({ lock }) => lock.release());
    const { name, path } = directory;
    const consoleServer = await setup.bindConsole();
    const [entries] = await openLogWithRetries(
      { url: options.log, password: options.password, log },
      (store) => joinUnpartitionedLog(store, path, "embedded"),
    );
    opened.defer(() => entries.close());
    const { secret, logId } = await agreeOnClusterSecret(entries, path);
    const agreed = await sharedLogMetadata(entries, secret);
    const host = values["cluster.host"] || entries.localAddress;
    let replica: EmbeddedReplica | undefined = undefined;
    const forwarded = serveForwardedRequests(() => consoleServer?.leaderHandler, log.internalError);
    const listener = await PeerServer.listen(
      { host, port: values["cluster.port"], secret, name },
      routePeerRequests(forwarded, (req, res) =>
        replica === undefined
          ? res.destroy()
          : replica.peerRequests(acceptRequestLinks(replica.#executor))(req, res),
      ),
    );
    opened.defer(() => listener.close());
    const client = opened.adopt(new PeerClient(secret), (part) => part.close());
    const node = { name, host, port: listener.port };
    const shared = { values, log, directory, entries, logId, agreed, node, client };
    const { whyUnfit, ephemeralDir: isDirEphemeral } = options;
    replica = new EmbeddedReplica({ ...shared, settings, setup, consoleServer, whyUnfit, isDirEphemeral });
    opened.adopt(replica, (part) => part.#stopClients());
    await replica.start(opened);
    return opened.adopt(replica, async (part) => {
      part.#isClosing = true;
      part.retire();
      // A leader's engine completes its accepted requests, and its running steps may still make new ones.
      if (part.#term === undefined) await part.#router.drain(setup.drainMs);
    });
  }

  private constructor(deps: Deps) {
    super(deps);
    this.#deps = deps;
    this.#definitions = deps.settings.definitions;
    this.consoleUrl = deps.consoleServer?.url;
    this.cluster = EmbeddedReplica.#createClusterApi(this);
    this.#router = new RequestRouter({
      timeoutMs: deps.settings.requestTimeoutMs,
      completions: this.completions,
      connect: (listener) => this.#connect(listener),
      hasApplied: (position) => {
        if (this.#hasApplied(position)) return true;
        this.member.expectEntry(position);
        return false;
      },
      whyHeld: (request) => {
        if (this.#lacksHoldRule) this.#setHoldRule(this.#readLeader());
        return this.#holdRule?.(request);
      },
      whyNotReady: () => this.cluster.notReadyReason ?? this.readiness.whyCallsWait(),
      onWarning: deps.setup.onWarning,
    });
    deps.consoleServer?.follow((port) =>
      createFollowerConsole(port, {
        watch: this.watch,
        client: deps.client,
        leader: () => this.#readLeader(),
        whyNotReady: () => this.cluster.notReadyReason,
        measure: () => [...this.measure(), ...deps.setup.processMeter.measure()],
      }),
    );
  }

  static #createClusterApi(replica: EmbeddedReplica): EmbeddedCluster {
    return {
      logId: replica.#deps.logId,
      get isLeader() {
        return replica.#executor !== undefined && !replica.#isExpired;
      },
      get leader() {
        const leader = replica.#isExpired ? undefined : replica.#readLeader();
        return leader && { name: leader.name, epoch: leader.epoch, address: leader.address };
      },
      get notReadyReason() {
        if (replica.#isClosing) return "it is shutting down";
        if (this.isLeader) return replica.engine.health().refusal;
        // Calls that a stalled leader receives fail when its log returns.
        return (
          replica.health().refusal ?? replica.readiness.whyLeaderRejects() ?? replica.#whyAwaitingHandover()
        );
      },
      get hasSuccessor() {
        return replica.#term !== undefined && replica.roster.hasSuccessor;
      },
      get format() {
        return replica.engine.tables.format;
      },
      get pendingUpgrade() {
        return this.isLeader ? replica.upgrade.status(replica.info()) : undefined;
      },
      finishUpgrade: async () => {
        if (!replica.cluster.isLeader) throw new HoldfastError("not-leader");
        await replica.upgrade.finish();
      },
      whenLeader: () => replica.#serving.promise,
      confirmLeadership: () => replica.#term?.confirm() ?? Promise.reject(new HoldfastError("not-leader")),
      catchUp: async () => replica.run("catchUp"),
      handOver: async () => replica.roster.hasSuccessor && replica.member.handOver(),
    };
  }

  get leading(): LeaderServices | undefined {
    return this.#executor?.services;
  }

  get readable(): Engine {
    if (this.#current !== undefined) return this.#current;
    if (this.#isClosing) throw new HoldfastError("shutting-down");
    throw new HoldfastError("not-ready", { reason: "this replica is reloading its data" });
  }

  isReadable(engine: Engine): boolean {
    return engine === this.#current;
  }

  run<Name extends OperationName>(name: Name, ...args: OperationArgs<Name>): OperationOutput<Name> {
    return this.#router.run(name, args) as OperationOutput<Name>;
  }

  get #isExpired(): boolean {
    return this.member.isExpired && this.#deps.settings.keepTermDuringOutage !== true;
  }

  #hasApplied(position: number): boolean {
    return this.#current !== undefined && this.#current.progress >= position;
  }

  /** Returns the current leader once this replica has applied the start of its term, including its definitions. */
  #readLeader(): StoredLeader | undefined {
    const stored = this.#current && readStoredLeader(this.#current);
    if (stored === undefined) return undefined;
    const { leader, epoch } = this.member.state;
    const isCurrent =
      this.#executor !== undefined || (stored.name === leader?.name && stored.epoch === epoch);
    return isCurrent ? stored : undefined;
  }

  #compareWith(leader: StoredLeader): DefinitionComparison {
    const { epoch } = leader;
    const engine = this.readable;
    // The activation registers the leader's definitions during its term.
    if (leader.isPassive === true) return compareDefinitions(engine.tables, this.#definitions);
    if (this.#comparison?.epoch !== epoch)
      this.#comparison = { ...compareDefinitions(engine.tables, this.#definitions), epoch };
    if (this.#warnedEpoch !== epoch && isSuperseded(this.#comparison, leader)) {
      this.#warnedEpoch = epoch;
      for (const warning of skippedSubscriberWarnings(engine.tables, this.#comparison.own, engine.now()))
        queueMicrotask(() => this.#deps.setup.onWarning(warning));
    }
    return this.#comparison;
  }

  #warnOfMissedEvents({ tables }: Engine): void {
    if (this.#definitions !== undefined || this.#readLeader() === undefined) return;
    for (const warning of this.#missedEvents.takeDue(tables, systemClock.elapsed()))
      queueMicrotask(() => this.#deps.setup.onWarning(warning));
  }

  protected override whyAwaitingLeader(): string | undefined {
    return this.#readLeader() === undefined ? "the leader is starting" : this.#whyAwaitingHandover();
  }

  #whyAwaitingHandover(): string | undefined {
    const leader = this.#readLeader();
    const isAwaited = leader !== undefined && awaitsHandover(this.#compareWith(leader), leader);
    return isAwaited ? "a leader with older definitions has not handed over yet" : undefined;
  }

  protected override reportDefinitions(): FollowerReport["definitions"] {
    const leader = this.#readLeader();
    return leader && definitionsReport(this.#compareWith(leader), leader, this.member.isStandingBy);
  }

  #setHoldRule(leader: StoredLeader | undefined): void {
    const isRetired = (service: string): boolean => this.#current?.tables.retirement(service) !== undefined;
    this.#lacksHoldRule = leader?.isPassive === true;
    this.#holdRule =
      leader === undefined || this.#lacksHoldRule
        ? undefined
        : createHoldRule(this.#compareWith(leader), leader, isRetired);
    this.#awaitedEpoch =
      leader && awaitsHandover(this.#compareWith(leader), leader) ? leader.epoch : undefined;
  }

  #releaseIfPassedOver(): void {
    if (this.#awaitedEpoch === undefined) return;
    const leader = this.#readLeader();
    if (leader?.epoch !== this.#awaitedEpoch || awaitsHandover(this.#compareWith(leader), leader)) return;
    this.#setHoldRule(leader);
    this.#router.releaseHeld();
  }

  #connect(listener: LinkListener): void {
    const { lead } = this.watch;
    const leader = this.#readLeader();
    this.#setHoldRule(leader);
    if (this.#executor !== undefined) {
      const { epoch, signal } = this.#executor.term;
      signal.addEventListener("abort", listener.onClose);
      listener.onOpen(epoch, this.#executor.accept(listener.clientId, listener.onMessage));
    } else if (
      !this.member.isExpired &&
      lead !== undefined &&
      lead.epoch === leader?.epoch &&
      this.#hasApplied(this.member.state.position)
    )
      openRequestLink(this.#deps.client, lead, listener);
    else listener.onClose();
  }

  #stopClients(): void {
    this.#isClosing = true;
    this.#router.close();
    this.#nextStreams.resolve(undefined);
  }

  protected onFailed(reason: Error): void {
    const { setup, log } = this.#deps;
    const wasClosing = this.#isClosing;
    this.#stopClients();
    // By default, a failure exits the process, which would skip the rest of the application's shutdown.
    if (wasClosing && setup.options.onFailed === undefined) log.warn(reason.message);
    else setup.onFailed(reason);
  }

  protected engineOptions(parts: ReplicaEngineDeps): Omit<EngineOptions, "onFailed"> {
    if (parts.store.appliedPosition() > this.#previousPosition) this.#router.reportSkippedEntries();
    return {
      ...this.#deps.setup.engineOptions(() => this.#termStartedAt),
      ...parts,
      onReplayed: (record, outcome) => this.#router.observe(record, outcome),
    };
  }

  protected adoptEngine(engine: Engine, opened: AsyncDisposableStack): ReplicaEngineHooks {
    this.#current = engine;
    this.streams = new EmbeddedStreams(engine, (signal) => this.#router.run("catchUp", [], signal));
    this.#nextStreams.resolve(this.streams);
    this.#nextStreams = Promise.withResolvers();
    this.#router.deliverResponses();
    const ended = new AbortController();
    // The term lasts while the engine drains, because running steps may still confirm it or call the engine.
    const services = opened.use(new AsyncDisposableStack());
    opened.defer(() => this.#releaseEngine(engine, ended));
    let term: LeadershipTerm;
    let recorded: RecordedDefinitions;
    let planner: HandoverPlanner;
    return {
      onFollowed: () => {
        this.#router.deliverResponses();
        this.#releaseIfPassedOver();
        this.#warnOfMissedEvents(engine);
      },
      electionDelayMs: () => electionDelayMs(compareDefinitions(engine.tables, this.#definitions)),
      loadEndpoints: async () => {
        const { logId, setup } = this.#deps;
        term = createLeadershipTerm(engine, { epoch: this.member.state.epoch, logId, signal: ended.signal });
        const endpoints = await this.#beginTerm(engine, term).catch(failPermanently);
        this.#definitions = definitionsOf(endpoints.get(EMBEDDED_ENDPOINT));
        recorded = recordDefinitions(engine.tables, this.#definitions, setup.onWarning);
        planner = new HandoverPlanner(recorded, readStoredLeader(engine), systemClock.elapsed());
        return endpoints;
      },
      serve: () => this.#serve(engine, term, { ...recorded, planner }, services).catch(failPermanently),
      onExpired: (hasFollowers) => this.#expireTerm(engine, ended, hasFollowers),
      onServing: () => this.#resolveServing(),
      onResumed: () => this.#resolveServing(),
      prepareToResign: async () => {
        this.#resigningEpoch = term.epoch;
        if (this.roster.present.length > 0) await engine.serveDuringSlowSteps();
        return planner.decide(this.roster.ranked(term.epoch), systemClock.elapsed()).successor;
      },
      stopServing: () => this.streams.stop(this.#nextStreams.promise),
    };
  }

  async #beginTerm(engine: Engine, term: LeadershipTerm): Promise<ReadonlyMap<string, HandlerEndpoint>> {
    const { onLeader, loadEndpoints } = this.#deps.settings;
    term.signal.throwIfAborted();
    if (this.#isClosing) throw new HoldfastError("shutting-down");
    this.#term = term;
    this.#termStartedAt = engine.now() + 1;
    const { values, setup } = this.#deps;
    warnOfStalls(systemClock, values["cluster.takeOverAfter"], term.signal, setup.onWarning);
    await onLeader?.(term);
    term.signal.throwIfAborted();
    return loadEndpoints();
  }

  async #serve(
    engine: Engine,
    term: LeadershipTerm,
    recorded: RecordedDefinitions & { readonly planner: HandoverPlanner },
    opened: AsyncDisposableStack,
  ): Promise<void> {
    const { setup, consoleServer, node, settings } = this.#deps;
    const { rank, planner, earlyEventsAfter } = recorded;
    const deliver = async (): Promise<void> => {
      if (earlyEventsAfter !== undefined)
        await deliverEarlyEvents(engine, earlyEventsAfter, term.signal, setup.onWarning);
    };
    const { isPassive } = engine;
    if (!isPassive) await deliver();
    // The term can end during any await, after which `opened` accepts no resources.
    await using started = new AsyncDisposableStack();
    const services = await startLeaderServices(engine, { ...setup, consoleServer, cluster: this }, started);
    const own = {
      name: node.name,
      epoch: term.epoch,
      address: settings.address,
      hasConsole: consoleServer !== undefined,
    };
    const leader = { ...own, rank, plan: planner.decide([], systemClock.elapsed()).plan };
    if (isPassive) await storeLeader(engine, term, { ...own, isPassive }, []);
    else await storeLeader(engine, term, leader, recorded.documents);
    opened.use(started.move());
    this.#executor = new RequestExecutor(term, services, (record, outcome) =>
      this.#router.observe(record, outcome),
    );
    if (!isPassive) return this.#followPlanner(engine, planner, leader, opened);
    const finishStart = async (): Promise<void> => {
      await deliver();
      await storeLeader(engine, term, leader, recorded.documents);
      this.#followPlanner(engine, planner, leader, opened);
    };
    engine.whenActive(() => {
      finishStart().catch((error: unknown) => {
        if (!term.signal.aborted) this.#deps.log.internalError(error);
      });
    });
  }

  /** Keeps the stored plan current, and hands over to a preferred follower, until `opened` is disposed of. */
  #followPlanner(
    engine: Engine,
    planner: HandoverPlanner,
    leader: StoredLeader & { readonly rank: number },
    opened: AsyncDisposableStack,
  ): void {
    let stored = JSON.stringify(leader);
    let isStoring = false;
    const store = async (text: string): Promise<void> => {
      isStoring = true;
      // The engine rejects proposals while the log is slow or full. The next check tries again.
      const outcome = await engine
        .propose({ kind: "keep-documents" }, [{ key: LEADER_DOCUMENT, text }])
        .catch(() => undefined);
      if (outcome?.ok === true) stored = text;
      isStoring = false;
    };
    const check = (): void => {
      if (isStoring || this.#isClosing || this.#resigningEpoch === leader.epoch) return;
      const now = systemClock.elapsed();
      const { plan, preferred } = planner.decide(this.roster.ranked(leader.epoch), now);
      const text = JSON.stringify({ ...leader, plan });
      if (text !== stored) void store(text);
      else if (preferred !== undefined && this.#handovers.admit(leader.rank, preferred.fingerprint, now))
        void this.member.handOver();
    };
    opened.use(setInterval(check, PREFERENCE_CHECK_MS));
  }

  /**
   * An application that is told of the end of a term exits or releases its handlers' resources, so it is told only if a known
   * replica may have taken over. Otherwise, the term is only suspended, and its steps continue.
   */
  #expireTerm(engine: Engine, ended: AbortController, hasFollowers: boolean): "resume" | "resign" {
    const { keepTermDuringOutage, onLeader, onLeadershipLost } = this.#deps.settings;
    if (keepTermDuringOutage === true) return "resume";
    if (!hasFollowers || (onLeader === undefined && onLeadershipLost === undefined)) {
      this.#resetServing();
      return "resume";
    }
    engine.stopHandlers();
    this.#endTerm(ended, true);
    return "resign";
  }

  /** An unresolved promise is kept, because `whenLeader` may have returned it. */
  #resetServing(): void {
    if (this.#isServingResolved) this.#serving = Promise.withResolvers();
    this.#isServingResolved = false;
  }

  #resolveServing(): void {
    if (this.#executor === undefined) return;
    this.#isServingResolved = true;
    this.#serving.resolve();
  }

  #releaseEngine(engine: Engine, ended: AbortController): void {
    const hasHandedOver = this.#executor !== undefined && engine.health().status !== "failed";
    const { log, isExpired } = this.member;
    const isDeposed = log?.isFenced === true || (isExpired && log?.failure === undefined);
    this.#previousPosition = engine.progress;
    this.#current = undefined;
    this.#endTerm(ended, hasHandedOver || isDeposed);
  }

  #endTerm(ended: AbortController, isLost: boolean): void {
    const hadTerm = this.#term !== undefined;
    this.#resetServing();
    this.#term = this.#executor = undefined;
    ended.abort(new HoldfastError("not-leader"));
    // An error in the callback is an uncaught exception, and is not mistaken for an unreachable log.
    if (hadTerm && isLost && !this.#isClosing) queueMicrotask(() => this.#deps.settings.onLeadershipLost?.());
  }
}

/** Throws if the term ends first. */
async function storeLeader(
  engine: Engine,
  term: LeadershipTerm,
  leader: StoredLeader,
  others: readonly DocumentChange[],
): Promise<void> {
  const documents = [{ key: LEADER_DOCUMENT, text: JSON.stringify(leader) }, ...others];
  // The engine rejects proposals while the log is slow or full.
  while (
    !term.signal.aborted &&
    (await engine.storeClusterDocuments(documents).catch(() => undefined))?.ok !== true
  )
    await engine.delay(LEADER_RECONNECT_MS);
  term.signal.throwIfAborted();
}

function readStoredLeader({ tables }: Engine): StoredLeader | undefined {
  const text = readDocument(tables, LEADER_DOCUMENT);
  return text === undefined ? undefined : (JSON.parse(text) as StoredLeader);
}

/** `ClusterMember` would retry any other error, and this replica would win every election without ever serving. */
function failPermanently(cause: unknown): never {
  throw new LogFailedError(`This replica could not start as the leader: ${describeError(cause)}`, { cause });
}
