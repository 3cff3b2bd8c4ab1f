/** Decides how many pods a version starts with, so that it can take over the traffic of the live version. */

import type { K8sWorkload } from "./desired-objects.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { appContainerStatus, type K8sObject } from "./resource-kinds.ts";
import type { K8sWorkloadSettings } from "./rollout-settings.ts";

/**
 * How long a reservation lasts after the traffic switch, in milliseconds. During this time, an autoscaler's metrics might
 * still reflect the idle pods from before the switch.
 */
const RESERVED_AFTER_SWITCH_MS = 60_000;

/**
 * The last observed size of one process of a live version. The size is kept after the process stops, because the process may
 * stop before its successor starts.
 */
export interface LivePodCount {
  readonly environment: string;
  readonly deployment: string;
  readonly count: number;
  readonly isAutoscaled: boolean;
  readonly replicas: number;
  /** The number of pods that have actually run. Fewer than `replicas` if the cluster has no room for all of them. */
  readonly running: number;
}

/**
 * The number of pods reserved for a program until it receives traffic. A reservation exists only if that number exceeds the
 * program's minimum.
 */
export interface ReservedPodCount {
  readonly replicas: number;
  /** The number of ready pods that the traffic switch waits for. */
  readonly required: number;
  /** When the program was first seen live, in epoch milliseconds. */
  readonly liveSince?: number;
}

export interface PodCountsAndReservations {
  /** Live sizes by environment and process. */
  readonly sizes: Readonly<Record<string, LivePodCount>>;
  /** Reservations by program name. */
  readonly reservations: Readonly<Record<string, ReservedPodCount>>;
}

/** The size that the reconciler applies to a program. */
export interface WorkloadScale {
  /** The replica count for a Deployment that does not exist yet. */
  readonly replicas: number;
  /** True if the autoscaler must not go below `replicas`. */
  readonly isReserved: boolean;
  /** True if an existing Deployment with fewer replicas must be scaled up. */
  readonly isScaledUp: boolean;
}

export interface PodCapacityInput {
  readonly programs: readonly K8sWorkload[];
  /** See `DesiredInstances.live`. */
  readonly live: Readonly<Record<string, string>>;
  /** Whether a switch is waiting for this deployment. */
  readonly isAwaited: (deployment: string) => boolean;
}

export class PodCapacityPlanner {
  readonly #namespace: K8sNamespaceCache;
  readonly #rolloutSettings: (program: K8sWorkload) => K8sWorkloadSettings;
  readonly #sizes: Map<string, LivePodCount>;
  #reservations: ReadonlyMap<string, ReservedPodCount>;
  #input: PodCapacityInput = { programs: [], live: {}, isAwaited: () => false };

  constructor(
    namespace: K8sNamespaceCache,
    termsOf: (program: K8sWorkload) => K8sWorkloadSettings,
    memory: PodCountsAndReservations,
  ) {
    this.#namespace = namespace;
    this.#rolloutSettings = termsOf;
    this.#sizes = new Map(Object.entries(memory.sizes));
    this.#reservations = new Map(Object.entries(memory.reservations));
  }

