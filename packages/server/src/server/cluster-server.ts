/**
 * A server that shares its log with other servers. While another server is the leader, this server follows the log and
 * forwards requests to the leader.
 */

import { SHARED_LOG_EDITION } from "@holdfast/engine/versions";
import { HoldfastError, type ClusterInfo } from "@holdfast/protocol";
import { type EntryStore, SharedLog } from "@holdfast/storage/shared";

import packageJson from "../../package.json" with { type: "json" };
import type { ClusterAccess } from "../admin/admin-settings.ts";
import { asksForConsole, sendConsole } from "../admin/console-page.ts";
import { innerFetch } from "../admin/inner-fetch.ts";
import { identifier, readAdminTokens } from "../admin/operators.ts";
import { SAMPLES } from "../admin/partitions/server-status.ts";
import type { Problem } from "../admin/problems.ts";
import { sendMetrics } from "../admin/server-info.ts";
import { backupFiles } from "../backup/backup-place.ts";
import { backUp, paced } from "../backup/engine-backup.ts";
import { BUILD_ID } from "../base/build-id.ts";
import { systemClock } from "../base/clock.ts";
import { diskSpace } from "../base/disk-use.ts";
import { iso } from "../base/shown-time.ts";
import { BucketHealth } from "../cluster/bucket-health.ts";
import { checkpointOwner, verifyCheckpoint, type CheckpointStorage } from "../cluster/checkpoint-storage.ts";
import { Fitness, processorMs } from "../cluster/fitness.ts";
import { forwarding, receiveForwarded, routePeerRequests } from "../cluster/forwarding.ts";
import { checkBeforeHandover, type HandoverRisk } from "../cluster/handover-check.ts";
import { noteEntry, requireLastEntry } from "../cluster/last-entry.ts";
import { LeaderWatch } from "../cluster/leader-watch.ts";
import { receiveCalls } from "../cluster/linked-calls.ts";
import { LogRepair } from "../cluster/log-repair.ts";
import { DAMAGE_ADVICE, healthOf, isLogDamage } from "../cluster/member-status.ts";
import { Member, type Standby } from "../cluster/member.ts";
import { outOfReach, writerOf, type Node } from "../cluster/node.ts";
import { PeerClient, PeerServer, type PeerHandler } from "../cluster/peer-link.ts";
import { fetchPendingBytes, servePendingBytes } from "../cluster/pending-append.ts";
import { openReplica, replicaDirectory } from "../cluster/replica.ts";
import { keepReporting, receiveReports, Roster, unfitProblem, type Report } from "../cluster/roster.ts";
import { defaultDueLimits, SharedCheckpoints } from "../cluster/shared-checkpoints.ts";
import { standbyOf } from "../cluster/standby.ts";
import { Engine } from "../engine/engine.ts";
import { checkAccess } from "../http/access.ts";
import type { HttpHandler, HttpRequest, HttpResponse } from "../http/exchange.ts";
import { sendError } from "../http/response.ts";
import { ProcessMeter } from "../metrics/process-meter.ts";
import { sample, type Sample } from "../metrics/sample.ts";
import { Completions } from "../partition/completions.ts";
import { openListeners } from "./cluster-listeners.ts";
import { ClusterPartition } from "./cluster-partition.ts";
import { isNearlyFull } from "./disk-watch.ts";
import { endFailed, engineOptions } from "./engine-options.ts";
import type { Listeners } from "./listeners.ts";
import { logStarted, roleLines } from "./log-events.ts";
import { openOwnDirectory, type OwnDirectory } from "./own-directory.ts";
import { drainWithSiblings } from "./partition-shutdown.ts";
import {
  closeServer,
  type ClusterPart,
  type Prepared,
  type RunningServer,
  type ServerOptions,
} from "./running-server.ts";
import { accessRules, adminHosts, serveEngine, type Handlers } from "./served-engine.ts";
import {
  agreedValues,
  agreeOnSecret,
  fencingIdOf,
  joinUnpartitioned,
  openPatiently,
  partitionConflict,
} from "./shared-partitions.ts";
import { samplesOfServer, serveSamples } from "./sibling-samples.ts";
import { openTls, type ListenerTls } from "./tls-settings.ts";
import { spanExporterOf } from "./tracing-settings.ts";

