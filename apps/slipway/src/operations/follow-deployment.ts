import { DEPLOYING_STATUSES } from "../model/deployment-status.ts";
import type { DeploymentDetail, DeployStepView } from "./views.ts";

const INTERVAL_MS = 250;
/** How long to wait for the last step, which may be recorded shortly after the final status. */
const LAST_STEP_MS = 2_000;
/** How long to wait for the "switch" step while no region reports a reason. A crash can leave the step open forever. */
const SWITCH_MS = 15_000;

/** How long to wait for a worker's first start. The previous version's worker must exit first, which takes up to `grace`. */
const WORKER_MS = 45_000;

type Workers = NonNullable<DeploymentDetail["workers"]>;

export interface FollowDeploymentOptions {
  /** Reads the deployment. Resolves with undefined if it has been deleted. */
  readonly read: () => Promise<DeploymentDetail | undefined>;
  readonly onChange: (detail: DeploymentDetail) => void;
  readonly signal: AbortSignal;
}

/**
 * Polls a deployment until it finishes, with no timeout. Polling is used because it cannot miss an update if a process
 * restarts. Resolves with undefined if the deployment is deleted or the signal aborts.
 */
export async function followDeployment({
  read,
  onChange,
  signal,
}: FollowDeploymentOptions): Promise<DeploymentDetail | undefined> {
  let endedAt: number | undefined;
  while (!signal.aborted) {
    const detail = await read();
    if (detail === undefined) return undefined;
    onChange(detail);
    if (!DEPLOYING_STATUSES.includes(detail.status) && pendingWorkers(detail).length === 0) {
      endedAt ??= Date.now();
      const open = runningDeploySteps(detail.steps);
      // The deployment is live before the edge replicas have confirmed the switch. A region that lags adds a note.
      const isSwitching = detail.isLive && open.some(({ name }) => name === "switch");
      const switchMs = detail.notes === undefined ? SWITCH_MS : Number.POSITIVE_INFINITY;
      const waitedMs = Date.now() - endedAt;
      const hasSteps = open.length > 0 && waitedMs <= (isSwitching ? switchMs : LAST_STEP_MS);
      if (!hasSteps && (startingWorkers(detail).length === 0 || waitedMs > WORKER_MS)) return detail;
    }
    await abortableDelay(INTERVAL_MS, signal);
  }
  return undefined;
}

/** Returns the running steps. Excludes attempts that a crash interrupted, which stay "begun" forever. */
export function runningDeploySteps(steps: readonly DeployStepView[]): readonly DeployStepView[] {
  return steps.filter(
    ({ name, attempt, status }) =>
      status === "begun" && !steps.some((other) => other.name === name && other.attempt > attempt),
  );
}

/**
 * Returns the workers that are not ready yet. Workers start after the traffic switch, so even a live deployment can have
 * some.
 */
export function pendingWorkers({ workers = [] }: DeploymentDetail): Workers {
  return workers.filter(({ readiness }) => readiness?.status === "pending");
}

/** Returns the workers that have neither started nor failed persistently. */
export function startingWorkers({ workers = [] }: DeploymentDetail): Workers {
  return workers.filter(
    ({ readiness, instances }) =>
      readiness === undefined &&
      instances.every(({ trouble }) => trouble === undefined) &&
      instances.some(({ status }) => status === "starting" || status === "restarting"),
  );
}

/** Returns the workers that fail persistently or have not become ready in time, each with the reason. */
export function failingWorkers({
  workers = [],
}: DeploymentDetail): readonly { readonly name: string; readonly reason: string }[] {
  return workers.flatMap(({ name, readiness, instances }) => {
    if (readiness?.status === "overdue") return { name, reason: `is not ready: ${readiness.reason ?? ""}` };
    const problem = instances.find((each) => each.trouble !== undefined)?.trouble;
    if (problem === undefined) return [];
    return {
      name,
      reason: `${problem.kind === "start" ? "fails to start" : "keeps crashing"}: ${problem.reason}`,
    };
  });
}

export function abortableDelay(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const onEnd = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", onEnd);
      resolve();
    };
    const timer = setTimeout(onEnd, ms);
    signal.addEventListener("abort", onEnd);
  });
}
