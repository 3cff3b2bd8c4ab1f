import type { Address, Instance, InstanceTrouble } from "../../model/interfaces/region.ts";
import { probe } from "../region/health-probe.ts";
import { annotationOf, conditionOf, containerOf, type ClusterObject } from "./kinds.ts";
import type { Memory } from "./memory.ts";
import type { Namespace } from "./namespace.ts";
import { portOf, type Program } from "./objects.ts";
import { lastExitOf, obstacleOf, type Obstacle } from "./reasons.ts";

/** Between the health checks of a pod that has visitors, ms. The others are asked at each `check`. */
const CHECK_MS = 2_000;
/** So many checks in a row have to fail before a pod loses its visitors, unless nothing listens. */
const MISSES_MAX = 2;
/** An address that has not answered for this long may have gone to another pod. Only the cluster can say that it has not, ms. */
const DOUBT_MS = 30_000;
/** Number of ends after which a program counts as broken. */
const ENDS_MAX = 3;
/** After this time of running, its earlier ends are forgotten, as Kubernetes does, ms. */
const FORGIVEN_MS = 600_000;

/** A pod of the web process or of a worker. */
export interface PodInstance {
  readonly program: Program;
  readonly index: number;
  pod: ClusterObject;
  isServing: boolean;
  hasServed: boolean;
  /** What the last health check found, if it failed. */
  reason: string | undefined;
  misses: number;
  answeredAt: number;
  /** Infinite while a check is under way. */
  checkAt: number;
}

/**
 * Decides which pods get visitors. A pod gets its first ones when the cluster calls it ready and it answers Slipway. From then on
 * only Slipway's own checks count, so visitors depend neither on the API server nor on what that hears of its nodes.
 */
export class PodInstances {
  readonly #namespace: Namespace;
  readonly #onChange: () => void;
  readonly #remembered: Map<string, Memory["instances"][string]>;
  /** By the pods' uids. */
  #instances = new Map<string, PodInstance>();

  constructor(namespace: Namespace, remembered: Memory["instances"], onChange: () => void) {
    this.#namespace = namespace;
    this.#remembered = new Map(Object.entries(remembered));
    this.#onChange = onChange;
  }

