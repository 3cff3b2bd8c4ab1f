import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { TerminalError } from "@holdfast/sdk/v1";

import type { PullSpecProvider } from "../../model/interfaces/images.ts";
import type { Leadership } from "../../model/interfaces/leadership.ts";
import type { LogArchive } from "../../model/interfaces/log-archive.ts";
import type {
  HostPort,
  PreflightPrograms,
  PreflightResult,
  DesiredInstances,
  AppInstance,
  InstanceSpec,
  Region,
  ResourceRequests,
  RunningOneOffCommand,
  DeploymentFilesSpec,
  ScheduledRun,
  ScheduledRunResult,
  WorkerReadiness,
} from "../../model/interfaces/region.ts";
import { imageRequiredError } from "../../model/run-plan.ts";
import { workerLabel, workerLogName } from "../../model/workers.ts";
import { readLogTail } from "../local/log-reader.ts";
import { STOP_GRACE_MS } from "../local/open-regions.ts";
import { isInactive } from "./activation.ts";
import { PodCapacityPlanner } from "./capacity.ts";
import { K8sApiClient } from "./cluster-api.ts";
import type { K8sClusterSettings } from "./cluster-settings.ts";
import { awaitCommandJob, commandWaitReason, type CommandJobContext } from "./commands/await-job.ts";
import { CommandJobOutcomes } from "./commands/job-outcomes.ts";
import { K8sScheduledJobs } from "./commands/scheduled-jobs.ts";
import { K8sConfigLoader } from "./connection-config.ts";
import { defaultK8sRequests } from "./default-resources.ts";
import {
  k8sOwnerLabelValue,
  type K8sRegionConfig,
  specHash,
  toK8sWorkload,
  usesVolumeClaim,
  type K8sWorkload,
} from "./desired-objects.ts";
import { k8sDryRun } from "./dry-run.ts";
import { ReplicatedEdge } from "./edge/replicated-edge.ts";
import { hasPodEnded, K8sNamespaceCache } from "./namespace-cache.ts";
import { listPodEvents, probeFailures } from "./pod-events.ts";
import {
  podInstanceStatus,
  podAddress,
  type PodInstance,
  PodHealthTracker,
  podToAppInstance,
} from "./pod-instances.ts";
import { k8sJobFailure } from "./pod-interruptions.ts";
import { PodLogCollector } from "./pod-logs.ts";
import { failingProbe } from "./probes.ts";
import { K8sReconciler } from "./reconciler.ts";
import type { RegionStateStore } from "./region-state.ts";
import { k8sAnnotation, labelValue, K8S_LABELS, type K8sObject } from "./resource-kinds.ts";
import { k8sRolloutSettings } from "./rollout-settings.ts";
import { startPodCommand } from "./run-in-pod.ts";
import { releaseCommandWaitText } from "./start-blockers.ts";
import { PodWaitTimer, podsWaitReason, type PodWaitReason } from "./wait-reasons.ts";
import { WorkerReadinessTracker } from "./worker-readiness.ts";

/** A region's own settings, plus the settings and services that it gets from Slipway. */
export interface KubernetesRegionOptions extends Omit<K8sClusterSettings, "name"> {
  /** See `Site`. */
  readonly identity: string;
  readonly images: PullSpecProvider;
  readonly state: RegionStateStore;
  /** Undefined without replicas. */
  readonly leadership?: Leadership | undefined;
  readonly logArchive?: LogArchive | undefined;
  readonly logPath: (name: string, deployment: string) => string;
  /** Slipway's own environment variables, for a kubeconfig's `exec` plugin. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly healthTimeoutMs: number;
  readonly onWarning: (message: string) => void;
  /** The other Kubernetes regions. A worker waits until the previous version's workers have exited in all of them. */
  readonly peers?: () => readonly KubernetesRegion[];
}

