/** How far a program is from running, from what is known of its objects. */

import { conditionOf, containerOf, type ClusterObject } from "./kinds.ts";
import type { Namespace } from "./namespace.ts";
import type { Program } from "./objects.ts";
import { endsOf, type PodInstance } from "./pod-instances.ts";
import { lastExitOf, obstacleOf, obstacleOfDeployment, type Obstacle } from "./reasons.ts";
import type { Refusal } from "./reconciler.ts";

/** What a program waits for. Each stage has its own limit of time. */
export interface Wait extends Obstacle {
  /** "cluster": for the API server or the namespace. "rollout": for a node, its image or its volumes. "health": for the program itself. */
  readonly stage: "cluster" | "rollout" | "health";
  readonly lastLines?: readonly string[];
}

const NO_POD: Obstacle = { code: "region_unhealthy", reason: "the cluster has not made its pod yet" };

/** What keeps the objects of a program from being made or seen. */
export function waitOfObjects(namespace: Namespace, refusal: Refusal | undefined): Wait | undefined {
  if (!namespace.isCurrent)
    return {
      stage: "cluster",
      code: "region_unhealthy",
      reason: namespace.failure ?? "the API server has not answered yet",
    };
  return refusal && { ...refusal, stage: refusal.isOfCluster === true ? "cluster" : "rollout" };
}

/** The Deployment's desired replicas. An autoscaler or an operator may have changed them. */
export function replicasOf(namespace: Namespace, { name, spec }: Program): number {
  const replicas = namespace.get("Deployment", name)?.spec?.["replicas"];
  return typeof replicas === "number" ? replicas : (spec.count ?? 1);
}

/** Of the web process or a worker. Undefined: enough of its pods run. */
export function waitOfInstances(
  namespace: Namespace,
  program: Program,
  instances: readonly PodInstance[],
  refusal: Refusal | undefined,
): Wait | undefined {
  const count = Math.min(program.spec.count ?? 1, Math.max(1, replicasOf(namespace, program)));
  const late = instances.filter(({ isServing, pod }) =>
    program.role === "web" ? !isServing : containerOf(pod)?.state?.running === undefined,
  );
  if (instances.length - late.length >= count && refusal?.isFinal !== true) return undefined;
  const waits = late.map(waitOfInstance);
  const missing = obstacleOfDeployment(namespace.get("Deployment", program.name)) ?? NO_POD;
  return (
    waitOfObjects(namespace, refusal) ??
    waits.find(({ isFinal }) => isFinal) ??
    waits.find(({ stage }) => stage === "health") ??
    waits[0] ?? { ...missing, stage: "rollout" }
  );
}

function waitOfInstance(instance: PodInstance): Wait {
  const { pod, program } = instance;
  const obstacle = obstacleOf(pod);
  if (obstacle !== undefined) return { ...obstacle, stage: "rollout" };
  // The control plane takes back the first alone when it hears nothing of a node.
  if (conditionOf(pod, "Ready")?.status === "False" && conditionOf(pod, "ContainersReady")?.status === "True")
    return {
      stage: "rollout",
      code: "no_node",
      reason: "its node does not answer. The cluster will move it",
    };
  const exit = lastExitOf(pod, program.spec.memoryBytes);
  const ends = endsOf(instance);
  const starts = (containerOf(pod)?.restartCount ?? 0) + 1;
  const reason = ends
    ? `it was started ${starts} times, and ${ends.reason}`
    : (exit?.reason ?? instance.reason ?? "it has not answered yet");
  return {
    stage: "health",
    code: "region_unhealthy",
    ...ends,
    reason,
    ...(exit && { lastLines: exit.lastLines }),
  };
}

/** Of a release command or a command of `slipway run`. Undefined: it has been started. */
export function waitOfCommand(
  namespace: Namespace,
  pod: ClusterObject | undefined,
  refusal: Refusal | undefined,
): Wait | undefined {
  const obstacle = pod === undefined ? NO_POD : obstacleOf(pod);
  return waitOfObjects(namespace, refusal) ?? (obstacle && { ...obstacle, stage: "rollout" });
}

/** Counts the time of a wait. What is spent waiting for the cluster does not count, and the program's own time begins anew with each pod. */
export class Patience {
  readonly #limits: Readonly<Record<Wait["stage"], number>>;
  readonly #spent = { cluster: 0, rollout: 0, health: 0 };
  #last: { readonly stage: Wait["stage"] | undefined; readonly at: number } = { stage: undefined, at: 0 };

  constructor(limits: { readonly rollout: number; readonly health: number }) {
    this.#limits = { ...limits, cluster: Number.POSITIVE_INFINITY };
  }

  /** Time spent waiting for the cluster, ms. */
  get awayMs(): number {
    return this.#spent.cluster;
  }

  /** Returns why the wait has to be given up, if it has to. */
  judge(wait: Wait | undefined, now: number): string | undefined {
    const { stage, at } = this.#last;
    if (stage !== undefined) this.#spent[stage] += now - at;
    this.#last = { stage: wait?.stage, at: now };
    if (wait === undefined) return undefined;
    if (wait.stage !== "health") this.#spent.health = 0;
    if (wait.isFinal === true) return wait.reason;
    const limit = this.#limits[wait.stage];
    return this.#spent[wait.stage] < limit ? undefined : `within ${limit / 1_000} s: ${wait.reason}`;
  }
}