  get memory(): PodCountsAndReservations {
    return { sizes: Object.fromEntries(this.#sizes), reservations: Object.fromEntries(this.#reservations) };
  }

  /** Must be called after every change of the input or the namespace, before the reconciler acts on it. */
  follow(input: PodCapacityInput, now: number): void {
    this.#input = input;
    const livePrograms = input.programs.filter((program) => this.isLive(program));
    const keys = new Set(livePrograms.map(capacityKey));
    for (const [key, { environment, deployment }] of this.#sizes)
      if (input.live[environment] !== deployment && !keys.has(key)) this.#sizes.delete(key);
    // This must precede the observation, which replaces the predecessor's size.
    const atSwitch = new Map(
      livePrograms.map((program) => [program.name, this.#reserveAtSwitch(program, now)]),
    );
    if (this.#namespace.isCurrent) for (const program of livePrograms) this.#observe(program);
    this.#reservations = new Map(
      input.programs.flatMap((program) => {
        const reservation = atSwitch.get(program.name) ?? this.#nextReservation(program, now);
        return reservation === undefined ? [] : [[program.name, reservation] as const];
      }),
    );
  }

  isLive({ spec }: K8sWorkload): boolean {
    return this.#input.live[spec.files ?? ""] === spec.deployment;
  }

  sizeOf(program: K8sWorkload): WorkloadScale {
    const reservation = this.#reservations.get(program.name);
    return {
      replicas: reservation?.replicas ?? minReplicas(this.#rolloutSettings(program)),
      isReserved: reservation !== undefined,
      isScaledUp: reservation !== undefined && this.#isCandidate(program),
    };
  }

  /** The Deployment's desired replicas. An autoscaler or an operator may have changed them. */
  replicaCount(program: K8sWorkload): number {
    return replicaCount(this.#namespace.get("Deployment", program.name)) ?? this.sizeOf(program).replicas;
  }

  /** Returns how many pods must be ready for the program to count as healthy. */
  requiredPods(program: K8sWorkload): number {
    const { required = minReplicas(this.#rolloutSettings(program)) } =
      this.#reservations.get(program.name) ?? {};
    return this.sizeOf(program).isScaledUp
      ? required
      : Math.min(required, Math.max(1, this.replicaCount(program)));
  }

  /**
   * Returns true if a running version must scale up before a switch. Returns false while the API server is unavailable,
   * because scaling is impossible and the switch must not wait.
   */
  isShort(program: K8sWorkload, serving: number): boolean {
    if (this.isLive(program) || this.#namespace.failure !== undefined) return false;
    return serving < (this.#reserve(program)?.required ?? 0);
  }

  #isCandidate(program: K8sWorkload): boolean {
    return !this.isLive(program) && this.#input.isAwaited(program.spec.deployment);
  }

  #observe(program: K8sWorkload): void {
    const namespace = this.#namespace;
    const object = namespace.get("Deployment", program.name);
    const replicas = replicaCount(object);
    if (replicas === undefined || object?.metadata.deletionTimestamp !== undefined) return;
    const { count, autoscaler } = this.#rolloutSettings(program);
    // Count pods that have run, including those in a restart loop. Counting only ready pods would understate the size of an
    // overloaded version.
    const hasRun = (pod: K8sObject): boolean =>
      (appContainerStatus(pod)?.state?.running ?? appContainerStatus(pod)?.lastState?.terminated) !==
      undefined;
    this.#sizes.set(capacityKey(program), {
      environment: program.spec.files ?? "",
      deployment: program.spec.deployment,
      count,
      isAutoscaled: autoscaler !== undefined,
      replicas,
      running: namespace.listPods(program.name).filter((pod) => namespace.isStaying(pod) && hasRun(pod))
        .length,
    });
  }

  #nextReservation(program: K8sWorkload, now: number): ReservedPodCount | undefined {
    const namespace = this.#namespace;
    const isMissing = namespace.isCurrent && namespace.get("Deployment", program.name) === undefined;
    if (isMissing || (this.#isCandidate(program) && namespace.failure === undefined))
      return this.#reserve(program);
    const reservation = this.#reservations.get(program.name);
    if (reservation === undefined) return undefined;
    const { liveSince } = reservation;
    if (liveSince === undefined)
      return this.isLive(program) ? { ...reservation, liveSince: now } : reservation;
    return now - liveSince < RESERVED_AFTER_SWITCH_MS ? reservation : undefined;
  }

  /**
   * A warm version with enough pods goes live without being awaited, so it has no reservation yet, or only one from its
   * earlier time as the live version.
   */
  #reserveAtSwitch(program: K8sWorkload, now: number): ReservedPodCount | undefined {
    const previous = this.#sizes.get(capacityKey(program));
    const existing = this.#reservations.get(program.name);
    if (previous === undefined || previous.deployment === program.spec.deployment) return undefined;
    if (existing !== undefined && existing.liveSince === undefined) return undefined;
    const reservation = this.#rolloutSettings(program).autoscaler && this.#reserve(program);
    return reservation && { ...reservation, liveSince: now };
  }

  #reserve(program: K8sWorkload): ReservedPodCount | undefined {
    return planPodReservation(this.#rolloutSettings(program), this.#sizes.get(capacityKey(program)));
  }
}

export function planPodReservation(
  terms: K8sWorkloadSettings,
  live: LivePodCount | undefined,
): ReservedPodCount | undefined {
  const { count, autoscaler } = terms;
  const minimum = minReplicas(terms);
  const bounded = (pods: number): number =>
    Math.max(minimum, Math.min(Math.max(pods, count), autoscaler?.max ?? Infinity));
  const inherited = live !== undefined && isInherited(terms, live) ? live : undefined;
  const replicas = bounded(inherited?.replicas ?? 0);
  if (count === 0 || replicas <= minimum) return undefined;
  return { replicas, required: Math.min(replicas, bounded(inherited?.running ?? 0)) };
}

/**
 * Returns true if the new version inherits the live version's replica count.
 *
 * - If the new version has no autoscaler, it inherits the count unless the user changed `instances` or removed the
 *   autoscaler. Either change sets the size explicitly.
 * - If the new version has an autoscaler, it inherits the count unless the live version is also autoscaled and has not
 *   scaled above its configured count.
 */
function isInherited({ count, autoscaler }: K8sWorkloadSettings, live: LivePodCount): boolean {
  if (autoscaler === undefined) return count === live.count && !live.isAutoscaled;
  return !live.isAutoscaled || live.replicas > live.count;
}

function minReplicas({ count, autoscaler }: K8sWorkloadSettings): number {
  return autoscaler?.min ?? count;
}

function capacityKey({ spec }: K8sWorkload): string {
  return `${spec.files} ${spec.worker ?? "web"}`;
}

export function replicaCount(deployment: K8sObject | undefined): number | undefined {
  const replicas = deployment?.spec?.["replicas"];
  return typeof replicas === "number" ? replicas : undefined;
}
