/**
 * A server that shares its log with other servers. While another server is the leader, this server follows the log and
 * forwards requests to the leader.
 */

import { SHARED_LOG_VERSION } from "@holdfast/engine/versions";
import { HoldfastError, type ClusterInfo } from "@holdfast/protocol";
import { type SharedLogStore, SharedLog } from "@holdfast/storage/shared";

import packageJson from "../../../package.json" with { type: "json" };
import {
  adminAuthenticator,
  createEngineBackup,
  type ClusterAdmin,
  inProcessAdminFetch,
  isConsoleRequest,
  openS3Checkpoints,
  METRICS_RPC,
  readAdminTokens,
  sendConsolePage,
  sendMetrics,
  throttleChunks,
} from "../../admin/index.ts";
import {
  BUILD_ID,
  verifyOrigin,
  diskSpace,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type MetricSample,
  EventLoopLagMeter,
  toSample,
  sendError,
  type ServerProblem,
  systemClock,
  toIso,
} from "../../base/index.ts";
import {
  S3Health,
  checkLogBeforeHandover,
  checkpointLogId,
  type CheckpointStorage,
  ClusterMember,
  type ClusterNode,
  cpuTimeMs,
  createForwarder,
  createStandby,
  defaultCheckpointTriggers,
  probeLeaderAppend,
  type FollowerReport,
  FollowerRoster,
  type HandoverRisk,
  ineligibleLeaderProblem,
  isLogDamage,
  LeaderEligibility,
  LeaderWatch,
  LOG_DAMAGE_ADVICE,
  LogRepair,
  clusterMemberHealth,
  openStoreReplica,
  type PartitionPeers,
  PeerClient,
  type PeerHandler,
  PeerServer,
  acceptForwardingLinks,
  serveForwardedRequests,
  receiveFollowerReports,
  saveLastSeenLogEntry,
  storeReplicaLocation,
  verifyLastSeenLogEntry,
  routePeerRequests,
  serveAppendProbe,
  SharedCheckpoints,
  type StandbyEngine,
  startFollowerReports,
  toLogWriterId,
  unreachableLeaderText,
  verifyCheckpoint,
} from "../../cluster/index.ts";
import { CompletionWaiters, Engine } from "../../runtime/index.ts";
import { ClusterPartitionHost } from "./cluster-partition.ts";
import { isDiskNearlyFull } from "./disk-watch.ts";
import { handleEngineFailure, engineOptions } from "./engine-options.ts";
import { HttpListeners } from "./http-listeners.ts";
import { logServerStarted, roleChangeLogger } from "./lifecycle-logging.ts";
import { openMemberDirectory, type MemberDataDirectory } from "./member-data-directory.ts";
import { drainWithOtherPartitions } from "./partition-host.ts";
import { collectPartitionMetrics, serveProcessMetrics } from "./partition-process-metrics.ts";
import {
  shutDownServer,
  type ClusterPart,
  type StartupContext,
  type RunningServer,
  type ServerOptions,
} from "./running-server.ts";
import { originRules, allowedAdminHosts, createApiHandlers, type ApiHttpHandlers } from "./serve-engine.ts";
import {
  sharedLogMetadata,
  agreeOnClusterSecret,
  logFencingId,
  joinUnpartitionedLog,
  openLogWithRetries,
  partitionedLogError,
} from "./shared-log-setup.ts";
import { type ListenerTls, loadTls } from "./tls-settings.ts";
import { createSpanExporter } from "./tracing-settings.ts";

/** How often a server records how far it has read the log. */
const RECORD_ENTRY_MS = 1_000;
/** How long a starting server waits to learn who the leader is. */
const LEADER_MS = 5_000;