const ROLLOUT_S = 600;
/** The interval between periodic checks, in milliseconds. Changes are handled immediately. */
const TICK_MS = 250;
/** The interval between reconciler passes while nothing changes, in milliseconds. */
const IDLE_MS = 1_000;
/** How long a deployment waits for the cluster if it can proceed without this region, in milliseconds. */
const DISPENSABLE_MS = 10_000;
/** The maximum number of pods per program that `list` reports before they exist. `minReplicas` itself has no limit. */
const MISSING_PODS_MAX = 100;

/** A region backed by a cluster namespace. Each program is a Kubernetes Deployment, and each instance is a pod. */
export class KubernetesRegion implements Region {
  readonly name: string;
  readonly takes = "images";
  readonly edge: ReplicatedEdge | undefined;
  readonly #options: KubernetesRegionOptions;
  readonly #site: K8sRegionConfig;
  readonly #firstApply = Promise.withResolvers<void>();
  readonly #closing = new AbortController();
  readonly #namespace: K8sNamespaceCache;
  readonly #reconciler: K8sReconciler;
  readonly #instances: PodHealthTracker;
  readonly #logs: PodLogCollector;
  readonly #capacity: PodCapacityPlanner;
  readonly #outcomes: CommandJobOutcomes;
  readonly #jobs: CommandJobContext;
  readonly #scheduled: K8sScheduledJobs;
  readonly #workers = new WorkerReadinessTracker({
    waitOf: (program) => this.#waitReason(program),
    isEarly: (program) => this.#isEarly(program),
    minReadyMsOf: (program) => k8sRolloutSettings(this.#site, program).minReadyMs,
    waitTimer: () => this.#newWaitTimer(),
  });
  /** One entry for each call of `whenHealthy` in flight. */
  readonly #awaited = new Set<{ readonly deployment: string }>();
  readonly #listeners = new Set<() => void>();
  /** Called after each change and each tick. */
  readonly #waiters = new Set<() => void>();
  /** The running release commands and `slipway run` commands. Each `slipway run` command maps to its exit promise. */
  readonly #commands = new Map<K8sWorkload, Promise<unknown> | undefined>();
  /** The reason each deployment's dry run is waiting. */
  readonly #checkNotes = new Map<string, string>();
  #desired: DesiredInstances | undefined = undefined;
  /** The web processes and workers of `#desired`. */
  #programs: readonly K8sWorkload[] = [];
  /** The start time of the last reconciler pass. Reset to 0 when something changes. */
  #passedAt = 0;
  #isPassing = false;
  #displayed = "";
  #warned: ReadonlySet<string> = new Set();

  constructor(name: string, options: KubernetesRegionOptions) {
    const { identity, images, environment, onWarning } = options;
    this.name = name;
    this.#options = options;
    const site = (this.#site = { region: name, identity, graceMs: STOP_GRACE_MS });
    const { pods, instances, logs, placed, begun, jobUids, releases, stops, capacity } = options.state.read();
    const api = new K8sApiClient(
      new K8sConfigLoader(options, environment, onWarning),
      this.#closing.signal,
      options.leadership,
    );
    const onChange = (): void => this.#changed();
    const selector = `${K8S_LABELS.owner}=${k8sOwnerLabelValue(site)}`;
    const namespace = new K8sNamespaceCache({
      api,
      name: options.namespace,
      selector,
      pods,
      onChange,
      onWarning: (message) => onWarning(`${name}: ${message}.`),
    });
    this.#namespace = namespace;
    const isExclusive = options.edge === "replicated";
    const programs = (): readonly K8sWorkload[] => this.#programs;
    this.edge = options.edge && new ReplicatedEdge({ namespace, site, isExclusive, programs, onChange });
    this.#capacity = new PodCapacityPlanner(
      namespace,
      (program) => k8sRolloutSettings(site, program),
      capacity,
    );
    this.#outcomes = new CommandJobOutcomes(namespace, releases);
    this.#reconciler = new K8sReconciler({
      namespace,
      site,
      images,
      placed,
      begun,
      jobUids,
      sizeOf: (program) => this.#capacity.sizeOf(program),
      isInUse: (deployment) => this.edge?.isInUse(deployment) === true,
      isClaimed: (job) => this.#scheduled.isClaimed(job),
      onWarning,
      saveState: () => this.#saveState(),
    });
    this.#instances = new PodHealthTracker(namespace, instances, () => this.#refresh());
    this.#logs = new PodLogCollector(namespace, logs, options.logArchive);
    this.#jobs = {
      namespace,
      reconciler: this.#reconciler,
      outcomes: this.#outcomes,
      logs: this.#logs,
      closing: this.#closing.signal,
      newWaitTimer: () => this.#newWaitTimer(),
      until: (query, signal) => this.#until(query, signal),
    };
    this.#scheduled = new K8sScheduledJobs({
      ...this.#jobs,
      site,
      stops,
      logPath: options.logPath,
      logArchive: options.logArchive,
      programs: () => [...this.#programs, ...this.#commands.keys()].map(({ spec }) => spec),
      onChange,
    });
  }

  apply(desired: DesiredInstances): void {
    const { signal } = this.#closing;
    if (desired.generation <= (this.#desired?.generation ?? -1) || signal.aborted) return;
    if (this.#desired === undefined) {
      // A pod that began to stop under the previous leader is no longer an instance, but it may have more output.
      for (const pod of this.#namespace.all("Pod"))
        if (this.#options.logArchive !== undefined && labelValue(pod, "role") === "web")
          this.#logs.copy(pod, this.#options.logPath(this.name, labelValue(pod, "deployment")));
      // None of the promises rejects.
      void Promise.all([this.#namespace.run(signal), this.#tick(signal), this.edge?.run(signal)]);
    }
    this.#desired = desired;
    this.#firstApply.resolve();
    this.#programs = desired.instances.map((spec) =>
      toK8sWorkload(this.#site, spec, spec.worker === undefined ? "web" : "worker"),
    );
    for (const program of this.#commands.keys())
      if (program.role === "run" && this.#webProgram(program.spec.deployment) === undefined)
        this.#commands.delete(program);
    this.#scheduled.apply(desired);
    this.#changed();
  }

  async whenHealthy(
    deployment: string,
    signal: AbortSignal,
    isDispensable?: () => boolean,
  ): Promise<HostPort> {
    const waitTimer = this.#newWaitTimer();
    const failed = `${deployment} did not become healthy in ${this.name}`;
    const call = { deployment };
    this.#awaited.add(call);
    this.#changed();
    const result = await this.#until((): HostPort | PodWaitReason | undefined => {
      const program = this.#webProgram(deployment);
      if (this.#desired === undefined) return undefined;
      if (program === undefined)
        throw this.#failure(deployment, `${failed}: it is no longer scheduled to run`);
      const wait = this.#waitReason(program);
      const serving = this.#currentInstances(program).find(({ isServing }) => isServing);
      if (wait === undefined) return serving && podAddress(serving);
      const reason = waitTimer.check(wait, Date.now());
      const isLeftOut =
        wait.stage === "cluster" && waitTimer.outageMs > DISPENSABLE_MS && isDispensable?.() === true;
      return reason === undefined && !isLeftOut ? undefined : { ...wait, reason: reason ?? wait.reason };
    }, signal).finally(() => this.#awaited.delete(call));
    if (!("stage" in result)) return result;
    if (result.culprit !== undefined) await this.#logs.copyTail(result.culprit);
    const events = probeFailures(
      await listPodEvents(this.#namespace, result.pod, AbortSignal.any([signal, this.#closing.signal])),
      result.lastLines !== undefined,
    );
    const reported = events.length === 0 ? "" : `. The kubelet reported: ${events.join("; ")}`;
    throw this.#failure(deployment, `${failed}: ${result.reason}${reported}`, result);
  }

  async defaultRequests(): Promise<ResourceRequests> {
    return this.#options.requests ?? defaultK8sRequests(this.#namespace);
  }

  lacksCapacity(deployment: string): boolean {
    const program = this.#webProgram(deployment);
    if (program === undefined) return false;
    return this.#capacity.isShort(
      program,
      this.#currentInstances(program).filter(({ isServing }) => isServing).length,
    );
  }

  readinessOf(deployment: string, worker: string): WorkerReadiness {
    return this.#workers.of(deployment, worker);
  }

  /** See `Region.whenStopped`. If the cluster is unreachable, waits for it only if the deployment might have objects in it. */
  async whenStopped(deployment: string): Promise<void> {
    await this.#until(() => (this.#desired === undefined || this.#isLeaving(deployment) ? undefined : true));
    await this.#scheduled.whenStoppedRunsEnd(deployment);
  }

  list(): readonly AppInstance[] {
    return this.#programs.flatMap((program) => {
      const views = this.#instances.of(program).map(podToAppInstance);
      const { deployment, worker } = program.spec;
      const missing = {
        deployment,
        ...(worker !== undefined && { worker }),
        status: "starting",
        restarts: 0,
      } as const;
      const taken = new Set(views.map(({ index }) => index));
      const length = Math.min(this.#capacity.replicaCount(program), views.length + MISSING_PODS_MAX);
      for (let index = 0; views.length < length; index++)
        if (!taken.has(index))
          views.push({ ...missing, index, address: undefined, startedAt: undefined, lastExit: undefined });
      return views;
    });
  }

  notes(): ReadonlyMap<string, readonly string[]> {
    const notes = new Map<string, readonly string[]>();
    const add = (deployment: string, note: string): void =>
      void notes.set(deployment, [...new Set([...(notes.get(deployment) ?? []), `${this.name}: ${note}.`])]);
    const outage = this.#namespace.failure ?? this.#reconciler.failure;
    for (const program of [...this.#programs, ...this.#commands.keys()]) {
      const { deployment, worker } = program.spec;
      const wait = this.#waitReason(program);
      const whose = worker === undefined ? "" : `the worker "${worker}" is `;
      if (this.#awaitsFiles(program))
        add(deployment, "waiting for the previous version's scheduled command to exit");
      else if (this.#isEarly(program))
        add(
          deployment,
          `${whose || "the release command is "}waiting for the previous version's ${whose ? "workers" : "release command"} to exit`,
        );
      else if (wait?.stage === "cluster") add(deployment, `${whose}waiting for the cluster: ${wait.reason}`);
      else if (wait !== undefined && wait.stage !== "health")
        add(deployment, `${whose}waiting: ${wait.reason}`);
      else if (outage !== undefined) add(deployment, `existing pods keep running, but ${outage}`);
      if (program.role === "release" || program.role === "run") continue;
      const replicas = this.#capacity.replicaCount(program);
      const ofPods = podNotes(this.#site, program, this.#instances.of(program), replicas);
      const ofEdge = this.edge?.listNotes(program).filter((note) => note !== wait?.reason) ?? [];
      for (const note of [...ofPods, ...ofEdge]) add(deployment, note);
    }
    for (const deployment of this.#reconciler.placed)
      if (outage !== undefined && !notes.has(deployment))
        add(deployment, `its removal is waiting for the cluster: ${outage}`);
    for (const [deployment, note] of this.#checkNotes) add(deployment, note);
    for (const [change, deployment] of this.#reconciler.changes) add(deployment, change);
    return notes;
  }

  onChange(listener: () => void): () => void {
    const own = (): void => listener(); // Wrapped so the same listener can be added twice.
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
  }

  /** Runs the release command as a Job. Its name is deterministic, so a retry finds the existing Job. */
  async runOnce(spec: InstanceSpec, command: string, signal: AbortSignal): Promise<void> {
    const { deployment } = spec;
    const program = toK8sWorkload(this.#site, { ...spec, start: command }, "release", command);
    const failed = `The release command "${command}" of ${deployment} failed`;
    this.#commands.set(program, undefined);
    this.#changed();
    try {
      const end = await awaitCommandJob(this.#jobs, program, signal);
      if ("stage" in end) {
        const hasJobFailed = k8sJobFailure(this.#namespace.get("Job", program.name)) !== undefined;
        const code = hasJobFailed ? "release_failed" : end.code;
        throw this.#failure(deployment, `${failed}: ${releaseCommandWaitText(end)}`, { code });
      }
      await this.#options.logArchive?.flush(this.#options.logPath(this.name, deployment));
      const { exitCode, reason, lastLines } = end;
      if (exitCode !== 0)
        throw this.#failure(deployment, `${failed}: ${reason}`, { code: "release_failed", lastLines });
    } finally {
      this.#commands.delete(program);
      this.#changed();
    }
  }

  runScheduled(spec: InstanceSpec, run: ScheduledRun, signal: AbortSignal): Promise<ScheduledRunResult> {
    return this.#scheduled.runs.run(spec, run, signal);
  }

  startCommand(deployment: string, commandLine: string): Promise<RunningOneOffCommand | undefined> {
    const web = this.#webProgram(deployment);
    if (web === undefined) return Promise.resolve(undefined);
    const program = toK8sWorkload(this.#site, { ...web.spec, start: commandLine }, "run", randomUUID());
    const { name } = program;
    const namespace = this.#namespace;
    const waitTimer = this.#newWaitTimer();
    const until = async (isSo: (pod: K8sObject) => boolean): Promise<K8sObject | undefined> =>
      (await this.#until(() => {
        const pod = namespace.get("Pod", name);
        if (pod !== undefined && isSo(pod)) return pod;
        if (pod === undefined && (!this.#commands.has(program) || this.#reconciler.hasLost(program)))
          return null;
        const wait = this.#waitReason(program);
        const reason = waitTimer.check(wait, Date.now());
        // A user is waiting for this command, so fail if the cluster stays unreachable.
        if (reason !== undefined || (pod === undefined && waitTimer.outageMs > DISPENSABLE_MS))
          throw new Error(reason ?? wait?.reason);
        return undefined;
      })) ?? undefined;
    const dismiss = (): void => void (this.#commands.delete(program) && this.#changed());
    this.#commands.set(program, undefined);
    const command = startPodCommand({
      namespace,
      name,
      until,
      dismiss,
      isNeeded: () => this.#commands.has(program),
    });
    this.#commands.set(program, command.exited);
    this.#changed();
    return Promise.resolve(command);
  }

  commandsOf(deployment: string): readonly Promise<unknown>[] {
    return [...this.#commands].flatMap(([{ spec }, end]) =>
      spec.deployment === deployment && end !== undefined ? [end] : [],
    );
  }

  /** Pulls nothing in advance. Each node pulls the image when a pod is scheduled on it. */
  prepare({ image }: DeploymentFilesSpec): Promise<void> {
    return image === undefined ? Promise.reject(imageRequiredError(this.name)) : Promise.resolve();
  }

  async check(request: PreflightPrograms, signal: AbortSignal): Promise<PreflightResult> {
    const { deployment } = request.web;
    const { images, onWarning, rolloutTimeout = ROLLOUT_S } = this.#options;
    try {
      return await k8sDryRun(request, {
        namespace: this.#namespace,
        site: this.#site,
        images,
        rolloutMs: 1_000 * rolloutTimeout,
        dispensableMs: DISPENSABLE_MS,
        hasRival: () => this.#hasRival(request.web),
        signal: AbortSignal.any([signal, this.#closing.signal]),
        onWait: (note) => {
          this.#checkNotes.set(deployment, note);
          this.#refresh();
        },
        onWarning,
      });
    } finally {
      if (this.#checkNotes.delete(deployment)) this.#refresh();
    }
  }

  /** Returns true if the version uses a volume claim, which usually requires exclusive access from one node. */
  async keepsFiles(deployment: string): Promise<boolean> {
    // After a restart, a workflow can call this before the region has received its programs.
    await this.#firstApply.promise;
    return usesVolumeClaim(this.#webProgram(deployment)?.spec);
  }

  filesInFolder(): Promise<readonly string[]> {
    return Promise.resolve([]);
  }

  /** Closes the region and leaves its pods running. The next Slipway process deletes any remaining `slipway run` pods. */
  close(): Promise<void> {
    if (this.#closing.signal.aborted) return Promise.resolve();
    this.#saveInBackground();
    this.#closing.abort();
    this.#logs.close();
    for (const notify of this.#waiters) notify();
    return this.#options.state.flush();
  }

  #webProgram(deployment: string): K8sWorkload | undefined {
    return this.#programs.find(({ role, spec }) => role === "web" && spec.deployment === deployment);
  }

  #currentInstances(program: K8sWorkload) {
    const version = specHash(this.#site, program.spec);
    return this.#instances.of(program).filter(({ pod }) => k8sAnnotation(pod, "version") === version);
  }

  #isAwaited(deployment: string): boolean {
    return [...this.#awaited].some((each) => each.deployment === deployment);
  }

  /** Returns true if another version of the environment is starting or running its release command. */
  #hasRival({ files, deployment }: InstanceSpec): boolean {
    const isInFlight = (program: K8sWorkload): boolean =>
      program.role === "release" ||
      (this.#isAwaited(program.spec.deployment) && !this.#capacity.isLive(program));
    return [...this.#programs, ...this.#commands.keys()].some(
      (program) =>
        program.spec.files === files && program.spec.deployment !== deployment && isInFlight(program),
    );
  }

  #waitReason(program: K8sWorkload): PodWaitReason | undefined {
    const { name, role, spec } = program;
    const rejection = this.#reconciler.rejections.get(name);
    if (role === "release" || role === "run") return commandWaitReason(this.#jobs, name);
    // Apply `minReadySeconds` only before a traffic switch. On a restart of the live version, it would only delay requests.
    const isBeforeSwitch =
      role === "web" && this.#isAwaited(spec.deployment) && !this.#capacity.isLive(program);
    const blocker = rejection ?? (role === "web" ? this.edge?.blocker : undefined);
    const instances = this.#currentInstances(program);
    const wait = podsWaitReason(this.#namespace, program, instances, blocker, {
      pods: this.#capacity.requiredPods(program),
      minReadyMs: isBeforeSwitch ? k8sRolloutSettings(this.#site, program).minReadyMs : 0,
    });
    if (wait?.stage !== "health" && wait?.stage !== "startup") return wait;
    // The time until the cluster replaces a lost node's pod must not count against the application's health timeout.
    const node = instances.find(({ pod }) => pod.metadata.uid === wait.pod)?.pod.spec?.["nodeName"];
    return this.edge?.isUnreachableOn(node) === true ? { ...wait, stage: "rollout" } : wait;
  }

  #newWaitTimer(): PodWaitTimer {
    const { rolloutTimeout = ROLLOUT_S, healthTimeoutMs } = this.#options;
    return new PodWaitTimer({ rollout: 1_000 * rolloutTimeout, health: healthTimeoutMs });
  }

  #isLeaving(deployment: string): boolean {
    const programs = [...this.#programs, ...this.#commands.keys()];
    const desired = [
      ...programs.flatMap(({ name, spec }) => (spec.deployment === deployment ? [name] : [])),
      ...[...this.#scheduled.retained].flatMap(([name, owner]) => (owner === deployment ? [name] : [])),
    ];
    if (desired.length === 0 && this.#reconciler.placed.has(deployment)) return true;
    const isSurplus = (pod: K8sObject): boolean => !desired.includes(labelValue(pod, "program"));
    return this.#namespace
      .all("Pod")
      .some((pod) => labelValue(pod, "deployment") === deployment && !hasPodEnded(pod) && isSurplus(pod));
  }

  /** True if the program has not started, and a replaced version's scheduled command still uses its persistent files. */
  #awaitsFiles({ role, name, spec }: K8sWorkload): boolean {
    if (role === "run" || spec.files === undefined) return false;
    const existing = this.#namespace.get(role === "release" ? "Job" : "Deployment", name);
    return (existing === undefined || isInactive(existing)) && this.#scheduled.holdsFiles(spec.files);
  }

  /** True if the program must wait for another version's worker, or for an abandoned release command, to exit. */
  #isEarly({ role, name, spec }: K8sWorkload): boolean {
    if (role === "web" || role === "run" || spec.files === undefined) return false;
    const existing = this.#namespace.get(role === "worker" ? "Deployment" : "Job", name);
    if (existing !== undefined && !isInactive(existing)) return false;
    const going = [spec.deployment, ...(role === "release" ? (this.#desired?.releasing ?? []) : [])];
    const isBlocking = (pod: K8sObject): boolean =>
      labelValue(pod, "role") === role &&
      !hasPodEnded(pod) &&
      k8sAnnotation(pod, "environment") === spec.files &&
      !going.includes(labelValue(pod, "deployment"));
    const peers = role === "worker" ? (this.#options.peers?.() ?? []) : [];
    return [this, ...peers].some((region) => region.#namespace.all("Pod").some(isBlocking));
  }

  #failure(
    deployment: string,
    message: string,
    wait: Pick<PodWaitReason, "code" | "lastLines"> = { code: "region_unhealthy" },
  ): TerminalError {
    const path = this.#options.logPath(this.name, deployment);
    const lastLines = wait.lastLines?.length
      ? wait.lastLines
      : readLogTail(this.#options.logArchive?.segments(path) ?? path);
    return new TerminalError(`${message}.`, {
      code: wait.code,
      status: 422,
      data: { region: this.name, lastLines },
    });
  }

  /** Calls `query` after every namespace change, so that it misses no pod state. Resolves with its first defined result. */
  #until<Answer>(query: () => Answer | undefined, signal?: AbortSignal): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const notify = (): void => {
        try {
          signal?.throwIfAborted();
          if (this.#closing.signal.aborted) throw new Error(`${this.name} has been closed.`);
          const result = query();
          if (result === undefined) return;
          resolve(result);
        } catch (error) {
          reject(error as Error);
        }
        this.#waiters.delete(notify);
        signal?.removeEventListener("abort", notify);
      };
      this.#waiters.add(notify);
      signal?.addEventListener("abort", notify);
      notify();
    });
  }

  async #tick(signal: AbortSignal): Promise<void> {
    for (let ticks = 0; !signal.aborted; ticks++) {
      if (this.edge?.isExclusive === true) this.#instances.adopt(this.edge.health());
      else this.#instances.check();
      this.#instances.examineExits(signal);
      this.#workers.follow(this.#programs, Date.now());
      for (const notify of this.#waiters) notify();
      if (Date.now() - this.#passedAt > IDLE_MS) void this.#reconcile();
      if (ticks % 4 === 0) this.#saveInBackground();
      await sleep(TICK_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Called when the desired state or the observed state changes. */
  #changed(): void {
    this.#refresh();
    this.#passedAt = 0;
  }

  async #reconcile(): Promise<void> {
    if (this.#isPassing) return;
    this.#isPassing = true;
    this.#passedAt = Date.now();
    const programs = [...this.#programs, ...this.#commands.keys()];
    const early = programs.filter((program) => this.#isEarly(program) || this.#awaitsFiles(program));
    // `pass` handles its own errors.
    await this.#reconciler.pass({
      programs: [...programs, ...this.#scheduled.workloads],
      early: new Set(early.map(({ name }) => name)),
      releasing: new Set(this.#desired?.releasing),
      scheduled: this.#scheduled.retained,
    });
    this.#isPassing = false;
    this.#refresh();
  }

  /** Updates instances and logs, and notifies waiters and listeners. */
  #refresh(): void {
    if (this.#closing.signal.aborted || this.#desired === undefined) return;
    const { logPath } = this.#options;
    this.#instances.follow(this.#programs);
    this.#outcomes.follow(this.#reconciler.begun);
    const isAwaited = (deployment: string): boolean => this.#isAwaited(deployment);
    this.#capacity.follow(
      { programs: this.#programs, live: this.#desired.live ?? {}, isAwaited },
      Date.now(),
    );
    for (const program of this.#programs) {
      const { deployment, worker } = program.spec;
      for (const { pod, index } of this.#instances.of(program))
        this.#logs.copy(
          pod,
          logPath(worker === undefined ? this.name : workerLogName(workerLabel(worker, index)), deployment),
        );
    }
    for (const { role, name, spec } of this.#commands.keys())
      if (role === "release")
        for (const pod of this.#namespace.listPods(name))
          this.#logs.copy(pod, logPath(this.name, spec.deployment));
    this.#logs.keep(this.#namespace.all("Pod"));
    for (const notify of this.#waiters) notify();
    const displayed = JSON.stringify([this.list(), [...this.notes()], this.#namespace.failure]);
    if (displayed === this.#displayed) return;
    this.#displayed = displayed;
    this.#saveInBackground();
    this.#warn();
    for (const listener of this.#listeners) listener();
  }

  #warn(): void {
    const { failure } = this.#namespace;
    const warnings = new Set(this.#reconciler.changes.keys());
    if (failure !== undefined)
      warnings.add(`${failure}. Existing pods keep running, and changes are delayed`);
    const problem = failure === undefined ? this.edge?.status().problem : undefined;
    if (problem !== undefined) warnings.add(problem);
    for (const warning of warnings)
      if (!this.#warned.has(warning)) this.#options.onWarning(`${this.name}: ${warning}.`);
    this.#warned = warnings;
  }

  /** A later tick retries a failed save. The reconciler reports the failure if it delays a change. */
  #saveInBackground(): void {
    this.#saveState().catch(() => undefined);
  }

  async #saveState(): Promise<void> {
    this.#closing.signal.throwIfAborted();
    const placed = [...this.#reconciler.placed];
    await this.#options.state.save({
      pods: this.#namespace.all("Pod"),
      instances: this.#instances.memory,
      logs: this.#logs.memory,
      placed,
      begun: Object.fromEntries(this.#reconciler.begun),
      jobUids: Object.fromEntries(this.#reconciler.jobUids),
      releases: this.#outcomes.memory,
      stops: this.#scheduled.memory,
      capacity: this.#capacity.memory,
    });
  }
}

/** Describes the unready pods and the manual scaling of a web process or a worker. `replicas` is the size of its Deployment. */
function podNotes(
  site: K8sRegionConfig,
  program: K8sWorkload,
  instances: readonly PodInstance[],
  replicas: number,
): readonly string[] {
  const notes = instances
    .filter((instance) => podInstanceStatus(instance) === "unready")
    .map(
      ({ pod }) =>
        `the pod ${pod.metadata.name} is not ready: ${failingProbe(pod) ?? "a container is not running"}`,
    );
  const { count, autoscaler } = k8sRolloutSettings(site, program);
  if (autoscaler !== undefined || replicas <= count) return notes;
  const scaled = `the Deployment ${program.name} has ${replicas} replicas instead of ${count} because of manual scaling`;
  return [...notes, `${scaled}. New versions keep that size until you change "instances" or scale it back`];
}