/** How often a server records how far it has read the log. */
const NOTE_MS = 1_000;
/** How long a starting server waits to learn who the leader is. */
const LEADER_MS = 5_000;

export async function startInCluster(options: ServerOptions, given: Prepared): Promise<RunningServer> {
  const begun = performance.now();
  const { log } = given;
  const { values } = given.config;
  await using opened = new AsyncDisposableStack();
  opened.defer(() => log.close());
  const tls = await openTls(values, opened);
  const { partition } = options;
  const directory = await openOwnDirectory(given.config, partition?.shared?.name);
  opened.defer(() => directory.lock.release());
  // Put the directory that was actually opened into the configuration, where components such as the disk watcher read it. It
  // differs from the configured directory if that one was already in use.
  const prepared = { ...given, config: { ...given.config, values: { ...values, data: directory.path } } };
  const address = { url: values["log.url"], partition: partition?.peers.placement.partition, log };
  // The supervisor of a partition has already checked the layout and agreed on the keys.
  const [entries] = await openPatiently(
    address,
    async (store) => partition ?? joinUnpartitioned(store, directory.path),
  );
  opened.defer(() => entries.close());
  const listeners = await openListeners(prepared, tls, partition?.peers);
  opened.defer(() => listeners.close(0));
  partition?.onListening(listeners);
  const server = await ClusterServer.open({ options, prepared, tls, directory, entries, listeners }, opened);
  if (partition !== undefined) opened.defer(() => drainWithSiblings(partition, () => server.engine));
  // Close the listeners before this server gives up leadership, so that in-flight requests get a response.
  opened.defer(() => listeners.close());
  opened.defer(() => server.retire());
  const running = opened.move();
  const { ingress, admin } = listeners;
  const where = { ingressUrl: ingress.server.url, adminUrl: admin.server.url, data: directory.path };
  logStarted(log, { ...server.engine.recovery, ...where, ms: performance.now() - begun });
  return {
    ...where,
    get cluster() {
      return server.part;
    },
    adminFetch: innerFetch(admin.reception.handle, adminHosts(values)[0] ?? "localhost"),
    get engine() {
      return server.engine;
    },
    close: () => closeServer(log, running),
  };
}

type Parts = {
  readonly options: ServerOptions;
  readonly prepared: Prepared;
  readonly tls: ListenerTls;
  readonly directory: OwnDirectory;
  readonly entries: EntryStore;
  readonly listeners: Listeners;
};

/** What this server has agreed on with the other servers. */
type Agreed = { readonly logId: string; readonly agreed: ReadonlyMap<string, Uint8Array> };