export async function startInCluster(options: ServerOptions, input: StartupContext): Promise<RunningServer> {
  const startedAt = performance.now();
  const { log } = input;
  const { values } = input.config;
  await using opened = new AsyncDisposableStack();
  opened.defer(() => log.close());
  const tls = await loadTls(values, opened);
  const { partition } = options;
  const directory = await openMemberDirectory(input.config, partition?.shared?.name);
  opened.defer(() => directory.lock.release());
  // Put the directory that was actually opened into the configuration, where components such as the disk watcher read it. It
  // differs from the configured directory if that one was already in use.
  const prepared = { ...input, config: { ...input.config, values: { ...values, data: directory.path } } };
  const address = { url: values["log.url"], partition: partition?.peers.placement.partition, log };
  // The supervisor of a partition has already checked the layout and agreed on the keys.
  const [entries] = await openLogWithRetries(
    address,
    async (store) => partition ?? joinUnpartitionedLog(store, directory.path),
  );
  opened.defer(() => entries.close());
  const listeners = await openListeners(prepared, tls, partition?.peers);
  opened.defer(() => listeners.close(0));
  partition?.onListening(listeners);
  const server = await ClusterServer.open({ options, prepared, tls, directory, entries, listeners }, opened);
  if (partition !== undefined) opened.defer(() => drainWithOtherPartitions(partition, () => server.engine));
  // Close the listeners before this server gives up leadership, so that in-flight requests get a response.
  opened.defer(() => listeners.close());
  opened.defer(() => server.retire());
  const running = opened.move();
  const { ingress, admin } = listeners;
  const where = { ingressUrl: ingress.server.url, adminUrl: admin.server.url, data: directory.path };
  logServerStarted(log, { ...server.engine.recovery, ...where, ms: performance.now() - startedAt });
  return {
    ...where,
    get cluster() {
      return server.part;
    },
    adminFetch: inProcessAdminFetch(admin.gate.handle, allowedAdminHosts(values)[0] ?? "localhost"),
    get engine() {
      return server.engine;
    },
    close: () => shutDownServer(log, running),
  };
}

type Parts = {
  readonly options: ServerOptions;
  readonly prepared: StartupContext;
  readonly tls: ListenerTls;
  readonly directory: MemberDataDirectory;
  readonly entries: SharedLogStore;
  readonly listeners: HttpListeners;
};

/** What this server has agreed on with the other servers. */
type Agreed = { readonly logId: string; readonly agreed: ReadonlyMap<string, Uint8Array> };

