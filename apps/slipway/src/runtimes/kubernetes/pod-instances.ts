import { connect } from "node:net";

import type {
  HostPort,
  AppInstance,
  InstanceStatus,
  InstanceFailure,
} from "../../model/interfaces/region.ts";
import { probeHealth, type ProbeResult } from "../local/health-probe.ts";
import { appPort, type K8sWorkload } from "./desired-objects.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { listPodEvents, podRestartCause } from "./pod-events.ts";
import { areContainersReady, hasRestartingProbe, probesSuspectedOfKill } from "./probes.ts";
import type { SavedPodInstance, SavedRegionState } from "./region-state.ts";
import {
  k8sCondition,
  CONTAINER,
  appContainerStatus,
  type K8sObject,
  type ContainerExit,
} from "./resource-kinds.ts";
import { lastAppExit, podStartBlocker, type PodStartBlocker } from "./start-blockers.ts";

/** The interval between health checks of a healthy pod, in milliseconds. Other pods are checked on every call to `check`. */
const CHECK_MS = 2_000;
/** A pod stops receiving traffic after this many consecutive failed checks, or immediately if nothing is listening. */
const MISSES_MAX = 2;
const CONNECT_MS_MAX = 2_000;
/**
 * How long a pod may accept connections without responding before its requests fail, in milliseconds. The limit is generous
 * because the pod may just be busy with a long request.
 */
const UNRESPONSIVE_MS = 30_000;
/** After this many milliseconds without a response, a pod's retryable requests move to another pod. */
const STALLED_MS = 10_000;
/**
 * If a pod's address has not responded for this many milliseconds, it might have been reassigned to another pod. A later
 * response from it is trusted only if the cluster's state is current.
 */
const DOUBT_MS = 30_000;
/** The number of exits after which a program counts as broken. */
const ENDS_MAX = 3;
/** Earlier exits are forgotten after a program has run for this many milliseconds, as in Kubernetes. */
const FORGIVEN_MS = 600_000;

export interface PodInstance {
  readonly program: K8sWorkload;
  readonly index: number;
  pod: K8sObject;
  /** True if the pod passes Slipway's health checks. */
  isAnswering: boolean;
  isServing: boolean;
  /** The start of the current uninterrupted period of serving, in epoch milliseconds. */
  servingSince: number | undefined;
  hasServed: boolean;
  /** See `AppInstance`. */
  isUnresponsive: boolean;
  isStalled: boolean;
  /** The reason the last health check failed, if it did. */
  reason: string | undefined;
  /** Whether the last failed health check could connect. */
  isListening: boolean;
  misses: number;
  /** The start time of the first check in the current series of unanswered checks. */
  silentSince: number | undefined;
  respondedAt: number;
  /** When the next check is due. Infinity while a check is in flight. */
  checkAt: number;
  /** The most recent exit for which the pod's events were fetched, and the cause that those events report. */
  examined?: { readonly finishedAt: string | undefined; cause?: string | undefined };
}

export type PodHealth = Pick<PodInstance, "isAnswering"> &
  Partial<Pick<PodInstance, "reason" | "isListening" | "silentSince">>;

interface Check {
  readonly address: HostPort;
  readonly begunAt: number;
  readonly result: ProbeResult;
  /** False if not even a TCP connection could be opened. */
  readonly isReachable: boolean;
}

/**
 * Decides which pods receive traffic. A pod must pass Slipway's health check, and its kubelet must report all containers as
 * ready. The kubelet's last report stays valid if the API server is down or the node cannot reach the API server, so neither
 * outage affects traffic.
 */
export class PodHealthTracker {
  readonly #namespace: K8sNamespaceCache;
  readonly #onChange: () => void;
  readonly #remembered: Map<string, SavedPodInstance>;
  /** Instances by pod UID. */
  #instances = new Map<string, PodInstance>();

  constructor(namespace: K8sNamespaceCache, remembered: SavedRegionState["instances"], onChange: () => void) {
    this.#namespace = namespace;
    this.#remembered = new Map(Object.entries(remembered));
    this.#onChange = onChange;
  }

