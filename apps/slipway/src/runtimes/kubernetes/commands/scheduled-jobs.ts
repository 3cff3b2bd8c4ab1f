/**
 * Runs scheduled commands as Jobs. A Job is named after its run, and starts in three steps: the reconciler creates it
 * suspended, the run's start is claimed for its UID, and the reconciler activates that UID. A new leader can continue after any
 * step. A Job that is created again has another UID, so it never starts.
 */

import { randomUUID } from "node:crypto";

import type { LogArchive } from "../../../model/interfaces/log-archive.ts";
import type { DesiredInstances, InstanceSpec, ScheduledRunResult } from "../../../model/interfaces/region.ts";
import { scheduleLogName } from "../../../model/log-sources.ts";
import { endScheduledRunLog } from "../../local/scheduled-run-log.ts";
import {
  isVersionReplaced,
  SCHEDULED_RUN_ENDS,
  ScheduledRunTracker,
  type ScheduledRunEnd,
  type TrackedScheduledRun,
} from "../../local/scheduled-runs.ts";
import { isInactive } from "../activation.ts";
import {
  scheduledJobName,
  toScheduledWorkload,
  type K8sRegionConfig,
  type K8sWorkload,
} from "../desired-objects.ts";
import { hasPodEnded } from "../namespace-cache.ts";
import { k8sJobFailure } from "../pod-interruptions.ts";
import type { SavedRegionState } from "../region-state.ts";
import {
  appContainerStatus,
  k8sAnnotation,
  k8sCondition,
  labelValue,
  type K8sObject,
} from "../resource-kinds.ts";
import { isPodStartPrevented } from "../start-blockers.ts";
import { awaitCommandJob, awaitLastLines, commandWaitReason, type CommandJobContext } from "./await-job.ts";
import { DELETED_JOB_REASON } from "./job-outcomes.ts";

/** How long a run that must end waits for an unavailable cluster, in milliseconds. The Job's own deadline then stops it. */
const OUTAGE_MS = 60_000;
const LOST: ScheduledRunEnd = { outcome: "interrupted", reason: DELETED_JOB_REASON };
const STARTED_LATE: ScheduledRunEnd = {
  outcome: "interrupted",
  reason: "its pod started just as Slipway stopped waiting for it",
};

interface ScheduledJobsOptions extends CommandJobContext {
  readonly site: K8sRegionConfig;
  readonly stops: SavedRegionState["stops"];
  readonly logPath: (name: string, deployment: string) => string;
  readonly logArchive: LogArchive | undefined;
  /** Returns the region's other programs. */
  readonly programs: () => readonly InstanceSpec[];
  readonly onChange: () => void;
}