class ClusterServer implements ClusterAdmin {
  readonly #parts: Parts & Agreed;
  readonly #node: ClusterNode;
  readonly fencingId: string;
  readonly #storage: CheckpointStorage;
  readonly #bucket: S3Health | undefined;
  /** Aborts requests to the checkpoint store, which would otherwise be retried for minutes. */
  readonly #closing = new AbortController();
  readonly #checkpoints: SharedCheckpoints;
  readonly #completions = new CompletionWaiters();
  readonly roster: FollowerRoster = new FollowerRoster(systemClock, () => this.#member.state.position);
  readonly #watch = new LeaderWatch(systemClock);
  readonly #processMeter = new EventLoopLagMeter();
  readonly #spans: ReturnType<typeof createSpanExporter>;
  readonly #member: ClusterMember;
  readonly #eligibility: LeaderEligibility;
  /** Set if this server is one partition of several. */
  readonly partition: ClusterPartitionHost | undefined;
  /** The HTTP handlers that are used while this server is the leader. */
  #serving: ApiHttpHandlers | undefined;
  #forwarding: ApiHttpHandlers | undefined;
  #engine: Engine | undefined;
  /** Belongs to this server's most recent term as the leader. */
  #repair: LogRepair | undefined;
  /** The current leader if this server cannot reach it, and otherwise undefined. */
  #unreachableLeader: ClusterNode | undefined;
  /** The last log position that `#saveLastSeenLogEntry` recorded. */
  #recordedPosition = 0;
  /** The backend's warning when `#logBackendWarning` last ran. */
  #backendWarning: string | undefined;
  /** Makes `open` reject. Undefined once the server has started. */
  #rejectStart: ((reason: Error) => void) | undefined;

  /** Resolves when this server has become the leader or a follower. */
  static async open(parts: Parts, opened: AsyncDisposableStack): Promise<ClusterServer> {
    const { prepared, entries, directory } = parts;
    const { values } = prepared.config;
    const { secret, logId } = await agreeOnClusterSecret(entries, directory.path);
    const agreed = await sharedLogMetadata(entries, secret);
    const { peers, shared } = parts.options.partition ?? {};
    const number = peers?.placement.partition;
    const host = values["cluster.host"] || entries.localAddress;
    /** Set once the server's address is known. */
    const holder: { server?: ClusterServer } = {};
    const onInternalError = prepared.log.internalError;
    const forwarded = serveForwardedRequests(
      (source) => holder.server?.handlerFor(source),
      onInternalError,
      number,
    );
    const calls = acceptForwardingLinks(() => holder.server?.handlerFor("ingress"), onInternalError, number);
    const listener = await PeerServer.listen(
      { host, port: values["cluster.port"], secret: peers?.secret ?? secret, name: directory.name },
      routePeerRequests(forwarded, (req, res) =>
        holder.server === undefined ? res.destroy() : holder.server.#requests(forwarded)(req, res),
      ),
      peers?.upgrades(calls) ?? calls,
    );
    opened.defer(() => listener.close());
    const client = opened.adopt(new PeerClient(peers?.secret ?? secret), (part) => part.close());
    const node = { name: directory.name, host, port: listener.port };
    const made = new ClusterServer({ ...parts, logId, agreed }, node, client);
    holder.server = made;
    opened.defer(() => made.#spans?.close());
    opened.defer(() => made.#processMeter.close());
    opened.defer(() => made.#eligibility.close());
    opened.use(made.partition);
    made.#forward(client);
    opened.defer(() => made.#member.close(() => made.#closing.abort()));
    const stopReporting = startFollowerReports({
      node,
      version: packageJson.version,
      watch: made.#watch,
      client,
      own: () => made.#report(),
      news: made.partition,
      onInterrupted: () => shared?.tell({ kind: "silent" }),
      onSilent: (leader) => {
        made.#unreachableLeader = leader;
        if (leader === undefined) return;
        prepared.log.warn(
          `Requests to this server are waiting: ${unreachableLeaderText(leader)}. If the leader is running, set its cluster.host to an address that the other servers can reach`,
        );
      },
    });
    opened.defer(stopReporting);
    made.#logBackendWarning();
    const recording = setInterval(() => {
      made.#recordLastEntry();
      made.#logBackendWarning();
    }, RECORD_ENTRY_MS).unref();
    opened.defer(() => clearInterval(recording));
    await made.#member.start().catch(async (error: unknown) => {
      throw (await made.#lostRace()) ?? error;
    });
    const rejected = new Promise<never>((_, reject) => (made.#rejectStart = reject));
    // The first server becomes the leader almost immediately, as does a server that finds the leader dead.
    await Promise.race([made.#watch.next(LEADER_MS), rejected]);
    made.#rejectStart = undefined;
    return made;
  }

  private constructor(parts: Parts & Agreed, node: ClusterNode, client: PeerClient) {
    this.#parts = parts;
    this.#node = node;
    this.fencingId = logFencingId(parts.logId, parts.entries);
    const { prepared, entries, options } = parts;
    const { values } = prepared.config;
    const { log } = prepared;
    const { "cluster.checkpoints": location, "backup.endpoint": endpoint, "backup.region": region } = values;
    const s3 = { endpoint, region, environment: process.env, signal: this.#closing.signal };
    const owner = checkpointLogId(values["log.url"]);
    this.#bucket = location === "" ? undefined : new S3Health(systemClock, openS3Checkpoints(location, s3));
    this.#storage = { backend: entries.files, bucket: this.#bucket && { files: this.#bucket.files, owner } };
    this.#checkpoints = new SharedCheckpoints({
      clock: systemClock,
      storage: this.#storage,
      verify: (contents) => verifyCheckpoint(throttleChunks(contents, values["backup.rateMax"])),
      logBytesMax: entries.bytesMax,
      limits: { ...defaultCheckpointTriggers, entries: values["cluster.checkpointEntries"] },
      onWarning: log.warn,
    });
    this.#spans = createSpanExporter(values, systemClock, log.warn);
    const writeRole = roleChangeLogger(log);
    const takeOverMs = values["cluster.takeOverAfter"];
    this.#eligibility = new LeaderEligibility({
      clock: systemClock,
      takeOverMs,
      usedMs: cpuTimeMs,
      freeBytes: () => diskSpace(parts.directory.path)?.freeBytes,
      engine: () => this.#engine,
    });
    this.#member = new ClusterMember({
      clock: systemClock,
      node,
      openLog: () =>
        SharedLog.open({
          store: entries,
          writer: toLogWriterId(node),
          edition: SHARED_LOG_VERSION,
          trimMax: () => this.#checkpoints.trimMax,
        }),
      openStandby: (shared) => this.#openStandby(shared),
      takeOverMs,
      whyIneligible: () => this.#eligibility.whyIneligible(),
      hasSuccessor: () => this.roster.hasSuccessor,
      askLeader: (leader, epoch) => probeLeaderAppend(client, leader, epoch),
      checkLog: (isUrgent) => this.checkLog(isUrgent),
      onRole: (state) => {
        this.#watch.update(state);
        if (this.#member.hasSeenAppend)
          options.partition?.onLeader({ leader: state.leader, epoch: state.epoch });
        writeRole(state);
      },
      onWarning: log.warn,
      onFailed: (reason) => void this.#fail(reason),
    });
    const isFit = (): boolean => this.#eligibility.whyIneligible() === undefined;
    const own = { node, member: this.#member, roster: this.roster, isFit, takeOverMs, log };
    this.partition = ClusterPartitionHost.of(options.partition, own);
    parts.listeners.engine = {
      health: () => clusterMemberHealth(this.#member, this.#engine, this.#unreachableLeader),
    };
  }

  /**
   * Returns an error if a server with several partitions stored the first entry after this server had found the log empty.
   * `SharedLog` reports that entry as one from a newer version.
   */
  async #lostRace(): Promise<Error | undefined> {
    return await partitionedLogError(this.#parts.entries).catch(() => undefined);
  }

  async #fail(reason: Error): Promise<void> {
    const { options, prepared } = this.#parts;
    // A server that has seen a leader cannot have lost the race, and must stop without a delay.
    const conflict = this.#member.state.epoch === 0 ? await this.#lostRace() : undefined;
    if (isLogDamage(reason)) prepared.log.warn(LOG_DAMAGE_ADVICE);
    if (conflict !== undefined && this.#rejectStart !== undefined) this.#rejectStart(conflict);
    else handleEngineFailure(options, prepared.log, conflict ?? reason);
  }

  get part(): ClusterPart {
    const { role, leader } = this.#member.state;
    return { name: this.#node.name, isLeading: role === "leading", leader: leader?.name };
  }

  get engine(): Engine {
    if (this.#engine === undefined) throw new Error("The server has not loaded its data yet");
    return this.#engine;
  }

  #requests(forwarded: PeerHandler): PeerHandler {
    const others = serveAppendProbe(this.#member.log, receiveFollowerReports(this.roster, forwarded));
    const { partition } = this;
    if (partition === undefined) return others;
    const measure = async (): Promise<readonly MetricSample[]> =>
      (this.#serving && (await this.#engine?.partitions?.call(partition.number, METRICS_RPC, undefined))) ??
      this.#followerSamples();
    return serveProcessMetrics(partition.number, measure, partition.requests(others));
  }

  /** Returns the status that this follower reports to the leader. Returns undefined while this server is the leader. */
  #report(): Omit<FollowerReport, "name" | "address" | "version"> | undefined {
    const { role, since, position, trouble } = this.#member.state;
    if (role === "leading") return undefined;
    const unfit =
      this.#eligibility.whyIneligible() ?? (trouble && `it cannot read the shared log (${trouble})`);
    const disk = diskSpace(this.#parts.directory.path);
    return {
      since,
      position,
      now: systemClock.now(),
      build: BUILD_ID,
      ...(this.partition?.isCandidate === true ? { isCandidate: true } : {}),
      ...(unfit === undefined ? {} : { unfit }),
      ...(disk !== undefined && isDiskNearlyFull(disk) ? { lastFreeBytes: disk.freeBytes } : {}),
    };
  }

  /** Logs the backend's warning whenever it changes, for example after a failover of the database. */
  #logBackendWarning(): void {
    const { caution } = this.#parts.entries;
    if (caution !== undefined && caution !== this.#backendWarning) this.#parts.prepared.log.warn(caution);
    this.#backendWarning = caution;
  }

  #recordLastEntry(): void {
    const { log } = this.#member;
    if (log === undefined || log.tail() === this.#recordedPosition) return;
    try {
      saveLastSeenLogEntry(this.#parts.directory.path, log);
      this.#recordedPosition = log.tail();
    } catch {
      // Ignore the error: the disk might be full, and the write is retried in a second. The recorded entry is used only to
      // detect that the shared log has lost data, so a skipped write merely delays detection.
    }
  }

  /** Returns the HTTP handler for the given API, or undefined while this server is not the leader. */
  handlerFor(source: "ingress" | "admin"): HttpHandler | undefined {
    return this.#serving?.[source];
  }

  /** Sets up forwarding of requests to the current leader. */
  #forward(client: PeerClient): void {
    const { prepared, listeners } = this.#parts;
    const { values } = prepared.config;
    const { internalError: onInternalError } = prepared.log;
    const rules = originRules(values);
    const handlerFor = (source: "ingress" | "admin"): HttpHandler =>
      createForwarder({
        source,
        clock: systemClock,
        watch: this.#watch,
        partition: this.#parts.options.partition?.peers.placement.partition,
        client,
        rules: rules[source],
        closing: this.#parts.listeners.closing,
        limit: {
          bytesMax: values[`${source}.bodyBytesMax`],
          name: `${source}.bodyBytesMax`,
          budget: listeners.budget,
        },
        onInternalError,
      });
    const admin = handlerFor("admin");
    this.#forwarding = {
      ingress: handlerFor("ingress"),
      admin: (req, res) => {
        if (isMetricsRequest(req)) void this.#sendMetrics(req, res);
        else if (isConsoleRequest(req))
          sendConsolePage(rules.admin, req, res).catch((error: unknown) =>
            sendError(res, error, "admin", onInternalError),
          );
        else admin(req, res);
      },
    };
    this.#receive(this.#forwarding);
  }

  /** Sends only this server's metrics. The collector scrapes each server separately. */
  async #sendMetrics(req: HttpRequest, res: HttpResponse): Promise<void> {
    const { config, log } = this.#parts.prepared;
    const { values } = config;
    try {
      verifyOrigin(originRules(values).admin, req);
      const identify = adminAuthenticator(
        values["admin.token"] || undefined,
        readAdminTokens(values["admin.tokens"]),
      );
      if (identify(req.headers.authorization) === undefined) throw new HoldfastError("unauthorized");
      const { partition } = this.#parts.options;
      sendMetrics(
        req,
        res,
        partition === undefined ? this.#followerSamples() : await collectPartitionMetrics(partition),
      );
    } catch (error) {
      sendError(res, error, "admin", log.internalError);
    }
  }

  #followerSamples(): readonly MetricSample[] {
    return [this, this.#parts.listeners, this.#processMeter].flatMap((meter) => meter.measure());
  }

  #receive(handlers: ApiHttpHandlers | undefined): void {
    const { listeners } = this.#parts;
    // Do not install handlers during shutdown, because the ports are closed first.
    if (handlers === undefined || listeners.closing.aborted) return;
    const { ingress, admin } = listeners;
    ingress.gate.open(handlers.ingress);
    // The leader's own route would report the leaders of all partitions, wherever they run.
    const withOwnMetrics: HttpHandler = (req, res) =>
      isMetricsRequest(req) ? void this.#sendMetrics(req, res) : handlers.admin(req, res);
    admin.gate.open(this.partition === undefined ? handlers.admin : withOwnMetrics);
  }

  async #openStandby(log: SharedLog): Promise<StandbyEngine> {
    const { options, prepared, directory } = this.#parts;
    const { log: serverLog } = prepared;
    await using opened = new AsyncDisposableStack();
    const onNotice = serverLog.warn;
    const location = storeReplicaLocation(directory.path, onNotice);
    await verifyLastSeenLogEntry(directory.path, log);
    const store = await openStoreReplica({ place: location, log, storage: this.#storage, onNotice });
    opened.defer(() => store.close());
    const { promise: failed, resolve: fail } = Promise.withResolvers<Error>();
    // The engine watches for damage only while it leads. A damaged follower must stop before it takes over.
    store.onDamaged(fail);
    const engine = await Engine.recover({
      ...engineOptions(options, {
        log,
        store,
        completions: this.#completions,
        sharedLogId: this.fencingId,
        directory: directory.path,
        spans: this.#spans,
        serverLog,
      }),
      onFailed: fail,
    });
    this.#engine = engine;
    const end = opened.move();
    return createStandby({
      engine,
      failed,
      opened: end,
      serve: async () => {
        const handlers = await this.#serve(engine, store, end);
        end.defer(this.#keepCheckpoints(engine, log));
        this.partition?.serve(engine, () => this.info());
        this.#serving = handlers;
        this.#receive(handlers);
      },
      stopServing: () => {
        this.#serving = undefined;
        this.#receive(this.#forwarding);
        this.roster.forget();
      },
    });
  }

  #serve(engine: Engine, store: Engine["store"], opened: AsyncDisposableStack): Promise<ApiHttpHandlers> {
    const { prepared, listeners, tls, options } = this.#parts;
    const parts = { ...prepared, store, listeners, tls, processMeter: this.#processMeter, cluster: this };
    return createApiHandlers(engine, { ...parts, peers: options.partition?.peers }, opened);
  }

  #keepCheckpoints(engine: Engine, log: SharedLog): () => void {
    const { prepared, entries, agreed } = this.#parts;
    const { values } = prepared.config;
    this.#repair = new LogRepair({
      clock: systemClock,
      entries,
      log,
      values: agreed,
      confirmLeader: () => new Promise((resolve, reject) => engine.whenLeading(resolve, reject)),
      onWarning: prepared.log.warn,
    });
    const subject = {
      log,
      store: engine.store,
      get progress() {
        return engine.progress;
      },
      get loggedBytes() {
        return engine.loggedBytes;
      },
      backUp: () => createEngineBackup(engine, { rateMax: values["backup.rateMax"] }),
    };
    const stops = [this.#bucket?.watch(), this.#checkpoints.keep(subject, this.#repair)];
    return () => stops.forEach((stop) => stop?.());
  }

  async checkLog(isUrgent = false): Promise<HandoverRisk | undefined> {
    const repair = this.#repair;
    const { log } = this.#member;
    if (repair === undefined || log === undefined) return undefined;
    const check = (): Promise<void> => repair.checkNow(() => this.#checkpoints.findNewest(log));
    return checkLogBeforeHandover(systemClock, repair, check, isUrgent, async () => this.engine.checkpoint());
  }

  info(): ClusterInfo {
    const { epoch, position, since } = this.#member.state;
    const { name, host, port } = this.#node;
    const { version } = packageJson;
    const address = `${host}:${port}`;
    const own = {
      name,
      address,
      role: "leading",
      since: toIso(since),
      position,
      behind: 0,
      version,
      build: BUILD_ID,
    } as const;
    const others = this.roster.present.map((follower) => ({
      ...follower,
      role: "following" as const,
      since: toIso(follower.since),
    }));
    const unfit = this.#eligibility.whyIneligible();
    const servers = [unfit === undefined ? own : { ...own, unfit }, ...others];
    return { epoch, position, checkpointPosition: this.#checkpoints.newest, servers };
  }

  handOver(): void {
    if (this.partition === undefined) void this.#member.handOver();
    else this.partition.handOverAll();
  }

  retire(): void {
    this.#member.retire();
  }

  problems(): readonly ServerProblem[] {
    const { name } = this.#node;
    const ineligibility = this.#eligibility.whyIneligible();
    return [
      ...(ineligibility === undefined ? [] : [ineligibleLeaderProblem(name, ineligibility)]),
      ...this.roster.problems(name),
      ...(this.#bucket?.problems() ?? []),
      ...(this.#repair?.problems() ?? []),
    ];
  }

  measure(): readonly MetricSample[] {
    if (this.#serving === undefined) return [toSample("holdfast_cluster_leading", 0)];
    const { servers, epoch, position, checkpointPosition } = this.info();
    return [
      toSample("holdfast_cluster_leading", 1),
      toSample("holdfast_cluster_epoch", epoch),
      toSample("holdfast_cluster_servers", servers.length),
      toSample("holdfast_cluster_behind_entries", Math.max(...servers.map(({ behind }) => behind))),
      toSample("holdfast_cluster_checkpoint_behind_entries", position - checkpointPosition),
    ];
  }
}

function isMetricsRequest({ method, url = "" }: HttpRequest): boolean {
  return method === "GET" && /^\/metrics(\?|$)/.test(url);
}

// Opens the ports of a cluster server, which may share its machine with other servers.

/**
 * Opens the listeners. If a default port is in use, for example by another server on this machine, a free port is used
 * instead.
 */
async function openListeners(
  { config, log }: StartupContext,
  tls: ListenerTls,
  peers: PartitionPeers | undefined,
): Promise<HttpListeners> {
  const { sources } = config;
  let { values } = config;
  for (;;) {
    try {
      return await HttpListeners.open(values, tls, log.internalError, undefined, peers);
    } catch (error) {
      const { code, port } = error as NodeJS.ErrnoException & { readonly port?: number };
      const taken = (["ingress.port", "admin.port"] as const).find(
        (key) => sources[key] === "default" && values[key] === port,
      );
      if (code !== "EADDRINUSE" || taken === undefined) throw error;
      values = { ...values, [taken]: 0 };
    }
  }
}
