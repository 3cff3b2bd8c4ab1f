/** The engine: a partition, its invoker, and the transports to its deployments. This module connects those parts. */

import { dirname } from "node:path";

import {
  IN_PROCESS_SCHEME,
  isConfigurationRecord,
  queueOptionsOf,
  type AwaitedIds,
  type DeploymentRow,
  type DocumentChange,
  type ApplyOutcome,
  type RecordBody,
  type Tables,
} from "@holdfast/engine";
import { isBehaviorOn, STATE_MACHINE_VERSION } from "@holdfast/engine/versions";
import {
  HoldfastError,
  isErrorCode,
  LEADER_TERM_HEADER,
  type EndpointManifest,
  type HandlerEndpoint,
  type Result,
  warnOfWorkflowSingleton,
} from "@holdfast/protocol";
import type { CheckpointStore, LogBatch } from "@holdfast/storage";

import {
  BodyTaskDispatcher,
  type Clock,
  type HandlerMeters,
  type MetricSample,
  toSample,
} from "../../base/index.ts";
import { incompatibleError } from "../invoker/discovery-errors.ts";
import { checkManifest, discoverManifest, type DiscoveryOptions } from "../invoker/discovery.ts";
import { invokerNetworkRules } from "../invoker/egress-rules.ts";
import { EndpointResolver } from "../invoker/endpoint-address.ts";
import { AttemptFailureLog } from "../invoker/failure-log.ts";
import { FetchTransport } from "../invoker/fetch-transport.ts";
import { InProcessTransport } from "../invoker/in-process-transport.ts";
import { Invoker } from "../invoker/invoker.ts";
import { type DeploymentSigner, dialOverHttp } from "../invoker/native-dial.ts";
import { NativeTransport } from "../invoker/native-transport.ts";
import type { OutsideWait } from "../invoker/outside-waits.ts";
import { ProcessProbe } from "../invoker/process-probe.ts";
import { ReplayChecker } from "../invoker/replay-checker.ts";
import { hostHeaderFor, RequestSigner } from "../invoker/request-signer.ts";
import type { BufferedEndpointResponse } from "../invoker/restate/buffered-request.ts";
import { RestateRequestSigner } from "../invoker/restate/identity-signer.ts";
import { requestOverTransport, RestateTransport } from "../invoker/restate/restate-transport.ts";
import type { TransportDown, RunIfLeader, DeploymentLink } from "../invoker/transport.ts";
import { WebhookVerifications } from "../invoker/webhook-verifications.ts";
import type { RecordUrgency } from "../processor/batcher.ts";
import { ANY_SERIAL, type CompletionWaiter } from "../processor/completion-waiters.ts";
import type { DiskBudget } from "../processor/disk-budget.ts";
import { type InvocationIdInputs, InvocationIdGenerator } from "../processor/invocation-ids.ts";
import type { PartitionLinks } from "../processor/partition-links.ts";
import { PartitionProcessor, type RecoveryStats } from "../processor/processor.ts";
import type { RetentionSweeper } from "../processor/retention.ts";
import type { StreamListener } from "../processor/stream-watchers.ts";
import { Activation, PASSIVE_REASON } from "../restores/activation.ts";
import { missingRepeatableIdSecret } from "../restores/repeatable-ids.ts";
import { outdatedDataWarning, warnOfDelayedRestoreWindow } from "../restores/restore-history.ts";
import { dueTimerRecords } from "../schedules/due-occurrences.ts";
import { scheduleLintError } from "../schedules/schedule-lint.ts";
import { InvocationTracer } from "../tracing/invocation-tracer.ts";
import { FirstAttemptReplayGate } from "./compatibility-gate.ts";
import { EmptyObjectSweep } from "./empty-object-sweep.ts";
import type { DeployedCode, EngineAccess, EngineHealth, RpcChannel } from "./engine-access.ts";
import {
  deploymentMetrics,
  diskUsageMetrics,
  limitRuleMetrics,
  scheduleMetrics,
  waitingCallMetrics,
} from "./engine-metrics.ts";
import type { EngineLimits, EngineOptions } from "./engine-options.ts";
import {
  openPartitionLinks,
  pauseAwaitsEventError,
  prepareInvocationPause,
  requireMatchingPlacement,
  awaitEventBarrier,
  warnOfUnrecordedSteps,
  whenPartitionsConfigured,
} from "./engine-partitions.ts";
import { createRetentionSweeper, localDiskSpace, dataUsageMetrics } from "./engine-retention.ts";
import { readEngineSettings, type EngineSettings } from "./engine-settings.ts";
import { ExpiredEventMarkerSweep } from "./expired-events.ts";
import { InFlightCounter } from "./in-flight-counter.ts";
import { KeylessEventWarning, warnOfMissingEventKey, warnOfMissingCancelKey } from "./missing-key-warning.ts";
import { ReplayCheckCache } from "./replay-check-cache.ts";
import { TimeSlicer } from "./time-slicer.ts";