export class K8sScheduledJobs {
  readonly runs: ScheduledRunTracker = new ScheduledRunTracker((tracked) => this.#execute(tracked));
  readonly #options: ScheduledJobsOptions;
  /** The UID for which each run in progress has claimed its start. */
  readonly #claims = new WeakMap<TrackedScheduledRun, string>();
  /** See `SavedRegionState`. The reconciler saves it before it deletes a Job, so a new leader knows why the Job is gone. */
  readonly #stops: Map<string, ScheduledRunEnd>;
  /** Maps the Job name of each run whose result is not recorded yet to the run. */
  #unrecorded: ReadonlyMap<string, { readonly id: string; readonly deployment: string }> = new Map();

  constructor(options: ScheduledJobsOptions) {
    this.#options = options;
    this.#stops = new Map(Object.entries(options.stops));
  }

  get memory(): SavedRegionState["stops"] {
    return Object.fromEntries(this.#stops);
  }

  /** The Jobs that the reconciler must create. */
  get workloads(): readonly K8sWorkload[] {
    return this.runs.inProgress.filter(({ signal }) => !signal.aborted).map((each) => this.#workloadOf(each));
  }

  /** Maps the name of each Job that the reconciler must keep to its deployment. Deleting a Job stops its command. */
  get retained(): ReadonlyMap<string, string> {
    const kept = [...this.#unrecorded].filter(([, { id }]) => !this.runs.wasStopped(id));
    return new Map(kept.map(([name, { deployment }]) => [name, deployment]));
  }

  apply(desired: DesiredInstances): void {
    const { site } = this.#options;
    this.#unrecorded = new Map(
      desired.scheduled?.map((run) => [scheduledJobName(site, run.deployment, run.id), run]),
    );
    this.runs.apply(desired);
    for (const name of this.#stops.keys()) if (!this.#unrecorded.has(name)) this.#stops.delete(name);
  }

  /** A stopped run still writes to its log after its pod is gone. */
  async whenStoppedRunsEnd(deployment: string): Promise<void> {
    const stopped = this.runs.inProgress.filter(
      ({ spec, signal }) => spec.deployment === deployment && signal.aborted,
    );
    await Promise.all(stopped.map(({ ended }) => ended));
  }

  isClaimed({ metadata: { uid = "" } }: K8sObject): boolean {
    return this.runs.inProgress.some((each) => !each.signal.aborted && this.#claims.get(each) === uid);
  }

  /** Returns whether a replaced version's command may still write the environment's persistent files. */
  holdsFiles(files: string): boolean {
    return this.#unfinished().some(
      (object) =>
        k8sAnnotation(object, "files") === files &&
        isVersionReplaced({ deployment: labelValue(object, "deployment"), files }, this.#options.programs()),
    );
  }

  #workloadOf({ spec, run }: TrackedScheduledRun): K8sWorkload {
    return toScheduledWorkload(this.#options.site, spec, run, Date.now());
  }

  /** Returns the pods that have not ended, and the Jobs that can still create one. */
  #unfinished(): readonly K8sObject[] {
    const { namespace } = this.#options;
    const isOpen = (job: K8sObject): boolean =>
      k8sJobFailure(job) === undefined && k8sCondition(job, "Complete")?.status !== "True";
    return [
      ...namespace.all("Job").filter(isOpen),
      ...namespace.all("Pod").filter((pod) => !hasPodEnded(pod)),
    ];
  }

  async #execute(tracked: TrackedScheduledRun): Promise<ScheduledRunResult> {
    const { logs, logPath, logArchive, onChange } = this.#options;
    const { spec, run } = tracked;
    const program = this.#workloadOf(tracked);
    const log = logPath(scheduleLogName(run.name), spec.deployment);
    tracked.signal.addEventListener("abort", () => this.#rememberStop(tracked, program));
    const over = new AbortController();
    const signal = AbortSignal.any([tracked.signal, over.signal]);
    onChange();
    const watched = this.#watch(tracked, program, log, signal);
    const claimed = this.#claim(tracked, program, signal);
    let end = await Promise.race([
      this.#awaitEnd(tracked, program, signal),
      watched,
      claimed.then(() => watched),
    ])
      .catch((error: unknown) => tracked.stoppedAs ?? Promise.reject(error as Error))
      .finally(() => over.abort());
    // The pod of a deleted Job may still be running.
    if (end.outcome === "interrupted") tracked.stop(end);
    end = this.#stops.get(program.name) ?? end; // The first stop overrides the exit code, also after a takeover.
    const hasStarted = tracked.signal.aborted && (await this.#whenStopped(program));
    if (end.outcome === "not_started" && hasStarted) end = STARTED_LATE;
    logs.end(program.name); // The next run writes to the same log.
    await logArchive?.position(log, run.id); // Downloads the output that earlier leaders have copied.
    const result = endScheduledRunLog(log, run.id, end, logArchive);
    await logArchive?.flush(log);
    return result;
  }

  /** Skips "not_started", which only a leader that has watched the pod until it was gone can report. */
  #rememberStop({ stoppedAs }: TrackedScheduledRun, { name }: K8sWorkload): void {
    if (stoppedAs === undefined || stoppedAs.outcome === "not_started" || this.#stops.has(name)) return;
    this.#stops.set(name, stoppedAs);
  }

  /** Claims the start for the run's Job as soon as it exists. */
  async #claim(tracked: TrackedScheduledRun, { name }: K8sWorkload, signal: AbortSignal): Promise<void> {
    const { namespace, until, onChange } = this.#options;
    const job = await until(() => namespace.get("Job", name), signal);
    if (!isInactive(job)) return;
    const { uid = "" } = job.metadata;
    if (await tracked.run.claimStart(uid)) this.#claims.set(tracked, uid);
    else tracked.stop(LOST);
    onChange();
  }

  async #awaitEnd(
    tracked: TrackedScheduledRun,
    program: K8sWorkload,
    signal: AbortSignal,
  ): Promise<ScheduledRunEnd> {
    const end = await awaitCommandJob(this.#options, program, signal);
    if ("stage" in end) return this.#giveUp(tracked, program, end.reason);
    const { exitCode, reason } = end;
    if (exitCode === 0) return { outcome: "succeeded", exitCode };
    if (exitCode !== undefined) return { outcome: "failed", exitCode, reason };
    const isLate =
      k8sJobFailure(this.#options.namespace.get("Job", program.name))?.reason === "DeadlineExceeded";
    return isLate ? SCHEDULED_RUN_ENDS.timedOut : { outcome: "interrupted", reason };
  }

  /** Copies the command's output. Resolves only if the command must be stopped. */
  async #watch(
    tracked: TrackedScheduledRun,
    program: K8sWorkload,
    log: string,
    signal: AbortSignal,
  ): Promise<ScheduledRunEnd> {
    const { namespace, reconciler, outcomes, logs, until, programs } = this.#options;
    const { name, spec, scheduled } = program;
    const { deadline } = tracked.run;
    const { timedOut, replaced } = SCHEDULED_RUN_ENDS;
    const latest = Math.max(deadline, Date.now()) + OUTAGE_MS;
    const end = await until(() => {
      const [pod] = namespace.listPods(name);
      if (pod !== undefined) logs.copy(pod, log);
      if (!namespace.isCurrent) return Date.now() > latest ? timedOut : undefined;
      // An earlier leader may have saved its stop without deleting the Job.
      if (this.#stops.has(name)) return this.#stops.get(name);
      if (appContainerStatus(pod)?.state?.terminated !== undefined) return undefined;
      if (outcomes.outcomeOf(name, reconciler.hasLost(program), Date.now()) !== undefined) return undefined;
      if (scheduled?.keepsFiles === true && isVersionReplaced(spec, programs())) return replaced;
      return Date.now() >= deadline ? timedOut : undefined;
    }, signal);
    const wait = end === timedOut ? commandWaitReason(this.#options, name) : undefined;
    if (wait !== undefined) return this.#giveUp(tracked, program, wait.reason);
    tracked.stop(end);
    return end;
  }

  /** Stops a run whose pod cannot start or cannot be observed. */
  async #giveUp(
    tracked: TrackedScheduledRun,
    { name }: K8sWorkload,
    reason: string,
  ): Promise<ScheduledRunEnd> {
    const { namespace } = this.#options;
    const job = namespace.isCurrent ? namespace.get("Job", name) : undefined;
    // A suspended Job may replace a deleted one that has run.
    const mayHaveStarted =
      job === undefined || isInactive(job)
        ? !(await tracked.run.claimStart(job?.metadata.uid ?? randomUUID()))
        : namespace.listPods(name).some((pod) => hasCommandStarted(pod) || !isPodStartPrevented(pod));
    const end: ScheduledRunEnd = mayHaveStarted
      ? { outcome: "interrupted", reason: `its result is unknown: ${reason}` }
      : { outcome: "not_started", reason };
    tracked.stop(end);
    return end;
  }

  /** Waits for the command to exit, so that the next run cannot overlap it. Returns whether a pod showed that it had started. */
  async #whenStopped({ name }: K8sWorkload): Promise<boolean> {
    const { namespace, reconciler, until, onChange } = this.#options;
    const latest = Date.now() + OUTAGE_MS;
    let hasStarted = false;
    onChange();
    await until(() => {
      hasStarted ||= namespace.listPods(name).some(hasCommandStarted);
      const isGone = !this.#unfinished().some((object) => labelValue(object, "program") === name);
      const isUnavailable = !namespace.isCurrent || reconciler.failure !== undefined;
      return isGone || (isUnavailable && Date.now() > latest) || undefined;
    });
    await awaitLastLines(this.#options, name);
    return hasStarted;
  }
}

/** When the kubelet deletes a pod, it also reports a container that never ran as terminated, but without a start time. */
function hasCommandStarted(pod: K8sObject): boolean {
  const { running, terminated } = appContainerStatus(pod)?.state ?? {};
  return running !== undefined || typeof terminated?.startedAt === "string";
}
