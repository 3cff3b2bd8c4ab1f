/**
 * The part of a cluster member that servers and embedded engines have in common: the election, the local copy of the data,
 * shared checkpoints and follower reports. A subclass decides what the leader serves, and how callers reach the leader.
 */

import { STORE_VERSION } from "@holdfast/engine/versions";
import {
  BUILD_ID,
  HOLDFAST_VERSION,
  describeError,
  HoldfastError,
  type ClusterInfo,
} from "@holdfast/protocol";
import type { SharedLogStore, SharedLog } from "@holdfast/storage/shared";

import {
  createEngineBackup,
  type ClusterAdmin,
  openS3Checkpoints,
  throttleChunks,
} from "../../admin/index.ts";
import {
  diskSpace,
  type MetricSample,
  toSample,
  type ServerLog,
  type ServerProblem,
  systemClock,
  toIso,
} from "../../base/index.ts";
import {
  S3Health,
  askEpoch,
  checkLogBeforeHandover,
  checkpointLogId,
  type CheckpointStorage,
  clearLogDivergence,
  ClusterMember,
  type ClusterNode,
  cpuTimeMs,
  createStandby,
  defaultCheckpointTriggers,
  probeLeaderAppend,
  type FollowerReport,
  FollowerLossWatch,
  FollowerReadiness,
  FollowerRoster,
  FormatUpgrade,
  type HandoverRisk,
  hasLastSeenLogEntry,
  ineligibleLeaderProblem,
  isLogDamage,
  isLogDivergence,
  LeaderEligibility,
  LeaderWatch,
  logDamageAdvice,
  LogRepair,
  MismatchReports,
  openEngineLog,
  openStoreReplica,
  parseLogWriterId,
  type PeerClient,
  type PeerHandler,
  receiveFollowerReports,
  recordLogDivergence,
  requireNoOwnLog,
  saveLastSeenLogEntry,
  verifyLastSeenLogEntry,
  serveAppendProbe,
  SharedCheckpoints,
  type StandbyEngine,
  type StandbyOptions,
  startFollowerReports,
  toLogWriterId,
  UnderReplicationWatch,
  verifyCheckpoint,
  termExpiryMs,
} from "../../cluster/index.ts";
import {
  defaultEngineLimits,
  CompletionWaiters,
  Engine,
  type EngineHealth,
  type EngineOptions,
  PASSIVE_REASON,
} from "../../runtime/index.ts";
import { ClusterPartitionHost } from "./cluster-partition.ts";
import type { Config } from "./config.ts";
import { isDiskNearlyFull } from "./disk-watch.ts";
import { serveFormatSwitch, switchAllPartitions } from "./format-switch.ts";
import { roleChangeLogger } from "./lifecycle-logging.ts";
import type { MemberDataDirectory } from "./member-data-directory.ts";
import { locationWithReplacedCopy, reclaimReplacedCopy } from "./replaced-copy-policy.ts";
import type { ClusterPart, ServerOptions } from "./running-server.ts";
import { s3Options } from "./s3-options.ts";
import { logFencingId } from "./shared-log-setup.ts";

/** How often a server records how far it has read the log. */
const RECORD_ENTRY_MS = 1_000;
const EXPIRED_ROLE = { role: "following", isTermExpired: true } as const;
const TRIMMED_WARNING =
  "The shared log was trimmed past the last entry that this server recorded, so the server continues from a newer checkpoint and cannot check for lost entries. " +
  "This is expected after a long absence. If the log's backend was restored or failed over in that time, check for missing work";

export type ClusterReplicaDeps = {
  readonly values: Config;
  readonly log: ServerLog;
  readonly directory: MemberDataDirectory;
  readonly entries: SharedLogStore;
  readonly logId: string;
  /** See `sharedLogMetadata`. */
  readonly agreed: ReadonlyMap<string, Uint8Array>;
  readonly node: ClusterNode;
  readonly client: PeerClient;
  readonly partition?: ServerOptions["partition"];
  readonly isDirEphemeral?: boolean | undefined;
  /** See `ClusterOptions.whyUnfit`. */
  readonly whyUnfit?: (() => string | undefined) | undefined;
};

export type ReplicaEngineDeps = Required<
  Pick<EngineOptions, "log" | "store" | "completions" | "sharedLogId">
>;

export type ReplicaEngineHooks = Omit<StandbyOptions, "engine" | "failed" | "opened"> & {
  /** Called after `serve`, once the leader also accepts a request to finish an upgrade. */
  readonly onServing?: () => void;
};