  get memory(): SavedRegionState["instances"] {
    const own = [...this.#instances].map(
      ([uid, { index, isServing, isAnswering, hasServed, servingSince }]) =>
        [uid, { index, isServing, isAnswering, hasServed, servingSince }] as const,
    );
    return Object.fromEntries([...this.#remembered, ...own]);
  }

  all(): readonly PodInstance[] {
    return [...this.#instances.values()];
  }

  of({ name }: Pick<K8sWorkload, "name">): readonly PodInstance[] {
    return [...this.#instances.values()]
      .filter(({ program }) => program.name === name)
      .toSorted((one, other) => one.index - other.index);
  }

  /** Updates the instances from the namespace's current pods. */
  follow(programs: readonly K8sWorkload[]): void {
    const next = new Map<string, PodInstance>();
    for (const program of programs) {
      const pods = this.#namespace.listPods(program.name).filter((pod) => this.#namespace.isStaying(pod));
      const taken = new Set(
        pods.map(
          ({ metadata: { uid = "" } }) => (this.#instances.get(uid) ?? this.#remembered.get(uid))?.index,
        ),
      );
      const instances = pods.map((pod) => {
        const { uid = "" } = pod.metadata;
        const instance =
          this.#instances.get(uid) ?? newInstance(program, pod, this.#remembered.get(uid), taken);
        update(instance, pod);
        next.set(uid, instance);
        return instance;
      });
      this.#assignTraffic(instances);
    }
    this.#remembered.clear();
    this.#instances = next;
  }

  check(): void {
    for (const instance of this.#instances.values()) {
      const { program, pod, checkAt, hasServed } = instance;
      const address = podAddress(instance);
      if (
        address === undefined ||
        Date.now() < checkAt ||
        appContainerStatus(pod)?.state?.running === undefined
      )
        continue;
      instance.checkAt = Number.POSITIVE_INFINITY;
      const { host, health: path, protocol } = program.spec;
      const begunAt = Date.now();
      void Promise.all([
        probeHealth({ port: address.port, host, path, protocol, isStarting: !hasServed }, [address.host]),
        (hasServed && instance.silentSince === undefined) || isOnNetwork(address),
      ]).then(([result, isReachable]) => this.#evaluate(instance, { address, begunAt, result, isReachable }));
    }
  }

  /**
   * Uses the results of edge replicas instead of `check`. `reports` has each replica's results by pod UID. A new pod must
   * pass the checks of all replicas. A pod that has served stays healthy while it passes those of any replica. Without
   * reports, nothing changes.
   */
  adopt(reports: readonly Readonly<Record<string, PodHealth>>[]): void {
    if (reports.length === 0) return;
    let hasChanged = false;
    for (const [uid, instance] of this.#instances) {
      const results = reports.map((report): PodHealth => report[uid] ?? { isAnswering: false });
      const decisive = results.find(({ isAnswering }) => isAnswering === instance.hasServed) ?? results[0];
      const { isAnswering = false, reason, isListening = false, silentSince } = decisive ?? {};
      hasChanged ||= isAnswering !== instance.isAnswering || reason !== instance.reason;
      Object.assign(instance, { isAnswering, reason, isListening, silentSince });
    }
    if (hasChanged) this.#onChange();
  }

  /**
   * Fetches the pod's events once for each exit that a failed probe may have caused. The exit code alone does not reveal
   * this. For example, a Go program that runs as PID 1 exits with 2 when the kubelet stops it.
   */
  examineExits(signal: AbortSignal): void {
    if (!this.#namespace.isCurrent) return;
    for (const instance of this.#instances.values()) {
      const { pod } = instance;
      const run = lastTermination(pod);
      if (run === undefined || run.finishedAt === instance.examined?.finishedAt || !hasRestartingProbe(pod))
        continue;
      const examined: PodInstance["examined"] = { finishedAt: run.finishedAt };
      instance.examined = examined;
      void listPodEvents(this.#namespace, pod.metadata.uid, signal).then(
        (events) => {
          examined.cause = podRestartCause(events, run);
          if (examined.cause !== undefined) this.#onChange();
        },
        () => undefined, // The region has closed.
      );
    }
  }

  #assignTraffic(instances: readonly PodInstance[]): void {
    const isReady = ({ isAnswering, hasServed, pod }: PodInstance): boolean =>
      isAnswering && areContainersReady(pod) && (hasServed || k8sCondition(pod, "Ready")?.status === "True");
    // If the API server is unreachable and no pod is ready, fall back to Slipway's own health checks. Slipway would
    // otherwise never learn that a pod has become ready again.
    const isLastResort = this.#namespace.failure !== undefined && !instances.some(isReady);
    for (const instance of instances) {
      instance.isServing = isLastResort ? instance.isAnswering && instance.hasServed : isReady(instance);
      instance.hasServed ||= instance.isServing;
      instance.servingSince = instance.isServing ? (instance.servingSince ?? Date.now()) : undefined;
    }
  }

  #evaluate(instance: PodInstance, check: Check): void {
    const { result, begunAt, isReachable } = check;
    const stateOf = (): string =>
      [instance.isAnswering, instance.isUnresponsive, instance.isStalled, instance.reason].join();
    const before = stateOf();
    const now = Date.now();
    const isDoubtful =
      !this.#namespace.isCurrent && !instance.isAnswering && now - instance.respondedAt > DOUBT_MS;
    if (result.kind !== "healthy") {
      instance.misses += 1;
      if (result.kind === "absent" || instance.misses >= MISSES_MAX) instance.isAnswering = false;
      instance.reason = findFailure(instance, check, result);
      instance.isListening = result.kind !== "absent" && isReachable;
    } else if (!isDoubtful) {
      instance.isAnswering = appContainerStatus(instance.pod)?.state?.running !== undefined;
      instance.reason = undefined;
      instance.misses = 0;
      instance.respondedAt = now;
    }
    // Only a check without any response counts as silent. An error status or a closed port shows that the pod is alive, so
    // the pod might still finish its requests.
    instance.silentSince = result.kind === "silent" ? (instance.silentSince ?? begunAt) : undefined;
    const isShared = this.of(instance.program).some((other) => other !== instance && other.isServing);
    const silentMs = now - (instance.silentSince ?? now);
    const isSilent = instance.silentSince !== undefined && instance.misses >= MISSES_MAX;
    instance.isUnresponsive = isSilent && (!isReachable || silentMs >= UNRESPONSIVE_MS);
    instance.isStalled = isSilent && isShared && silentMs >= STALLED_MS;
    instance.checkAt = now + (instance.isAnswering && instance.misses === 0 ? CHECK_MS : 0);
    if (before !== stateOf()) this.#onChange();
  }
}

function lastTermination(pod: K8sObject): ContainerExit | undefined {
  const { state, lastState } = appContainerStatus(pod) ?? {};
  return state?.terminated ?? lastState?.terminated;
}

function update(instance: PodInstance, pod: K8sObject): void {
  const [before, now] = [appContainerStatus(instance.pod), appContainerStatus(pod)];
  if (now?.state?.running === undefined || now.restartCount !== before?.restartCount) {
    instance.isAnswering = false;
    instance.checkAt = Number.isFinite(instance.checkAt) ? 0 : instance.checkAt;
  }
  // The pod may have been unready between two observations, for example while Slipway was down.
  const readySince = (each: K8sObject) => k8sCondition(each, "ContainersReady")?.lastTransitionTime;
  if (readySince(pod) !== readySince(instance.pod)) instance.servingSince = undefined;
  instance.pod = pod;
}

function findFailure(
  { pod, hasServed }: PodInstance,
  { address: { host, port }, isReachable }: Check,
  result: Exclude<ProbeResult, { kind: "healthy" }>,
): string {
  const found = result.kind === "absent" ? `nothing is listening on its port ${port}` : result.reason;
  const isReady = !hasServed && appContainerStatus(pod)?.ready === true;
  if (result.kind === "silent" && !isReachable && isReady)
    return `its node can reach it, but at ${host}, port ${port}, ${found}. Slipway needs a route to the pod addresses, and network policies must allow its connections`;
  if (result.kind !== "absent") return found;
  const policy = isReady
    ? ". If it already does, a network policy may be rejecting Slipway's connections"
    : "";
  return `${found}. The application must listen on 0.0.0.0 and on the port in PORT, which "port" in slipway.json sets${policy}`;
}

/** Returns true if the pod is reachable. A refused connection counts, because it is a response from the pod's network stack. */
function isOnNetwork({ host, port }: HostPort): Promise<boolean> {
  const socket = connect({ host, port, timeout: CONNECT_MS_MAX });
  return new Promise<boolean>((resolve) => {
    socket.once("connect", () => resolve(true)).once("timeout", () => resolve(false));
    socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED"));
  }).finally(() => socket.destroy());
}

function newInstance(
  program: K8sWorkload,
  pod: K8sObject,
  known: SavedPodInstance | undefined,
  taken: Set<number | undefined>,
): PodInstance {
  let index = known?.index ?? 0;
  if (known === undefined) while (taken.has(index)) index += 1;
  taken.add(index);
  const { isServing = false, isAnswering = isServing, hasServed = isServing, servingSince } = known ?? {};
  return {
    program,
    pod,
    index,
    isAnswering,
    isServing,
    servingSince,
    hasServed,
    isUnresponsive: false,
    isStalled: false,
    reason: undefined,
    isListening: false,
    misses: 0,
    silentSince: undefined,
    respondedAt: isAnswering ? Date.now() : 0,
    checkAt: 0,
  };
}

export function podAddress({ program: { role, spec }, pod }: PodInstance): HostPort | undefined {
  const host = pod.status?.podIP;
  if (role !== "web" || host === undefined) return undefined;
  const patched = pod.spec?.["hostname"];
  const ownHost = typeof patched === "string" ? patched : pod.metadata.name;
  const ownPort = spec.port ?? spec.cluster?.port;
  return {
    host,
    port: appPort(spec),
    ownHost,
    ...(ownPort !== undefined && { ownPort }),
    ...(spec.protocol && { protocol: spec.protocol }),
  };
}

export function podHealth({ isAnswering, reason, isListening, silentSince }: PodInstance): PodHealth {
  return isAnswering ? { isAnswering } : { isAnswering, reason, isListening, silentSince };
}

/**
 * Returns an obstacle if the program is in a crash loop. That is the case if it has exited at least `ENDS_MAX` times and has
 * not since run for `FORGIVEN_MS`.
 */
export function crashLoopBlocker({ pod, program }: PodInstance): PodStartBlocker | undefined {
  const { restartCount = 0, state } = appContainerStatus(pod) ?? {};
  const ends = restartCount + (state?.running === undefined ? 1 : 0);
  const exit = lastAppExit(pod, program.spec.memoryBytes);
  if (
    exit === undefined ||
    ends < ENDS_MAX ||
    (state?.running !== undefined && Date.now() - exit.at > FORGIVEN_MS)
  )
    return undefined;
  const advice =
    lastTermination(pod)?.exitCode === 0 ? ". The process must keep running in the foreground" : "";
  return { code: "region_unhealthy", reason: `${exit.reason}${advice}`, isFinal: true };
}

export function podInstanceStatus({ program, pod, isServing, hasServed }: PodInstance): InstanceStatus {
  const isRunning = appContainerStatus(pod)?.state?.running !== undefined;
  const isWorker = program.role === "worker";
  if (isWorker ? isRunning && areContainersReady(pod) : isServing) return "healthy";
  if (isRunning && (hasServed || isWorker) && !areContainersReady(pod)) return "unready";
  return lastAppExit(pod) === undefined && !hasServed ? "starting" : "restarting";
}

export function podToAppInstance(instance: PodInstance): AppInstance {
  const { program, index, pod, hasServed, isUnresponsive, isStalled, examined } = instance;
  const { deployment, worker, memoryBytes } = program.spec;
  const { restartCount: restarts = 0, state } = appContainerStatus(pod) ?? {};
  const reported = examined?.finishedAt === lastTermination(pod)?.finishedAt ? examined?.cause : undefined;
  const cause = reported ?? probesSuspectedOfKill(pod, CONTAINER);
  const explained = (text: string): string => (cause === undefined ? text : `${text}. ${cause}`);
  const exit = lastAppExit(pod, memoryBytes);
  const lastExit = exit && { ...exit, reason: explained(exit.reason) };
  const named = worker === undefined ? {} : { worker };
  const blocker = podStartBlocker(pod);
  const isStuck = blocker?.isFinal === true || blocker?.pull?.isDenied === true;
  const ends = crashLoopBlocker(instance);
  const reason = isStuck ? blocker.reason : ends && explained(ends.reason);
  const kind: InstanceFailure["kind"] =
    hasServed || (worker !== undefined && lastExit !== undefined) ? "end" : "start";
  return {
    deployment,
    ...named,
    index,
    status: podInstanceStatus(instance),
    address: hasServed ? podAddress(instance) : undefined,
    ...(isUnresponsive && { isUnresponsive }),
    ...(isStalled && { isStalled }),
    restarts,
    startedAt: Date.parse(state?.running?.startedAt ?? "") || undefined,
    lastExit,
    ...(reason !== undefined && { trouble: { kind, reason, ...named } }),
  };
}
