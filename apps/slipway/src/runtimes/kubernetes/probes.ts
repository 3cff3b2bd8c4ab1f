/** Reads a pod's probes: how much time they allow, and which one is failing. */

import { k8sCondition, CONTAINER, type K8sObject, type ContainerStatus } from "./resource-kinds.ts";

/** The Kubernetes defaults. */
const PERIOD_S = 10;
const FAILURES = 3;
/** Exit codes of a program that the kubelet has stopped: a clean shutdown, SIGKILL, SIGTERM. */
const STOPPED = new Set([0, 137, 143]);

interface Probe {
  readonly httpGet?: { readonly path?: string; readonly port: number | string };
  readonly tcpSocket?: { readonly port: number | string };
  readonly grpc?: { readonly port: number };
  readonly initialDelaySeconds?: number;
  readonly periodSeconds?: number;
  readonly timeoutSeconds?: number;
  readonly failureThreshold?: number;
  readonly successThreshold?: number;
}

type ProbeName = "startupProbe" | "readinessProbe" | "livenessProbe";

interface Container extends Partial<Record<ProbeName, Probe>> {
  readonly name: string;
  readonly status: ContainerStatus | undefined;
}

/**
 * Returns the pod's containers with their statuses. Returns an empty list for a pod restored from `Memory`, which has no
 * spec.
 */
function listContainers({ spec, status }: K8sObject): readonly Container[] {
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return ["initContainers", "containers"]
    .flatMap((field) => (spec?.[field] ?? []) as readonly Container[])
    .map((each) => ({ ...each, status: statuses.find(({ name }) => name === each.name) }));
}

/**
 * Returns true if the kubelet reports all containers as ready. Unlike `Ready`, this stays true when the control plane loses
 * contact with the node.
 */
export function areContainersReady(pod: K8sObject): boolean {
  return k8sCondition(pod, "ContainersReady")?.status === "True";
}

/**
 * Returns the total time that the pod's startup probes allow, in milliseconds. The times add up because sidecars start
 * sequentially.
 */
export function startupProbeBudgetMs(pod: K8sObject): number {
  const seconds = listContainers(pod).map(({ startupProbe: probe }) => {
    if (probe === undefined) return 0;
    const interval = Math.max(probe.periodSeconds ?? PERIOD_S, probe.timeoutSeconds ?? 1);
    return (probe.initialDelaySeconds ?? 0) + (probe.failureThreshold ?? FAILURES) * interval;
  });
  return 1_000 * seconds.reduce((sum, each) => sum + each, 0);
}

/**
 * Returns how long a healthy pod's probes may delay its readiness, in milliseconds. A liveness probe's initial delay counts
 * too, because it indicates a slow start.
 */
export function probeStartupDelayMs(pod: K8sObject): number {
  const seconds = listContainers(pod).map(({ readinessProbe: probe, livenessProbe }) => {
    const delay = Math.max(probe?.initialDelaySeconds ?? 0, livenessProbe?.initialDelaySeconds ?? 0);
    const checks = (probe?.successThreshold ?? 1) * (probe?.periodSeconds ?? PERIOD_S);
    return delay + (checks > PERIOD_S ? checks : 0); // The health timeout covers one ordinary period.
  });
  return 1_000 * Math.max(0, ...seconds);
}

/** Returns the path of the application's readiness probe, if it is an HTTP probe. */
export function readinessPath(pod: K8sObject): string | undefined {
  const { httpGet } = listContainers(pod).find(({ name }) => name === CONTAINER)?.readinessProbe ?? {};
  return httpGet && (httpGet.path ?? "/");
}

/** Names the startup probe that a running container has not passed yet. */
export function pendingStartupProbe(pod: K8sObject): string | undefined {
  const container = listContainers(pod).find(
    ({ startupProbe, status }) => startupProbe && status?.state?.running && status.started !== true,
  );
  return container && `${describeProbe(container, "startupProbe")} has not succeeded`;
}

/** Names the probe that keeps a running container from being ready. */
export function failingProbe(pod: K8sObject): string | undefined {
  const unready = listContainers(pod).filter(
    ({ readinessProbe, status }) => readinessProbe && status?.state?.running && status.ready !== true,
  );
  const names = unready.map((container) => `${describeProbe(container, "readinessProbe")} is failing`);
  return pendingStartupProbe(pod) ?? (names.length > 0 ? names.join(", and ") : undefined);
}

/** Whether the application's container has a probe whose failure restarts it. */
export function hasRestartingProbe(pod: K8sObject): boolean {
  const app = listContainers(pod).find(({ name }) => name === CONTAINER);
  return (app?.livenessProbe ?? app?.startupProbe) !== undefined;
}

/**
 * Names the probes that may have stopped a container, limited to the container `only` if given. A pod's status does not
 * record why the kubelet stopped a container.
 */
export function probesSuspectedOfKill(pod: K8sObject, only?: string): string | undefined {
  const names = listContainers(pod).flatMap((container) => {
    if (only !== undefined && container.name !== only) return [];
    const { state, lastState } = container.status ?? {};
    const ended = state?.terminated ?? lastState?.terminated;
    if (ended === undefined || !STOPPED.has(ended.exitCode) || ended.reason === "OOMKilled") return [];
    return (["startupProbe", "livenessProbe"] as const)
      .filter((probe) => container[probe] !== undefined)
      .map((probe) => describeProbe(container, probe));
  });
  return names.length > 0 ? `Kubernetes may have stopped it because ${names.join(" or ")} failed` : undefined;
}

function describeProbe(container: Container, name: ProbeName): string {
  const { httpGet, tcpSocket, grpc } = container[name] ?? {};
  const target =
    (httpGet && `GET ${httpGet.path ?? "/"} on port ${httpGet.port}`) ??
    (tcpSocket && `TCP port ${tcpSocket.port}`) ??
    (grpc && `gRPC on port ${grpc.port}`) ??
    "a command";
  return `the ${name} of its container "${container.name}" (${target})`;
}