/**
 * When the leader of a shared log shuts down, it waits at most this long for steps that the next leader could take over, in
 * ms. Callers on all servers are blocked during that time.
 */
const SHARED_HAND_OVER_MS = 500;
/** The interval between the heartbeats of a draining leader, in ms. It is half the minimum of `cluster.takeOverAfter`. */
const DRAIN_BEAT_MS = 500;
/** How long a closing engine waits for an unresponsive handler process to read the handover, in ms. A heartbeat precedes the wait. */
const HAND_OVER_READ_MS = 500;

export class Engine implements EngineAccess {
  readonly store: CheckpointStore;
  readonly bodies: BodyTaskDispatcher;
  readonly #options: EngineOptions;
  readonly #limits: EngineLimits;
  readonly #processor: PartitionProcessor;
  readonly #invoker: Invoker;
  readonly #gate: FirstAttemptReplayGate | undefined;
  readonly #tracer: InvocationTracer | undefined;
  readonly #ids: InvocationIdGenerator;
  readonly #retention: RetentionSweeper;
  readonly diskBudget: DiskBudget;
  readonly #timeSlicer: TimeSlicer;
  readonly #inFlightCounter: InFlightCounter;
  // No handler has run in a passive process, so none is suspected if that process crashed.
  readonly #activation = new Activation(
    (documents) => this.#startWork(false, documents),
    (message) => this.#options.onWarning(message),
  );
  checkedRelease: ReplayCheckCache;
  readonly verifications: WebhookVerifications = new WebhookVerifications(this, (id) =>
    this.#transportFor(id),
  );
  #endpoints: ReadonlyMap<string, HandlerEndpoint>;
  readonly #addresses: EndpointResolver;
  readonly #signer: RequestSigner | undefined;
  /** Signs requests to endpoints that use Restate's SDKs. It uses the same key as `#signer`. */
  readonly #restateSigner: RestateRequestSigner | undefined;
  /** The transports by deployment ID, created on first use. */
  readonly #transports = new Map<string, { readonly address: string; readonly transport: DeploymentLink }>();
  readonly processProbe: ProcessProbe;
  /** Set once the engine has started, if it is one partition of several. */
  links: PartitionLinks | undefined;
  partitions: RpcChannel | undefined;

  private constructor(options: EngineOptions & EngineSettings, processor: PartitionProcessor) {
    const { limits } = options;
    this.#options = options;
    this.#limits = limits;
    this.#processor = processor;
    this.store = options.store;
    this.bodies = new BodyTaskDispatcher(options.usesBodyThreads === true, options.bodyQueueBytesMax);
    this.checkedRelease = new ReplayCheckCache(processor.tables, options);
    this.#endpoints = options.endpoints ?? new Map();
    const now = (): number => options.clock.now();
    this.#addresses = new EndpointResolver(
      invokerNetworkRules(options.networks ?? { allowed: [], denied: [] }),
    );
    this.#signer = options.identity === undefined ? undefined : new RequestSigner(options.identity, now);
    this.#restateSigner =
      options.identity === undefined ? undefined : new RestateRequestSigner(options.identity, now);
    const { current, former: secret } = options.idSecret ?? {};
    const exists = (id: string): boolean => processor.tables.invocations.get(id) !== undefined;
    const former = secret === undefined ? undefined : { secret, exists };
    const idClock = options.testClock ?? options.clock;
    this.#ids = new InvocationIdGenerator(() => idClock.now(), current, options.outside?.fillRandom, former);
    this.#tracer = createTracer(options, processor);
    const transportFor = (id: string): DeploymentLink | TransportDown => this.#transportFor(id);
    this.#invoker = new Invoker({
      clock: processor.clock,
      tables: processor.tables,
      ids: this.#ids,
      bodies: this.bodies,
      meters: processor.meters,
      ...limits,
      submit: (body, done, urgency) => processor.submit(body, done, urgency),
      requestTick: () => processor.requestTick(),
      position: () => processor.durablePosition,
      whenLeading: (act) => processor.whenLeading(act),
      transportFor,
      eventBarrier: () => this.links?.barrier,
      onDeploymentsChanged: () => this.#dropStaleTransports(),
      flushTransports: () => {
        for (const { transport } of this.#transports.values()) transport.send();
      },
      tracer: this.#tracer,
      hadOtherCode: options.hadOtherCode,
      followedUrl: options.followedUrl,
      isDevelopment: options.isDevelopment,
      failureLog:
        options.failures === undefined
          ? undefined
          : "write" in options.failures
            ? options.failures
            : new AttemptFailureLog(options.failures, () => options.clock.elapsed()),
    });
    this.processProbe = this.#createProcessProbe();
    const check = options.checkStart;
    this.#gate =
      check &&
      new FirstAttemptReplayGate({ engine: this, invoker: this.#invoker, processor, transportFor, check });
    this.#timeSlicer = new TimeSlicer({ clock: processor.clock, progress: () => processor.appliedPosition });
    this.#inFlightCounter = new InFlightCounter(this, processor.clock);
    const work = { pause: () => this.pause(), afterSweep: createRowSweeps(this) };
    [this.#retention, this.diskBudget] = createRetentionSweeper(options, processor, work);
    const warn = options.onOptionWarning ?? options.onWarning;
    processor.meters.onAccepted = (row) => warnOfMissingCancelKey(processor.tables, row, warn);
    const keyless = new KeylessEventWarning();
    processor.meters.onEvent = (event) => {
      warnOfMissingEventKey(processor.tables, event, warn);
      keyless.check(processor.tables, event, warn);
      processor.meters.unusedEvents.recordEvent(processor.tables, event);
    };
    processor.meters.onCompleting = (row) => this.#retention.recordCompletion(row);
  }

  static async open(options: EngineOptions): Promise<Engine> {
    const engine = await Engine.recover(options);
    await engine.start();
    return engine;
  }

  /** Recovers the state without starting the engine. The caller must then call `start` or `abandon`. */
  static async recover(raw: EngineOptions): Promise<Engine> {
    const options = { ...raw, ...readEngineSettings(raw) };
    const { settings, limits, checkpoints } = options;
    const processor = await PartitionProcessor.recover({
      clock: options.clock,
      testClock: options.testClock,
      log: options.log,
      logLocation: options.logLocation,
      store: options.store,
      settings: { ...settings, attemptsMax: limits.attemptsMax },
      checkpoints,
      batchBytesMax: limits.batchBytesMax,
      pendingBytesMax: limits.pendingBytesMax,
      logSlowAfterMs: limits.logSlowAfterMs,
      diskSpace: () => localDiskSpace(options),
      ...(options.completions === undefined ? {} : { completions: options.completions }),
      onReplayed: options.onReplayed,
      afterCrash: { crashesMax: limits.crashesMax, holdMs: limits.crashHoldMs },
      onFailed: options.onFailed,
      onWarning: options.onWarning,
    });
    options.idSecret?.requireFor(processor.tables);
    requireMatchingPlacement(processor.tables, options.placement);
    options.onRecovered?.(processor.tables);
    return new Engine(options, processor);
  }

  /**
   * Applies a batch that another server wrote to the log. Call it only before `start`. Throws if the batch changed the ID
   * secret.
   */
  follow(batch: LogBatch): void {
    this.#processor.follow(batch);
    if (batch.payload.length > 0) this.#options.idSecret?.requireFor(this.tables);
  }

  /**
   * Starts the engine. The log must accept appends from now on. `wasCrash` is true if the previous process on this log did
   * not close its engine. `loadEndpoints` replaces the option `endpoints`. While it is pending, `beat` and `whenLeading` work,
   * but no handler or timer runs. With passive data, the engine only serves reads until `activate`.
   */
  async start(
    wasCrash: boolean = this.#options.wasCrash === true,
    loadEndpoints?: () => Promise<ReadonlyMap<string, HandlerEndpoint>>,
  ): Promise<void> {
    this.#processor.takeOver();
    try {
      const { placement, release } = this.#options;
      if (loadEndpoints !== undefined) {
        this.#endpoints = await loadEndpoints();
        this.checkedRelease = new ReplayCheckCache(this.tables, { release, endpoints: this.#endpoints });
      }
      requireMatchingPlacement(this.tables, placement);
      if (placement !== undefined)
        this.links = await openPartitionLinks(this.#processor, this.#ids, placement);
      if (!this.isPassive) return await this.#startWork(wasCrash);
      this.#activation.hold();
      await this.#processor.startPassive();
      void this.diskBudget.measure();
    } catch (error) {
      this.abandon();
      throw error;
    }
  }

  /** Passive data stays passive if this fails before the last record, and the call can then be repeated. */
  async #startWork(wasCrash: boolean, documents?: readonly DocumentChange[]): Promise<void> {
    const rejection = this.isPassive
      ? this.#processor.capacityRejectionOf({ kind: "keep-documents" })
      : undefined;
    if (rejection !== undefined) throw rejection;
    if (this.links !== undefined) this.links.sendingSince = this.now();
    const warning = outdatedDataWarning(this.tables, this.now());
    if (warning !== undefined) this.#options.onWarning(warning);
    for (const change of [
      this.#options.idSecret?.pendingChange(this.tables),
      this.checkedRelease.changeAtStart(),
      missingRepeatableIdSecret(this.tables, this.#options.settings?.restoreWindowMs ?? 0),
    ])
      if (change !== undefined) await this.#processor.proposeOwn({ kind: "keep-documents" }, [change]);
    // Register before the processor starts, so that no attempt runs with the previous process's manifest.
    for (const [name, endpoint] of this.#endpoints) await this.#registerInProcess(name, endpoint);
    await this.#processor.start(
      this.#gate ?? this.#invoker,
      wasCrash,
      (keys) => dueTimerRecords(this, this.links?.timeouts.admit(keys) ?? keys),
      documents,
    );
    warnOfDelayedRestoreWindow(this.tables, this.#options.onWarning);
    if (this.#options.testClock === undefined) this.#retention.start();
    this.#processor.afterDurable = () => this.#inFlightCounter.check();
    this.#inFlightCounter.check();
  }

  get isPassive(): boolean {
    return this.#processor.isPassive;
  }

  whenActive(act: () => void): void {
    this.#activation.whenActive(act);
  }

  activate(documents: readonly DocumentChange[] = []): Promise<boolean> {
    return this.#activation.activate(documents);
  }

  /** Stores documents that the members of a cluster need to find each other, even while the data is passive. */
  storeClusterDocuments(documents: readonly DocumentChange[]): Promise<ApplyOutcome> {
    return this.#processor.proposeOwn({ kind: "keep-documents" }, documents);
  }

  /** Runs one retention sweep. Only for an engine with `testClock`, which does not schedule sweeps. */
  removeExpired(): Promise<void> {
    return this.#retention.sweep();
  }

  beginHandover(): void {
    this.#invoker.shutdown.beginHandover();
  }

  quiesce(ms: number): Promise<boolean> {
    return this.#invoker.shutdown.quiesce(ms);
  }

  /** See `PartitionProcessor.beat`. */
  beat(): void {
    this.#processor.beat();
  }

  /** Like `abandon`, but also responds to every caller that is waiting for a record, because the process keeps running. */
  dismiss(): void {
    this.#processor.dismiss();
    this.#invoker.close(true);
    this.abandon();
  }

  get tables(): Tables {
    return this.#processor.tables;
  }

  now(): number {
    return this.#processor.clock.now();
  }

  delay(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#processor.clock.after(ms, resolve);
    });
  }

  pause(priority?: "urgent"): Promise<void> | undefined {
    return this.#timeSlicer.pause(priority);
  }

  propose(body: RecordBody, documents?: readonly DocumentChange[]): Promise<ApplyOutcome> {
    const { links } = this;
    if (!this.#prepare(body)) return awaitEventBarrier(links).then(() => this.propose(body, documents));
    let outcome = this.#processor.propose(body, documents);
    if (links !== undefined && isConfigurationRecord(body) && !("dryRun" in body && body.dryRun))
      outcome = outcome.then((own) => whenPartitionsConfigured(links, own));
    if (body.kind === "change-limit-rules")
      outcome = outcome.then((own) => this.#inFlightCounter.whenCounted().then(() => own));
    return this.#tracer === undefined ? outcome : this.#tracer.proposing(body, outcome);
  }

  /** Returns false if the record must wait for the event barrier. */
  #prepare(body: RecordBody): boolean {
    if (body.kind === "pause")
      return (
        this.#processor.rejectionOf(body) !== undefined || prepareInvocationPause(this.#invoker, body.id)
      );
    if (body.kind !== "invoke") return true;
    const { onWarning, onOptionWarning = onWarning } = this.#options;
    warnOfWorkflowSingleton(body.target, queueOptionsOf(body), onOptionWarning);
    return true;
  }

  submit(
    body: RecordBody,
    done: (outcome: ApplyOutcome) => void,
    urgency?: RecordUrgency,
    documents?: readonly DocumentChange[],
  ): void {
    if (!this.#prepare(body)) throw pauseAwaitsEventError();
    const tracer = this.#tracer;
    const onOutcome =
      tracer === undefined
        ? done
        : (outcome: ApplyOutcome): void => {
            tracer.proposed(body, outcome);
            done(outcome);
          };
    this.#processor.submitFromOutside(body, onOutcome, urgency, documents);
  }

  whenDurable(notify: () => void, reject: (error: HoldfastError) => void): void {
    this.#processor.whenDurable(notify, reject);
  }

  whenLeading(act: () => void, reject: (error: HoldfastError) => void): void {
    this.#processor.whenLeading(act, reject);
  }

  addWaiter(waiter: CompletionWaiter): () => void {
    return this.#processor.addWaiter(waiter);
  }

  /** @deprecated Use `addWaiter`, which ignores other invocations with the same ID. */
  onCompleted(id: string, listener: (result: Result) => void): () => void {
    return this.addWaiter({ id, serial: ANY_SERIAL, onCompleted: listener });
  }

  watchStream(key: string, listener: StreamListener): () => void {
    return this.#processor.streams.watch(key, listener);
  }

  invocationIdFor(address: InvocationIdInputs): string {
    return this.#ids.forInvocation(address, this.tables);
  }

  /** Lets retention remove the idempotency keys and workflow runs whose retention ended by `until`. See `hasOutbox`. */
  releaseKeys(until: number): void {
    this.#retention.releaseKeys(until);
  }

  deploymentId(): string {
    return this.#ids.forDeployment();
  }

  discover(
    url: string,
    headers: Readonly<Record<string, string>>,
    options: DiscoveryOptions = {},
  ): Promise<EndpointManifest> {
    if (this.isPassive) return Promise.reject(new HoldfastError("passive"));
    const input = this.#options.outside?.discover;
    if (input !== undefined) return input(url, headers, options);
    const restateVersionMax = this.#options.settings?.restateVersionMax;
    const resolved = restateVersionMax === undefined ? options : { restateVersionMax, ...options };
    const sign = (path: string): Readonly<Record<string, string>> => this.#signDiscovery(url, path, headers);
    const found = discoverManifest(url, headers, this.#addresses, { sign, ...resolved });
    return found.then((manifest) => this.#requireUsable(url, manifest));
  }

  /**
   * Runs the checks that depend on this engine, unlike those of `checkManifest`. For example, schedules that are already
   * registered are accepted.
   */
  #requireUsable(url: string, manifest: EndpointManifest): EndpointManifest {
    if (this.#options.testClock !== undefined && manifest.readsTestTime !== true)
      throw incompatibleError(
        url,
        "its SDK does not read the clock of a test server. Use a current Holdfast SDK, or test with holdfast serve",
      );
    const rejection = scheduleLintError(this.tables, manifest.services);
    if (rejection !== undefined) throw incompatibleError(url, rejection);
    // An older edition would treat these fields as a change of the definitions.
    const { tables } = this;
    const { takesNewSeeds: _takesNewSeeds, ...withoutSeeds } = manifest;
    // An embedded engine registers before it sets its edition. In new data, there is no registration to compare with.
    const edition = this.#options.settings?.edition ?? STATE_MACHINE_VERSION;
    const isFirst = tables.meta.epoch === 0 && isBehaviorOn({ edition }, "newSeeds");
    const usable = isFirst || tables.hasBehavior("newSeeds") ? manifest : withoutSeeds;
    const { state: _state, schemaHashes: _schemaHashes, ...withoutState } = usable;
    return tables.hasBehavior("registrationIgnoresState") ? usable : withoutState;
  }

  async postToDeployment(id: string, path: string, body: Uint8Array): Promise<BufferedEndpointResponse> {
    if (this.isPassive) throw new HoldfastError("passive");
    const url = this.tables.deployments.get(id)?.url ?? id;
    return requestOverTransport(this.#transportFor(id), { url, path, body });
  }

  openReplayChecker(code: DeployedCode): ReplayChecker {
    if (this.isPassive) throw new HoldfastError("passive");
    return new ReplayChecker(this.#createTransport(code), this.#options.clock);
  }

  /** @deprecated Use `postToDeployment`. */
  askDeployment(id: string, path: string, body: Uint8Array): Promise<BufferedEndpointResponse> {
    return this.postToDeployment(id, path, body);
  }

  /** @deprecated Use `openReplayChecker`. */
  trialsOn(code: DeployedCode): ReplayChecker {
    return this.openReplayChecker(code);
  }

  #signDiscovery(
    url: string,
    path: string,
    headers: Readonly<Record<string, string>>,
  ): Readonly<Record<string, string>> {
    const base = URL.parse(url);
    if (base === null || this.#signer === undefined) return {};
    const request = { method: "GET", authority: hostHeaderFor(base, headers), path };
    // Sign in both formats, because only the response reveals which SDK the endpoint uses.
    return { ...this.#signer.sign(request), ...this.#restateSigner?.headersFor("/discover", "") };
  }

  /** The public key with which endpoints verify this engine's requests. Undefined if requests are not signed. */
  get identityKey(): string | undefined {
    return this.#signer?.publicKey;
  }

  /** The same key in the format that Restate's SDKs expect. */
  get restateIdentityKey(): string | undefined {
    return this.#restateSigner?.publicKey;
  }

  checkpoint(): Promise<void> {
    return this.#processor.checkpoint();
  }

  nextTimerDue(): number {
    return this.#processor.nextTimerDue();
  }

  queryWaits(ids?: readonly string[]): Promise<ReadonlyMap<string, AwaitedIds>> {
    return this.#invoker.awaited(ids);
  }

  /** Returns the attempts that have been idle for `idleMsMin` because their handler waits outside `ctx`, oldest first. */
  findOutsideWaits(idleMsMin: number): Promise<OutsideWait[]> {
    return this.#invoker.findOutsideWaits(idleMsMin);
  }

  /** @deprecated Use `queryWaits`. */
  askWhatFor(ids?: readonly string[]): Promise<ReadonlyMap<string, AwaitedIds>> {
    return this.queryWaits(ids);
  }

  askToSuspend(id: string): void {
    this.#invoker.askToSuspend(id);
  }

  suspendHeldAttempts(ids?: readonly string[]): Promise<void> {
    return this.#invoker.suspendHeldAttempts(ids);
  }

  /** Asks every running attempt to suspend at its next wait. An attempt is asked only once. */
  askAllToSuspend(): void {
    this.#invoker.askAllToSuspend();
  }

  /** Returns the IDs of the invocations that have a running attempt. */
  runningIds(): string[] {
    return this.#invoker.runningIds();
  }

  get hasOwnCode(): boolean {
    return this.#endpoints.size > 0;
  }

  get recovery(): RecoveryStats {
    return this.#processor.recovery;
  }

  /** The position of the newest checkpoint, and the error if a later checkpoint failed and is being retried. */
  get checkpoints(): { readonly position: number; readonly failure: string | undefined } {
    return { position: this.#processor.checkpointPosition, failure: this.#processor.checkpointFailure };
  }

  /** The number of bytes that this process has made durable. */
  get loggedBytes(): number {
    return this.#processor.loggedBytes;
  }

  /** A counter that increases whenever a batch becomes durable. */
  get progress(): number {
    return this.#processor.durablePosition;
  }

  /** True if nothing is waiting to become durable, and no handler is executing a step. */
  get isQuiet(): boolean {
    return !this.#processor.isBusy && !this.#invoker.isExecutingSteps() && !this.#inFlightCounter.isBusy;
  }

  /** True while new calls are rejected because the shared log is not accepting writes. */
  get isLogStalled(): boolean {
    return this.#processor.rejectionOf()?.code === "not-ready";
  }

  health(): EngineHealth {
    return engineHealth(this.#processor, this.#invoker, this.#transports);
  }

  /**
   * Probes the unreachable deployments that have in-flight invocations. The next attempt may be days away, so without a
   * probe the engine would not notice until then that a deployment has recovered.
   */
  probeDeployments(): void {
    for (const [id, { transport }] of this.#transports)
      if (!transport.isReachable && (this.tables.deployments.get(id)?.live ?? 0) > 0) transport.rescan?.();
  }

  /** @deprecated Use `probeDeployments`. */
  lookForHandlers(): void {
    this.probeDeployments();
  }

  get clock(): Clock {
    return this.#processor.clock;
  }

  get meters(): HandlerMeters {
    return this.#processor.meters;
  }

  async measure(): Promise<MetricSample[]> {
    const { tables, store } = this;
    const { meters, clock } = this.#processor;
    const { deploymentsUnreachable } = this.health();
    const { filePath } = store;
    const held = this.#invoker.heldRows();
    let connections = 0;
    for (const { transport } of this.#transports.values()) connections += transport.connectionCount ?? 0;
    return [
      ...meters.measure(held),
      ...(await waitingCallMetrics({ tables, store, meters, held }, clock, this.#invoker.waitingCount)),
      toSample("holdfast_running_attempts", this.#invoker.runningCount),
      ...scheduleMetrics(tables),
      ...limitRuleMetrics(tables),
      ...deploymentMetrics(tables, new Set(deploymentsUnreachable)),
      toSample("holdfast_handler_connections", connections),
      ...this.#processor.measure(),
      ...dataUsageMetrics(this.diskBudget.usage, this.#limits.diskBudgetBytes),
      ...(filePath === undefined ? [] : await diskUsageMetrics(dirname(filePath))),
    ];
  }

  async #registerInProcess(name: string, endpoint: HandlerEndpoint): Promise<void> {
    const url = IN_PROCESS_SCHEME + name;
    const manifest = this.#requireUsable(url, checkManifest(url, endpoint.manifest));
    await this.#options.beforeRegistration?.(this, url, manifest);
    const outcome = await this.#processor.proposeOwn({
      kind: "register-deployment",
      id: this.#ids.forDeployment(),
      url,
      manifest,
      metadata: {},
      headers: {},
      // Force the registration, because the program's code has already changed. Calls to a removed handler fail with an
      // error that explains why.
      force: true,
      breaking: true,
      dryRun: false,
    });
    if (!outcome.ok) throw rejectedRecordError(outcome);
  }

  #transportFor(deployment: string): DeploymentLink | TransportDown {
    if (this.isPassive)
      return { isGone: false, reason: `The server contacts no deployment, because ${PASSIVE_REASON}` };
    const known = this.#transports.get(deployment);
    if (known !== undefined) return known.transport;
    const row = this.tables.deployments.get(deployment);
    if (row === undefined)
      return {
        isGone: true,
        reason: `Deployment ${deployment} was removed. Resume the invocation on another deployment`,
      };
    const transport = this.#createTransport(row);
    if (transport === undefined) {
      const reason = `Deployment ${deployment} belongs to an application that embeds the engine, and that application is not running. Start it again, or resume the invocation on another deployment`;
      return { isGone: false, reason };
    }
    this.#transports.set(deployment, { address: addressOf(row), transport });
    return transport;
  }

  #createTransport(row: DeployedCode): DeploymentLink | undefined {
    const { id, url, headers } = row;
    const { messageBytesMax } = this.#limits;
    if (url.startsWith(IN_PROCESS_SCHEME)) {
      const endpoint = this.#endpoints.get(url.slice(IN_PROCESS_SCHEME.length));
      return endpoint === undefined ? undefined : new InProcessTransport(endpoint, messageBytesMax);
    }
    const { clock, outside, sharedLogId, log } = this.#options;
    const whenLeading: RunIfLeader | undefined =
      log.isShared === true ? (act) => this.#processor.whenLeading(act) : undefined;
    if (outside?.connect !== undefined) return outside.connect(row, whenLeading);
    const common = { clock, url, headers, addresses: this.#addresses, messageBytesMax, whenLeading };
    const endpoint = row.manifest.restate;
    if (endpoint !== undefined)
      return new RestateTransport({ ...common, endpoint, signer: this.#restateSigner });
    const identity = this.#identityFor(id);
    if (row.manifest.wires[0] === "request-response") {
      const { http = "1.1" } = row.manifest;
      return new FetchTransport({ ...common, http, identity });
    }
    const dial = dialOverHttp(this.#addresses, identity);
    const term = sharedLogId === undefined ? {} : { [LEADER_TERM_HEADER]: `${sharedLogId} ${log.epoch}` };
    const expected = this.processProbe.expected(id);
    return new NativeTransport({ ...common, headers: { ...headers, ...term }, dial, expected });
  }

  #identityFor(deployment: string): DeploymentSigner | undefined {
    return this.#signer && { signer: this.#signer, deployment };
  }

  #createProcessProbe(): ProcessProbe {
    return new ProcessProbe({
      clock: this.#options.clock,
      transports: this.#transports,
      dialerFor: (id) => {
        const row = this.isPassive ? undefined : this.tables.deployments.get(id);
        return row && ((listener) => dialOverHttp(this.#addresses, this.#identityFor(id))(row, listener));
      },
    });
  }

  #dropStaleTransports(): void {
    for (const [id, { address, transport }] of this.#transports) {
      const row = this.tables.deployments.get(id);
      if (row !== undefined && addressOf(row) === address) continue;
      transport.close();
      this.#transports.delete(id);
    }
  }

  /**
   * Lets running steps finish, waits until accepted records are durable, and then stops. No acknowledged data is lost if
   * the process crashes without calling this.
   */
  async close(): Promise<void> {
    for (const part of [this.#activation, this.#retention, this.#inFlightCounter, this.bodies]) part.close();
    const { onWarning } = this.#options;
    const drainMs = this.#options.drainMs ?? 0;
    // Only a drain leaves the running steps to the next leader, so a planned handover needs one even without a timeout.
    const mayDrain = drainMs > 0 || this.#invoker.shutdown.phase === "quiescing";
    if (mayDrain && (this.#invoker.runningCount > 0 || this.#invoker.isRecording)) await this.drain(drainMs);
    if (this.links !== undefined) warnOfUnrecordedSteps(this.#invoker.idsWithUnrecordedSteps(), onWarning);
    this.links?.close();
    const handedOver = this.#handOverAttempts();
    this.#endAttempts();
    await Promise.all([handedOver, this.#processor.close()]);
  }

  /** Leaves the attempts that have outlasted a drain to the next leader. Resolves when that leader may connect to their processes. */
  async #handOverAttempts(): Promise<void> {
    if (this.#invoker.shutdown.phase !== "draining" || this.#invoker.runningCount === 0) return;
    this.#invoker.close();
    if (this.#options.log.isShared === true) this.beat();
    const links = Array.from(this.#transports.values(), ({ transport }) => transport);
    await Promise.all(links.flatMap((link) => link.closeAndWait?.(HAND_OVER_READ_MS) ?? []));
  }

  /** See `waitForSlowSteps`. The caller must then call `close`, which gives each step the rest of its drain timeout. */
  serveDuringSlowSteps(): Promise<void> {
    return this.#invoker.shutdown.serveDuringSlowSteps(this.#options.drainMs ?? 0);
  }

  /** See `InvokerShutdown.drain`. */
  drain(ms: number): Promise<void> {
    const isShared = this.#options.log.isShared === true;
    const handOverMs = isShared ? Math.min(ms, SHARED_HAND_OVER_MS) : ms;
    const { clock } = this.#processor;
    let beatAt = clock.elapsed();
    return this.#invoker.shutdown.drain({ ms, handOverMs }, () => {
      // Keep the heartbeat going, or another server would take over before the results are recorded.
      if (isShared && clock.elapsed() >= beatAt) {
        beatAt = clock.elapsed() + DRAIN_BEAT_MS;
        this.beat();
      }
      return this.#processor.failure === undefined && !this.#processor.stallsAttempts;
    });
  }

  /** Stops immediately, as if the process had crashed. Recovery tests use this to simulate a crash. */
  abandon(): void {
    for (const part of [this.#activation, this.links, this.#retention, this.#inFlightCounter, this.bodies])
      part?.close();
    this.#endAttempts();
    this.#processor.abandon();
  }

  /** Aborts the running attempts, and starts no others. Their completed steps are still recorded. Call `close` or `dismiss` later. */
  stopHandlers(): void {
    this.#invoker.flush();
    this.#invoker.close(true);
  }

  #endAttempts(): void {
    this.verifications.close();
    this.#gate?.close();
    this.#invoker.close();
    for (const { transport } of this.#transports.values()) transport.close();
  }
}

/** Identifies the address for which a transport was created. If it changes, the deployment needs a new transport. */
function addressOf({ url, headers, manifest }: DeploymentRow): string {
  return JSON.stringify([url, headers, manifest.restate, manifest.wires[0], manifest.http]);
}

export function rejectedRecordError(outcome: Extract<ApplyOutcome, { ok: false }>): HoldfastError {
  const code = isErrorCode(outcome.code) ? outcome.code : "request-invalid";
  return new HoldfastError(code, {}, { message: outcome.message });
}

function createTracer(
  { clock, spans }: EngineOptions,
  processor: PartitionProcessor,
): InvocationTracer | undefined {
  if (spans === undefined) return undefined;
  const tracer = new InvocationTracer(processor.tables, { engine: processor.clock, wall: clock }, spans);
  processor.onEveryCompletion = (id, result) => tracer.completed(id, result);
  return tracer;
}

function engineHealth(
  processor: PartitionProcessor,
  invoker: Invoker,
  transports: ReadonlyMap<string, { readonly transport: DeploymentLink }>,
): EngineHealth {
  const { failure, isFull, slowAppend, logProblem, checkpointFailure } = processor;
  const rejection = processor.rejectionOf();
  const slow =
    logProblem === undefined
      ? "The disk or the shared log is slow"
      : `The shared log is not accepting writes (${logProblem})`;
  const unreachable: string[] = [];
  const deploymentRefusals = new Map<string, string>();
  for (const [id, { transport }] of transports) {
    if (transport.isReachable) continue;
    unreachable.push(id);
    if (transport.refusal !== undefined) deploymentRefusals.set(id, transport.refusal);
  }
  const problem = isFull
    ? "The disk or the shared log is full, or the process has too many open files: new work is rejected"
    : slowAppend !== undefined
      ? `${slow}: ${slowAppend}`
      : checkpointFailure !== undefined
        ? `The checkpoint could not be written and will be retried: ${checkpointFailure}`
        : undefined;
  const status = failure !== undefined ? "failed" : problem !== undefined ? "degraded" : "ok";
  const reason = failure?.message ?? problem;
  const why = rejection?.code === "passive" ? PASSIVE_REASON : rejection?.details["reason"];
  return {
    status,
    ...(reason === undefined ? {} : { reason }),
    ...(rejection === undefined ? {} : { refusal: typeof why === "string" ? why : rejection.message }),
    durablePosition: processor.durablePosition,
    appliedPosition: processor.appliedPosition,
    checkpointPosition: processor.checkpointPosition,
    runningAttempts: invoker.runningCount,
    waitingAttempts: invoker.waitingCount,
    stopped: processor.meters.count("paused") + processor.meters.count("backing-off"),
    waitingCallers: processor.waitingCallers,
    deploymentsUnreachable: unreachable,
    deploymentRefusals,
    clockAheadMs: processor.clock.testClock === undefined ? processor.clock.aheadOfWall : 0,
  };
}

/** Returns the function that removes unneeded rows after each retention sweep. */
function createRowSweeps(engine: Engine): () => Promise<void> {
  const sweeps = [new ExpiredEventMarkerSweep(engine), new EmptyObjectSweep(engine)];
  return async () => {
    for (const sweep of sweeps) await sweep.run();
  };
}