export abstract class ClusterReplica implements ClusterAdmin {
  readonly fencingId: string;
  readonly roster: FollowerRoster = new FollowerRoster(systemClock, () => this.member.state.position);
  /** Set if this server is one partition of several. */
  readonly partition: ClusterPartitionHost | undefined;
  readonly upgrade: FormatUpgrade = new FormatUpgrade({
    clock: systemClock,
    format: STORE_VERSION,
    describe: async () => ({ ...this.info(), ...(await this.partition?.info()) }),
    isStalled: () => this.engine.isLogStalled,
    switchFormat: () => switchAllPartitions(this.engine, this.#parts.log),
    onWarning: (message) => this.#parts.log.warn(message),
  });
  protected readonly completions: CompletionWaiters = new CompletionWaiters();
  protected readonly watch: LeaderWatch = new LeaderWatch(systemClock);
  protected readonly member: ClusterMember;
  protected readonly readiness: FollowerReadiness;
  readonly #parts: ClusterReplicaDeps;
  readonly #storage: CheckpointStorage;
  readonly #bucket: S3Health | undefined;
  /** Aborts requests to the checkpoint store, which would otherwise be retried for minutes. */
  readonly #closing = new AbortController();
  readonly #checkpoints: SharedCheckpoints;
  readonly #eligibility: LeaderEligibility;
  readonly #mismatches: MismatchReports;
  readonly #followerLoss: FollowerLossWatch;
  #engine: Engine | undefined;
  #isServing = false;
  /** Belongs to this server's most recent term as the leader. */
  #repair: LogRepair | undefined;
  /** Belongs to the same term. */
  #underReplication: UnderReplicationWatch | undefined;
  /** The newest log that passed the checks against the data directory. Recording any other would erase the evidence of a loss. */
  #verifiedLog: SharedLog | undefined;
  /** The last log position that `#recordLastEntry` recorded. */
  #recordedPosition = 0;
  /** The backend's warning when `#logBackendWarning` last ran. */
  #backendWarning: string | undefined;

  protected constructor(parts: ClusterReplicaDeps) {
    const { values, log, entries, node, client, partition } = parts;
    this.#parts = parts;
    this.fencingId = logFencingId(parts.logId, entries);
    const { "cluster.checkpoints": location } = values;
    const s3 = { ...s3Options(values), signal: this.#closing.signal };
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
    this.#mismatches = new MismatchReports(systemClock, entries);
    this.#followerLoss = new FollowerLossWatch(systemClock, node.name);
    const writeRole = roleChangeLogger(log);
    const takeOverMs = values["cluster.takeOverAfter"];
    this.#eligibility = new LeaderEligibility({
      clock: systemClock,
      takeOverMs,
      whyUnfit: parts.whyUnfit,
      usedMs: cpuTimeMs,
      freeBytes: () => diskSpace(parts.directory.path)?.freeBytes,
      engine: () => this.#engine,
    });
    this.member = new ClusterMember({
      clock: systemClock,
      node,
      openLog: () =>
        openEngineLog({
          store: entries,
          writer: toLogWriterId(node),
          trimMax: () => this.#checkpoints.trimMax,
        }),
      openStandby: (shared) => this.#openStandby(shared),
      takeOverMs,
      whyIneligible: () => this.#eligibility.whyIneligible(),
      hasSuccessor: () => this.roster.hasSuccessor,
      isDirEphemeral: parts.isDirEphemeral,
      askLeader: (leader, epoch) => probeLeaderAppend(client, leader, epoch),
      followers: { list: () => this.#followerNodes(), ask: (follower) => askEpoch(client, follower) },
      onDiverged: (reason) => this.#reportDivergence(reason),
      checkLog: (isUrgent) => this.checkLog(isUrgent),
      onRole: (state) => {
        this.watch.update(state);
        this.#followerLoss.recordLeader(state.leader?.name);
        if (state.role === "leading") this.readiness.refresh();
        if (this.member.hasSeenAppend) partition?.onLeader({ leader: state.leader, epoch: state.epoch });
        writeRole(state);
      },
      onWarning: log.warn,
      onFailed: (reason) => {
        this.#recordFailure(reason);
        if (isLogDamage(reason)) log.warn(logDamageAdvice(parts.isDirEphemeral === true));
        this.onFailed(reason);
      },
    });
    this.readiness = this.#createReadiness(takeOverMs);
    this.partition = this.#createPartitionHost(takeOverMs);
  }

  #createPartitionHost(takeOverMs: number): ClusterPartitionHost | undefined {
    const { values, log, node, partition } = this.#parts;
    return ClusterPartitionHost.of(partition, {
      node,
      member: this.member,
      roster: this.roster,
      readiness: this.readiness,
      isFit: () => this.#eligibility.whyIneligible() === undefined,
      probe: (processes) => this.engine.processProbe.run(processes),
      takeOverMs,
      logUrl: values["log.url"],
      log,
    });
  }