class ClusterServer implements ClusterAccess {
  readonly #parts: Parts & Agreed;
  readonly #node: Node;
  readonly fencingId: string;
  readonly #storage: CheckpointStorage;
  readonly #bucket: BucketHealth | undefined;
  /** Aborts requests to the checkpoint store, which would otherwise be retried for minutes. */
  readonly #closing = new AbortController();
  readonly #checkpoints: SharedCheckpoints;
  readonly #completions = new Completions();
  readonly roster: Roster = new Roster(systemClock, () => this.#member.state.position);
  readonly #watch = new LeaderWatch(systemClock);
  readonly #processMeter = new ProcessMeter();
  readonly #spans: ReturnType<typeof spanExporterOf>;
  readonly #member: Member;
  readonly #fitness: Fitness;
  /** Set if this server is one partition of several. */
  readonly partition: ClusterPartition | undefined;
  /** The HTTP handlers that are used while this server is the leader. */
  #serving: Handlers | undefined;
  #forwarding: Handlers | undefined;
  #engine: Engine | undefined;
  /** Belongs to this server's most recent term as the leader. */
  #repair: LogRepair | undefined;
  /** The current leader if this server cannot reach it, and otherwise undefined. */
  #silent: Node | undefined;
  /** The last log position that `#noteEntry` recorded. */
  #noted = 0;
  /** The backend's warning when `#noteCaution` last ran. */
  #caution: string | undefined;
  /** Makes `open` reject. Undefined once the server has started. */
  #rejectStart: ((reason: Error) => void) | undefined;

  /** Resolves when this server has become the leader or a follower. */
  static async open(parts: Parts, opened: AsyncDisposableStack): Promise<ClusterServer> {
    const { prepared, entries, directory } = parts;
    const { values } = prepared.config;
    const { secret, logId } = await agreeOnSecret(entries, directory.path);
    const agreed = await agreedValues(entries, secret);
    const { peers, shared } = parts.options.partition ?? {};
    const number = peers?.placement.partition;
    const host = values["cluster.host"] || entries.localAddress;
    /** Set once the server's address is known. */
    const holder: { server?: ClusterServer } = {};
    const onDefect = prepared.log.defect;
    const forwarded = receiveForwarded((source) => holder.server?.handlerFor(source), onDefect, number);
    const calls = receiveCalls(() => holder.server?.handlerFor("ingress"), onDefect, number);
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
    opened.defer(() => made.#fitness.close());
    opened.use(made.partition);
    made.#forward(client);
    opened.defer(() => made.#member.close(() => made.#closing.abort()));
    const stopReporting = keepReporting({
      node,
      version: packageJson.version,
      watch: made.#watch,
      client,
      own: () => made.#report(),
      news: made.partition,
      onInterrupted: () => shared?.tell({ kind: "silent" }),
      onSilent: (leader) => {
        made.#silent = leader;
        if (leader === undefined) return;
        prepared.log.warn(
          `Requests to this server are waiting: ${outOfReach(leader)}. If the leader is running, set its cluster.host to an address that the other servers can reach`,
        );
      },
    });
    opened.defer(stopReporting);
    made.#noteCaution();
    const noting = setInterval(() => {
      made.#noteEntry();
      made.#noteCaution();
    }, NOTE_MS).unref();
    opened.defer(() => clearInterval(noting));
    await made.#member.start().catch(async (error: unknown) => {
      throw (await made.#lostRace()) ?? error;
    });
    const rejected = new Promise<never>((_, reject) => (made.#rejectStart = reject));
    // The first server becomes the leader almost immediately, as does a server that finds the leader dead.
    await Promise.race([made.#watch.next(LEADER_MS), rejected]);
    made.#rejectStart = undefined;
    return made;
  }

  private constructor(parts: Parts & Agreed, node: Node, client: PeerClient) {
    this.#parts = parts;
    this.#node = node;
    this.fencingId = fencingIdOf(parts.logId, parts.entries);
    const { prepared, entries, options } = parts;
    const { values } = prepared.config;
    const { log } = prepared;
    const { "cluster.checkpoints": place, "backup.endpoint": endpoint, "backup.region": region } = values;
    const s3 = { endpoint, region, environment: process.env, signal: this.#closing.signal };
    const owner = checkpointOwner(values["log.url"]);
    this.#bucket = place === "" ? undefined : new BucketHealth(systemClock, backupFiles(place, s3));
    this.#storage = { backend: entries.files, bucket: this.#bucket && { files: this.#bucket.files, owner } };
    this.#checkpoints = new SharedCheckpoints({
      clock: systemClock,
      storage: this.#storage,
      verify: (contents) => verifyCheckpoint(paced(contents, values["backup.rateMax"])),
      logBytesMax: entries.bytesMax,
      limits: { ...defaultDueLimits, entries: values["cluster.checkpointEntries"] },
      onWarning: log.warn,
    });
    this.#spans = spanExporterOf(values, systemClock, log.warn);
    const writeRole = roleLines(log);
    const takeOverMs = values["cluster.takeOverAfter"];
    this.#fitness = new Fitness({
      clock: systemClock,
      takeOverMs,
      usedMs: processorMs,
      freeBytes: () => diskSpace(parts.directory.path)?.freeBytes,
      engine: () => this.#engine,
    });
    this.#member = new Member({
      clock: systemClock,
      node,
      openLog: () =>
        SharedLog.open({
          store: entries,
          writer: writerOf(node),
          edition: SHARED_LOG_EDITION,
          trimMax: () => this.#checkpoints.trimMax,
        }),
      openStandby: (shared) => this.#openStandby(shared),
      takeOverMs,
      whyUnfit: () => this.#fitness.whyUnfit(),
      hasSuccessor: () => this.roster.hasSuccessor,
      askLeader: (leader, epoch) => fetchPendingBytes(client, leader, epoch),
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
    const isFit = (): boolean => this.#fitness.whyUnfit() === undefined;
    const own = { node, member: this.#member, roster: this.roster, isFit, takeOverMs, log };
    this.partition = ClusterPartition.of(options.partition, own);
    parts.listeners.engine = { health: () => healthOf(this.#member, this.#engine, this.#silent) };
  }

  /**
   * Returns an error if a server with several partitions stored the first entry after this server had found the log empty.
   * `SharedLog` reports that entry as one from a newer version.
   */
  async #lostRace(): Promise<Error | undefined> {
    return await partitionConflict(this.#parts.entries).catch(() => undefined);
  }

  async #fail(reason: Error): Promise<void> {
    const { options, prepared } = this.#parts;
    // A server that has seen a leader cannot have lost the race, and must stop without a delay.
    const conflict = this.#member.state.epoch === 0 ? await this.#lostRace() : undefined;
    if (isLogDamage(reason)) prepared.log.warn(DAMAGE_ADVICE);
    if (conflict !== undefined && this.#rejectStart !== undefined) this.#rejectStart(conflict);
    else endFailed(options, prepared.log, conflict ?? reason);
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
    const others = servePendingBytes(this.#member.log, receiveReports(this.roster, forwarded));
    const { partition } = this;
    if (partition === undefined) return others;
    const measure = async (): Promise<readonly Sample[]> =>
      (this.#serving && (await this.#engine?.partitions?.call(partition.number, SAMPLES, undefined))) ??
      this.#followerSamples();
    return serveSamples(partition.number, measure, partition.requests(others));
  }

  /** Returns the status that this follower reports to the leader. Returns undefined while this server is the leader. */
  #report(): Omit<Report, "name" | "address" | "version"> | undefined {
    const { role, since, position, trouble } = this.#member.state;
    if (role === "leading") return undefined;
    const unfit = this.#fitness.whyUnfit() ?? (trouble && `it cannot read the shared log (${trouble})`);
    const disk = diskSpace(this.#parts.directory.path);
    return {
      since,
      position,
      now: systemClock.now(),
      build: BUILD_ID,
      ...(this.partition?.isCandidate === true ? { isCandidate: true } : {}),
      ...(unfit === undefined ? {} : { unfit }),
      ...(disk !== undefined && isNearlyFull(disk) ? { lastFreeBytes: disk.freeBytes } : {}),
    };
  }

  /** Logs the backend's warning whenever it changes, for example after a failover of the database. */
  #noteCaution(): void {
    const { caution } = this.#parts.entries;
    if (caution !== undefined && caution !== this.#caution) this.#parts.prepared.log.warn(caution);
    this.#caution = caution;
  }

  #noteEntry(): void {
    const { log } = this.#member;
    if (log === undefined || log.tail() === this.#noted) return;
    try {
      noteEntry(this.#parts.directory.path, log);
      this.#noted = log.tail();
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
    const { defect: onDefect } = prepared.log;
    const rules = accessRules(values);
    const handlerFor = (source: "ingress" | "admin"): HttpHandler =>
      forwarding({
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
        onDefect,
      });
    const admin = handlerFor("admin");
    this.#forwarding = {
      ingress: handlerFor("ingress"),
      admin: (req, res) => {
        if (asksForMetrics(req)) void this.#sendMetrics(req, res);
        else if (asksForConsole(req))
          sendConsole(rules.admin, req, res).catch((error: unknown) =>
            sendError(res, error, "admin", onDefect),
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
      checkAccess(accessRules(values).admin, req);
      const identify = identifier(
        values["admin.token"] || undefined,
        readAdminTokens(values["admin.tokens"]),
      );
      if (identify(req.headers.authorization) === undefined) throw new HoldfastError("unauthorized");
      const { partition } = this.#parts.options;
      sendMetrics(
        req,
        res,
        partition === undefined ? this.#followerSamples() : await samplesOfServer(partition),
      );
    } catch (error) {
      sendError(res, error, "admin", log.defect);
    }
  }

  #followerSamples(): readonly Sample[] {
    return [this, this.#parts.listeners, this.#processMeter].flatMap((meter) => meter.measure());
  }

  #receive(handlers: Handlers | undefined): void {
    const { listeners } = this.#parts;
    // Do not install handlers during shutdown, because the ports are closed first.
    if (handlers === undefined || listeners.closing.aborted) return;
    const { ingress, admin } = listeners;
    ingress.reception.open(handlers.ingress);
    // The leader's own route would report the leaders of all partitions, wherever they run.
    const withOwnMetrics: HttpHandler = (req, res) =>
      asksForMetrics(req) ? void this.#sendMetrics(req, res) : handlers.admin(req, res);
    admin.reception.open(this.partition === undefined ? handlers.admin : withOwnMetrics);
  }

  async #openStandby(log: SharedLog): Promise<Standby> {
    const { options, prepared, directory } = this.#parts;
    const { log: serverLog } = prepared;
    await using opened = new AsyncDisposableStack();
    const onNotice = serverLog.warn;
    const place = replicaDirectory(directory.path, onNotice);
    await requireLastEntry(directory.path, log);
    const store = await openReplica({ place, log, storage: this.#storage, onNotice });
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
    return standbyOf({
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

  #serve(engine: Engine, store: Engine["store"], opened: AsyncDisposableStack): Promise<Handlers> {
    const { prepared, listeners, tls, options } = this.#parts;
    const parts = { ...prepared, store, listeners, tls, processMeter: this.#processMeter, cluster: this };
    return serveEngine(engine, { ...parts, peers: options.partition?.peers }, opened);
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
      backUp: () => backUp(engine, { rateMax: values["backup.rateMax"] }),
    };
    const stops = [this.#bucket?.watch(), this.#checkpoints.keep(subject, this.#repair)];
    return () => stops.forEach((stop) => stop?.());
  }

  async checkLog(isUrgent = false): Promise<HandoverRisk | undefined> {
    const repair = this.#repair;
    const { log } = this.#member;
    if (repair === undefined || log === undefined) return undefined;
    const check = (): Promise<void> => repair.checkNow(() => this.#checkpoints.findNewest(log));
    return checkBeforeHandover(systemClock, repair, check, isUrgent, async () => this.engine.checkpoint());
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
      since: iso(since),
      position,
      behind: 0,
      version,
      build: BUILD_ID,
    } as const;
    const others = this.roster.present.map((follower) => ({
      ...follower,
      role: "following" as const,
      since: iso(follower.since),
    }));
    const unfit = this.#fitness.whyUnfit();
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

  problems(): readonly Problem[] {
    const { name } = this.#node;
    const unfit = this.#fitness.whyUnfit();
    return [
      ...(unfit === undefined ? [] : [unfitProblem(name, unfit)]),
      ...this.roster.problems(name),
      ...(this.#bucket?.problems() ?? []),
      ...(this.#repair?.problems() ?? []),
    ];
  }

  measure(): readonly Sample[] {
    if (this.#serving === undefined) return [sample("holdfast_cluster_leading", 0)];
    const { servers, epoch, position, checkpointPosition } = this.info();
    return [
      sample("holdfast_cluster_leading", 1),
      sample("holdfast_cluster_epoch", epoch),
      sample("holdfast_cluster_servers", servers.length),
      sample("holdfast_cluster_behind_entries", Math.max(...servers.map(({ behind }) => behind))),
      sample("holdfast_cluster_checkpoint_behind_entries", position - checkpointPosition),
    ];
  }
}

function asksForMetrics({ method, url = "" }: HttpRequest): boolean {
  return method === "GET" && /^\/metrics(\?|$)/.test(url);
}