  get memory(): Memory["instances"] {
    const own = [...this.#instances].map(
      ([uid, { index, isServing }]) => [uid, { index, isServing }] as const,
    );
    return Object.fromEntries([...this.#remembered, ...own]);
  }

  of({ name }: Pick<Program, "name">): readonly PodInstance[] {
    return [...this.#instances.values()]
      .filter(({ program }) => program.name === name)
      .toSorted((one, other) => one.index - other.index);
  }

  /** Takes what the namespace has now. */
  follow(programs: readonly Program[]): void {
    const next = new Map<string, PodInstance>();
    for (const program of programs) {
      const pods = this.#namespace.podsOf(program.name).filter((pod) => this.#namespace.isStaying(pod));
      const taken = new Set(
        pods.map(
          ({ metadata: { uid = "" } }) => (this.#instances.get(uid) ?? this.#remembered.get(uid))?.index,
        ),
      );
      for (const pod of pods) {
        const { uid = "" } = pod.metadata;
        const instance =
          this.#instances.get(uid) ?? newInstance(program, pod, this.#remembered.get(uid), taken);
        const [before, now] = [containerOf(instance.pod), containerOf(pod)];
        if (now?.state?.running === undefined || now.restartCount !== before?.restartCount)
          instance.isServing = false;
        instance.pod = pod;
        next.set(uid, instance);
      }
    }
    this.#remembered.clear();
    this.#instances = next;
  }

  /** Begins the health checks that are due. */
  check(): void {
    for (const instance of this.#instances.values()) {
      const { program, pod, checkAt } = instance;
      const address = addressOf(instance);
      if (address === undefined || Date.now() < checkAt || containerOf(pod)?.state?.running === undefined)
        continue;
      instance.checkAt = Number.POSITIVE_INFINITY;
      const { host, health: path, protocol } = program.spec;
      void probe({ port: address.port, host, path, protocol }, [address.host]).then((result) =>
        this.#judge(instance, address, result),
      );
    }
  }

  #judge(instance: PodInstance, { host, port }: Address, result: Awaited<ReturnType<typeof probe>>): void {
    const { isServing: wasServing, reason: before, pod } = instance;
    const isDoubtful =
      !this.#namespace.isCurrent && !wasServing && Date.now() - instance.answeredAt > DOUBT_MS;
    if (result.kind === "healthy" && !isDoubtful) {
      const isReady = instance.hasServed || conditionOf(pod, "Ready")?.status === "True";
      instance.isServing = isReady && containerOf(pod)?.state?.running !== undefined;
      instance.hasServed ||= instance.isServing;
      instance.reason = isReady ? undefined : "the cluster does not call its pod ready";
      instance.misses = 0;
      instance.answeredAt = Date.now();
    } else if (result.kind !== "healthy") {
      instance.misses += 1;
      if (result.kind === "absent" || instance.misses >= MISSES_MAX) instance.isServing = false;
      const isCutOff = result.kind !== "unhealthy" && !instance.hasServed && containerOf(pod)?.ready === true;
      const found =
        result.kind === "absent"
          ? `nothing listens on its port ${port}. It has to listen on 0.0.0.0 and PORT`
          : result.reason;
      instance.reason = isCutOff
        ? `its node reaches it, but at ${host}, port ${port}, ${found.replace(/\. It has to listen.*/, "")}. Slipway needs a route to the pods' addresses, and no network policy in its way`
        : found;
    }
    instance.checkAt = Date.now() + (instance.isServing && instance.misses === 0 ? CHECK_MS : 0);
    if (wasServing !== instance.isServing || before !== instance.reason) this.#onChange();
  }
}

function newInstance(
  program: Program,
  pod: ClusterObject,
  known: Memory["instances"][string] | undefined,
  taken: Set<number | undefined>,
): PodInstance {
  let index = known?.index ?? 0;
  if (known === undefined) while (taken.has(index)) index += 1;
  taken.add(index);
  const isServing = known?.isServing === true;
  return {
    program,
    pod,
    index,
    isServing,
    hasServed: isServing,
    reason: undefined,
    misses: 0,
    answeredAt: isServing ? Date.now() : 0,
    checkAt: 0,
  };
}

export function addressOf({ program: { role, spec }, pod }: PodInstance): Address | undefined {
  const host = pod.status?.podIP;
  if (role !== "web" || host === undefined) return undefined;
  return { host, port: portOf(spec), ...(spec.protocol && { protocol: spec.protocol }) };
}

export function isOfVersion({ pod }: PodInstance, version: string): boolean {
  return annotationOf(pod, "version") === version;
}

/** Undefined unless it has ended too often, and has not run for long since. */
export function endsOf({ pod, program }: PodInstance): Obstacle | undefined {
  const { restartCount = 0, state } = containerOf(pod) ?? {};
  const ends = restartCount + (state?.running === undefined ? 1 : 0);
  const exit = lastExitOf(pod, program.spec.memoryBytes);
  if (
    exit === undefined ||
    ends < ENDS_MAX ||
    (state?.running !== undefined && Date.now() - exit.at > FORGIVEN_MS)
  )
    return undefined;
  const advice = exit.reason.endsWith("exit code 0") ? ". It has to go on running" : "";
  return { code: "region_unhealthy", reason: `${exit.reason}${advice}`, isFinal: true };
}

export function viewOf(instance: PodInstance): Instance {
  const { program, index, pod, isServing, hasServed } = instance;
  const { deployment, worker, memoryBytes } = program.spec;
  const { restartCount: restarts = 0, state } = containerOf(pod) ?? {};
  const lastExit = lastExitOf(pod, memoryBytes);
  const isHealthy = worker === undefined ? isServing : state?.running !== undefined;
  const named = worker === undefined ? {} : { worker };
  const obstacle = obstacleOf(pod);
  const reason = (obstacle?.isFinal === true ? obstacle : endsOf(instance))?.reason;
  const kind: InstanceTrouble["kind"] =
    hasServed || (worker !== undefined && lastExit !== undefined) ? "end" : "start";
  return {
    deployment,
    ...named,
    index,
    status: isHealthy ? "healthy" : lastExit === undefined && !hasServed ? "starting" : "restarting",
    address: hasServed ? addressOf(instance) : undefined,
    restarts,
    startedAt: Date.parse(state?.running?.startedAt ?? "") || undefined,
    lastExit,
    ...(reason !== undefined && { trouble: { kind, reason, ...named } }),
  };
}