  #createReadiness(takeOverMs: number): FollowerReadiness {
    return new FollowerReadiness({
      clock: systemClock,
      takeOverMs,
      member: this.member,
      whyAwaitingLeader: () => this.whyAwaitingLeader?.(),
      onWarning: this.#parts.log.warn,
    });
  }

  /** Called before each recovery. A replica recovers a new engine after every term as the leader. */
  protected abstract engineOptions(parts: ReplicaEngineDeps): Omit<EngineOptions, "onFailed">;

  /** Called with each recovered engine. `opened` is disposed of after that engine has stopped. */
  protected abstract adoptEngine(engine: Engine, opened: AsyncDisposableStack): ReplicaEngineHooks;

  /** See `ClusterMemberOptions.onFailed`. */
  protected abstract onFailed(reason: Error): void;

  /** See `FollowerReport.definitions`. */
  protected reportDefinitions?(): FollowerReport["definitions"];

  /** See `FollowerReadinessDeps.whyAwaitingLeader`. */
  protected whyAwaitingLeader?(): string | undefined;

  /** Joins the cluster until `opened` is disposed of. Resolves once this replica has caught up with the log. */
  protected start(opened: AsyncDisposableStack): Promise<void> {
    const { node, client, partition } = this.#parts;
    opened.defer(() => this.#eligibility.close());
    opened.use(this.partition);
    opened.defer(() => this.#recordLastEntry());
    opened.defer(() => this.member.close(() => this.#closing.abort()));
    const stopReporting = startFollowerReports({
      node,
      version: HOLDFAST_VERSION,
      watch: this.watch,
      client,
      own: () => this.#report(),
      news: this.partition,
      onInterrupted: () => partition?.shared?.tell({ kind: "silent" }),
      onOutcome: (outcome) => {
        this.readiness.record(outcome);
        if (outcome.lostCount === 0)
          this.#followerLoss.recordLeader(outcome.leader.name, outcome.followerCount);
        this.partition?.reportProgress();
      },
    });
    opened.defer(stopReporting);
    this.#logBackendWarning();
    const recording = setInterval(() => {
      this.#recordLastEntry();
      this.readiness.refresh();
      this.#logBackendWarning();
      reclaimReplacedCopy(this.#parts.directory.path, this.#parts.log.warn);
    }, RECORD_ENTRY_MS).unref();
    opened.defer(() => clearInterval(recording));
    return this.member.start().catch((error: unknown) => {
      this.#recordFailure(error);
      throw error;
    });
  }

  /** Responds to the reports and probes of followers, and passes all other requests to `others`. */
  protected peerRequests(others: PeerHandler): PeerHandler {
    const reports = receiveFollowerReports(this.roster, others, () => this.#whyLogIsStalled());
    return serveAppendProbe(this.member.log, reports);
  }

  /** Followers stay ready during a handover, an overload, or the outage of a single partition. */
  #whyLogIsStalled(): string | undefined {
    if (!this.#isServing || this.partition !== undefined) return undefined;
    return this.engine.isLogStalled ? this.engine.health().refusal : undefined;
  }

  health(): Pick<EngineHealth, "status" | "reason" | "refusal"> {
    if (this.member.state.role === "leading") return this.engine.health();
    const refusal =
      this.readiness.whyNotReady() ?? (this.#engine?.isPassive === true ? PASSIVE_REASON : undefined);
    return { status: "ok", ...(refusal === undefined ? {} : { refusal }) };
  }

  get part(): ClusterPart {
    const { role, leader } = this.member.state;
    if (this.member.isExpired) return { name: this.#parts.node.name, isLeading: false, leader: undefined };
    return { name: this.#parts.node.name, isLeading: role === "leading", leader: leader?.name };
  }

  get engine(): Engine {
    if (this.#engine === undefined) throw new Error("The server has not loaded its data yet");
    return this.#engine;
  }

  /** Returns the status that this follower reports to the leader. Returns undefined if it follows no current leader. */
  #report(): Omit<FollowerReport, "name" | "address" | "version"> | undefined {
    const { role, since, trouble } = this.member.state;
    const lastRead = this.member.log?.lastRead;
    // `watch` names the previous leader while this server starts its own term. A later term's entries must not count as that leader's.
    if (role === "leading" || lastRead === undefined || lastRead.epoch !== this.watch.lead?.epoch)
      return undefined;
    const unfit =
      this.#eligibility.whyIneligible() ?? (trouble && `it cannot read the shared log (${trouble})`);
    const disk = diskSpace(this.#parts.directory.path);
    return {
      since,
      position: lastRead.position,
      now: systemClock.now(),
      definitions: this.reportDefinitions?.(),
      ...this.#capabilities(),
      ...(this.partition?.isCandidate === true ? { isCandidate: true } : {}),
      ...(unfit === undefined ? {} : { unfit }),
      ...(disk !== undefined && isDiskNearlyFull(disk) ? { lastFreeBytes: disk.freeBytes } : {}),
    };
  }

  #capabilities(): Required<Pick<FollowerReport, "build" | "formatMax" | "finishUpgradeAfterMs">> {
    const finishUpgradeAfterMs = this.#parts.values["cluster.finishUpgradeAfter"];
    return { build: BUILD_ID, formatMax: STORE_VERSION, finishUpgradeAfterMs };
  }

  /** Logs the backend's warning whenever it changes, for example after a failover of the database. */
  #logBackendWarning(): void {
    const { caution } = this.#parts.entries;
    if (caution !== undefined && caution !== this.#backendWarning) this.#parts.log.warn(caution);
    this.#backendWarning = caution;
  }

  #recordLastEntry(): void {
    const log = this.#verifiedLog;
    if (log === undefined || log.tail() === this.#recordedPosition) return;
    try {
      saveLastSeenLogEntry(this.#parts.directory.path, log);
      this.#recordedPosition = log.tail();
    } catch {
      // Ignore the error: the disk might be full, and the write is retried in a second. The recorded entry is used only to
      // detect that the shared log has lost data, so a skipped write merely delays detection.
    }
  }

  #followerNodes(): readonly ClusterNode[] {
    return this.roster.present.flatMap(({ name, address }) => parseLogWriterId(`${name} ${address}`) ?? []);
  }

  /** The local record comes first, because it protects the data if the process is killed during the report. */
  #reportDivergence(reason: Error): Promise<void> {
    this.#recordFailure(reason);
    return this.#mismatches.report(this.#parts.node.name);
  }

  #recordFailure(reason: unknown): void {
    const { directory, log } = this.#parts;
    // A restart must also find a loss of the entries since the last periodic record.
    this.#recordLastEntry();
    if (!isLogDivergence(reason)) return;
    try {
      recordLogDivergence(directory.path);
    } catch (error) {
      log.warn(
        `The loss of log entries could not be recorded in ${directory.path}: ${describeError(error)}. Copy that directory now, because a later start may replace its data`,
      );
    }
  }

  async #openStandby(log: SharedLog): Promise<StandbyEngine> {
    const { log: serverLog, directory, values } = this.#parts;
    await using opened = new AsyncDisposableStack();
    const onNotice = serverLog.warn;
    requireNoOwnLog(directory.path);
    const isComparable = await verifyLastSeenLogEntry(directory.path, log);
    const isVerified = isComparable && hasLastSeenLogEntry(directory.path);
    const shouldKeep = !isVerified && this.#parts.isDirEphemeral !== true;
    const location = locationWithReplacedCopy(directory.path, shouldKeep, onNotice);
    const store = await openStoreReplica({ place: location, log, storage: this.#storage, onNotice });
    opened.defer(() => store.close());
    if (!isComparable) onNotice(TRIMMED_WARNING);
    clearLogDivergence(directory.path);
    this.#verifiedLog = log;
    const { promise: failed, resolve: fail } = Promise.withResolvers<Error>();
    // The engine watches for damage only while it leads. A damaged follower must stop before it takes over.
    store.onDamaged(fail);
    const options = this.engineOptions({
      log,
      store,
      completions: this.completions,
      sharedLogId: this.fencingId,
    });
    // A leader whose term has expired must not report that it is ready.
    const expiryMs = termExpiryMs(this.#parts.values["cluster.takeOverAfter"]);
    const { logSlowAfterMs } = { ...defaultEngineLimits, ...options.limits };
    const limits = { ...options.limits, logSlowAfterMs: Math.min(logSlowAfterMs, expiryMs) };
    const logLocation = { logId: this.#parts.logId, location: this.#parts.entries.location };
    const engine = await Engine.recover({ ...options, limits, logLocation, onFailed: fail });
    this.#engine = engine;
    const end = opened.move();
    const hooks = this.adoptEngine(engine, end);
    let stopUpgrading: (() => void) | undefined;
    let hasStopped = false;
    return createStandby({
      electionDelayMs: () => this.partition?.electionDelayMs ?? 0,
      ...hooks,
      engine,
      failed,
      opened: end,
      onLeaderCrashed: () => this.#followerLoss.recordCrash(),
      serve: async () => {
        await hooks.serve();
        if (end.disposed || hasStopped) throw new HoldfastError("not-leader");
        end.defer(this.#keepCheckpoints(engine, log));
        serveFormatSwitch(engine, serverLog);
        engine.whenActive(() => {
          if ((this.partition?.number ?? 0) === 0 && !hasStopped) stopUpgrading = this.upgrade.watch();
        });
        this.#isServing = true;
        this.#underReplication = new UnderReplicationWatch(systemClock, values["cluster.replicas"]);
        hooks.onServing?.();
      },
      stopServing: () => {
        hasStopped = true;
        this.#isServing = false;
        // The engine still accepts records while it drains, but the roster no longer lists the older members.
        stopUpgrading?.();
        hooks.stopServing();
        this.roster.forget();
      },
    });
  }

  #keepCheckpoints(engine: Engine, log: SharedLog): () => void {
    const { values, entries, agreed } = this.#parts;
    this.#repair = new LogRepair({
      clock: systemClock,
      entries,
      log,
      values: agreed,
      confirmLeader: () => new Promise((resolve, reject) => engine.whenLeading(resolve, reject)),
      onWarning: this.#parts.log.warn,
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
    const stops = [
      this.#bucket?.watch(),
      this.#mismatches.watch(),
      this.#checkpoints.keep(subject, this.#repair),
    ];
    return () => stops.forEach((stop) => stop?.());
  }

  async checkLog(isUrgent = false): Promise<HandoverRisk | undefined> {
    const repair = this.#repair;
    const { log } = this.member;
    if (repair === undefined || log === undefined) return undefined;
    const check = (): Promise<void> => repair.checkNow(() => this.#checkpoints.findNewest(log));
    return checkLogBeforeHandover(systemClock, { log, repair }, check, isUrgent, async () => {
      if (this.#parts.isDirEphemeral === true) throw new Error("the directory does not survive a restart");
      await this.engine.checkpoint();
    });
  }

  info(): ClusterInfo {
    const { epoch, position, since } = this.member.state;
    const { name, host, port } = this.#parts.node;
    const version = HOLDFAST_VERSION;
    const address = `${host}:${port}`;
    const own = {
      name,
      address,
      ...(this.member.isExpired ? EXPIRED_ROLE : { role: "leading" as const }),
      since: toIso(since),
      position,
      behind: 0,
      version,
      ...this.#capabilities(),
    } as const;
    const others = this.roster.present.map((follower) => ({
      ...follower,
      role: "following" as const,
      since: toIso(follower.since),
    }));
    const unfit = this.#eligibility.whyIneligible();
    const servers = [unfit === undefined ? own : { ...own, unfit }, ...others];
    const { format } = this.engine.tables;
    return { epoch, position, checkpointPosition: this.#checkpoints.newest, format, servers };
  }

  handOver(): void {
    if (this.partition === undefined) void this.member.handOver();
    else this.partition.handOverAll();
  }

  retire(): void {
    this.member.retire();
  }

  problems(): readonly ServerProblem[] {
    const { name } = this.#parts.node;
    const ineligibility = this.#eligibility.whyIneligible();
    const holders = this.partition?.assignment?.holders[this.partition.number] ?? [];
    const followers = this.roster.present.map((follower) => follower.name);
    const missingCopies = this.#underReplication?.problems(holders, [name, ...followers]) ?? [];
    const followerLoss = this.#followerLoss.problems(followers);
    return [
      ...(ineligibility === undefined ? [] : [ineligibleLeaderProblem(name, ineligibility)]),
      ...this.roster.problems(name),
      ...(missingCopies.length > 0 ? missingCopies : followerLoss),
      ...(this.#bucket?.problems() ?? []),
      ...(this.#repair?.problems() ?? []),
      ...this.#mismatches.problems(),
    ];
  }

  measure(): readonly MetricSample[] {
    if (!this.#isServing || this.member.isExpired) return [toSample("holdfast_cluster_leading", 0)];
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
