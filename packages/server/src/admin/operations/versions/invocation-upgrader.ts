/**
 * Manages in-flight invocations when code changes. `InvocationUpgrader` moves them to new code if their handler opts in, resumes
 * stopped invocations when their code is replaced with compatible code, and counts the invocations that no deployment
 * serves.
 *
 * Its state is derived from the tables and from verdicts, so it starts over after a crash or on another server. It persists
 * only the `ReplayCheckCache` of an embedded engine. It runs while the engine is idle.
 */

import {
  IN_PROCESS_SCHEME,
  checkCanRunOnDeployment,
  releaseHistory,
  deployedRelease,
  type Invocation,
  isPausedByOperator,
} from "@holdfast/engine";
import { HoldfastError, type CompatibilityReport, UNSERVED_CAUSES } from "@holdfast/protocol";

import { type MetricSample, type ServerProblem, toSample } from "../../../base/index.ts";
import { type Engine, submitDocuments } from "../../../runtime/index.ts";
import { runCompatCheck, isFullyReplayed, type CompatOptions } from "../check/compatibility-check.ts";
import { checkedCallsDocument } from "../deployments/waiting-calls.ts";
import {
  allDeployments,
  deploymentsFor,
  autoUpgradeHandlers,
  isEndpointDown,
} from "../registry/deployment-lookup.ts";
import { moveInvocations } from "./move-invocations.ts";
import { resumeDecodableInvocations } from "./undecodable-invocations.ts";
import {
  countUnserved,
  findUnservedCalls,
  hasProgressed,
  latestDeploymentToMoveTo,
  unregisteredHandlers,
  totalUnserved,
  unservedCallsProblem,
  type HandlerGroupKey,
  type IncompatibleVerdict,
  type UnservedCounts,
} from "./unserved-invocations.ts";
import { pinIncompatibleCalls } from "./unstarted-calls.ts";

/** The interval at which the watch checks whether a round is due, in ms. */
const POLL_MS = 500;
/** The pause after a round is this multiple of the round's duration, clamped to the bounds below (in ms). */
const REST_FACTOR = 20;
const REST_MS_MIN = 2_000;
const REST_MS_MAX = 60_000;
/** The bounds of the interval at which the watch probes old deployments and rechecks incompatible journals, in ms. */
const PROBE_MS_MIN = 15_000;
const PROBE_MS_MAX = 3_600_000;

/**
 * Returns the delay until the next probe. Old versions are usually shut down soon after a deploy. Later probes become less
 * frequent, because each one keeps a serverless deployment awake. `quietMs` is the time since the deployments last changed
 * or one failed to respond.
 */
function nextProbeMs(quietMs: number): number {
  return Math.min(PROBE_MS_MAX, Math.max(PROBE_MS_MIN, quietMs / 10));
}

export type InvocationUpgraderOptions = {
  /** The command or API call that lists the unserved invocations. */
  readonly listedBy: string;
  readonly onInternalError: (error: unknown) => void;
  /** Called when invocations start waiting for a version that no deployment serves. */
  readonly onProblem?: (problem: ServerProblem) => void;
  /** If false, only `unserved()` starts a round, so that nothing depends on real time. Default: true. */
  readonly polls?: boolean;
};

/**
 * `journalLength` is the length of the journal that was checked. `isProvisional` is true if the invocation's current
 * deployment did not respond.
 */
type Staying = { readonly journalLength: number; readonly isProvisional: boolean };

export class InvocationUpgrader {
  readonly #engine: Engine;
  readonly #options: InvocationUpgraderOptions;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** The round in progress, or the last one. */
  #round: Promise<void> = Promise.resolve();
  #roundsAhead = 0;
  #dueAt = 0;
  #probeAt = 0;
  #quietSince = 0;
  /** The registered deployments as of the last round, serialized for comparison. */
  #registered: string | undefined = undefined;
  /**
   * Deployments whose code may have been replaced, and whose invocations have not been checked against it yet. Each value is
   * the latest engine time at which the earlier code can have run.
   */
  readonly #replaced = new Map<string, number>();
  /** The release numbers at the last comparison, by deployment and service. Undefined if there is only one partition. */
  #releases: Map<string, number> | undefined;
  /** For each service, the release and revision against which its delayed and queued calls were checked. */
  readonly #checkedCode = new Map<string, string>();
  #missingHandlers: readonly HandlerGroupKey[] = [];
  readonly #incompatible = new Map<string, IncompatibleVerdict>();
  /** Invocations that cannot move to the latest code. */
  #staying = new Map<string, Staying>();
  /**
   * Old deployments that have responded to a probe since `#takeOver` last ran. Provisional verdicts for their invocations
   * must be checked again.
   */
  #responding: ReadonlySet<string> = new Set();
  /**
   * Deployments that did not respond to a probe. The engine may not know yet that they are unreachable, because no attempt
   * has tried them.
   */
  #silent: ReadonlySet<string> = new Set();
  #found: CompatibilityReport | undefined = undefined;

  constructor(engine: Engine, options: InvocationUpgraderOptions) {
    this.#engine = engine;
    this.#options = options;
    engine.whenActive(() => this.#start());
  }

  #start(): void {
    const [engine, options] = [this.#engine, this.#options];
    if (this.#isClosed) return;
    // In-process code may be different after every start.
    for (const { id, url, live } of engine.hasOwnCode ? allDeployments(engine.tables) : []) {
      if (!url.startsWith(IN_PROCESS_SCHEME)) continue;
      if (live > 0) this.#replaced.set(id, Math.max(engine.now(), engine.tables.meta.now));
      else this.#recordCheck([]);
    }
    this.#followReplacements();
    if (options.polls !== false) this.#timer = setInterval(() => this.#poll(), POLL_MS).unref();
  }

  /** Call this when the code at a deployment's address may have changed. */
  codeReplaced(deployment: string): void {
    // During a rolling update, the earlier code keeps running after the registration.
    this.#replaced.set(deployment, Number.POSITIVE_INFINITY);
    this.#dueAt = 0;
  }

  /** Runs all pending checks and moves, then returns the invocations that no deployment serves. */
  async unserved(): Promise<CompatibilityReport> {
    this.#probeAt = 0;
    // Concurrent callers share a round that has not started yet.
    await (this.#roundsAhead > 1 ? this.#round : this.#nextRound());
    return await this.#find(true);
  }

  /** Returns the results of the last round. The report omits the invocations on unreachable deployments. */
  known(): { readonly away: ReadonlySet<string>; readonly report: CompatibilityReport | undefined } {
    return { away: this.away(), report: this.#found };
  }

  problems(): readonly ServerProblem[] {
    const counts = this.#counts();
    // Deployments that attempts have failed to reach are reported as separate problems.
    const reported = this.#liveOn(this.#engine.health().deploymentsUnreachable);
    return totalUnserved(counts) > reported ? [unservedCallsProblem(counts, this.#options.listedBy)] : [];
  }

  measure(): readonly MetricSample[] {
    const counts = this.#counts();
    return UNSERVED_CAUSES.map((cause) => toSample("holdfast_unserved_invocations", counts[cause], cause));
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
  }

  #counts(): UnservedCounts {
    return countUnserved(this.#found, this.#liveOn([...this.away()]));
  }

  /** Returns the unreachable deployments, including those that no attempt has tried to reach. */
  away(): ReadonlySet<string> {
    const unreachable = [...this.#silent, ...this.#engine.health().deploymentsUnreachable];
    return new Set(unreachable.filter((id) => this.#engine.tables.deployments.get(id) !== undefined));
  }

  #liveOn(deployments: readonly string[]): number {
    return deployments.reduce((sum, id) => sum + (this.#engine.tables.deployments.get(id)?.live ?? 0), 0);
  }

  #find(listsUnreachable: boolean): Promise<CompatibilityReport> {
    return findUnservedCalls(this.#engine, {
      missing: this.#missingHandlers,
      incompatible: this.#incompatible,
      away: this.away(),
      listsUnreachable,
    });
  }

  #poll(): void {
    if (this.#roundsAhead > 0) return;
    this.#followReplacements();
    if (performance.now() >= this.#dueAt || this.#registeredNow() !== this.#registered)
      void this.#nextRound();
  }

  #registeredNow(): string {
    return allDeployments(this.#engine.tables)
      .map(({ id, url, revisions }) => `${id} ${url} ${Object.values(revisions).join()}`)
      .join();
  }

  /** Queues a round to run after the current one. The returned promise never rejects. */
  #nextRound(): Promise<void> {
    this.#roundsAhead += 1;
    this.#round = this.#round.then(async () => {
      const began = performance.now();
      this.#dueAt = Number.POSITIVE_INFINITY;
      try {
        if (!this.#isClosed && !this.#engine.isPassive) await this.#doRound();
      } catch (error) {
        // A `HoldfastError` is expected: a deployment was removed concurrently, or the engine is not accepting records.
        if (!this.#isClosed && !(error instanceof HoldfastError)) this.#options.onInternalError(error);
      }
      const now = performance.now();
      const restMs = Math.min(REST_MS_MAX, Math.max(REST_MS_MIN, (now - began) * REST_FACTOR));
      this.#dueAt = Math.min(this.#dueAt, now + restMs);
      this.#roundsAhead -= 1;
    });
    return this.#round;
  }

  /**
   * Only partition 0 receives the request that replaces code, and that request fails if another partition is down. With
   * several partitions, each one therefore watches for a new release at a known address. The revisions would not show it,
   * because they stay the same if the manifest does.
   */
  #followReplacements(): void {
    const { tables } = this.#engine;
    if (tables.partitions.placement === undefined) return;
    const before = this.#releases;
    this.#releases = new Map();
    // Each service numbers its own releases, and a replacement can add, remove or reorder services.
    for (const { id, manifest } of allDeployments(tables))
      for (const { name } of manifest.services) {
        const history = releaseHistory(tables, name);
        const last = deployedRelease(history, id);
        if (last === undefined) continue;
        const key = `${id} ${name}`;
        this.#releases.set(key, last.number);
        if (before === undefined) continue;
        const known = before.get(key) ?? history?.releases.find((one) => one.deployment === id)?.number;
        if (known !== last.number) this.codeReplaced(id);
      }
  }

  async #doRound(): Promise<void> {
    this.#followReplacements();
    const registered = this.#registeredNow();
    const hasChanged = registered !== this.#registered || this.#replaced.size > 0;
    this.#registered = registered;
    if (hasChanged) this.#staying.clear();
    await this.#pinIncompatibleCalls();
    if (hasChanged || this.#missingHandlers.length > 0)
      this.#missingHandlers = await unregisteredHandlers(this.#engine);
    for (const deployment of Array.from(this.#replaced.keys())) await this.#checkPinned(deployment);
    await this.#moveUnstarted();
    await this.#takeOver();
    // Probe after the moves, because a request to an unreachable address can take a long time to fail.
    if (hasChanged || performance.now() >= this.#probeAt) {
      this.#probeAt = performance.now() + PROBE_MS_MIN;
      await Promise.all([
        this.#probeOldDeployments(),
        this.#recheckIncompatible(),
        resumeDecodableInvocations(this.#engine, () => this.#isClosed),
      ]);
      const now = performance.now();
      if (hasChanged || this.#silent.size > 0) this.#quietSince = now;
      // A concurrent call to `unserved()` may have requested another probe.
      if (this.#probeAt > 0) this.#probeAt = now + nextProbeMs(now - this.#quietSince);
    }
    const hadProblem = this.#found !== undefined && this.problems().length > 0;
    this.#found = await this.#find(false);
    if (!hadProblem && !this.#isClosed)
      for (const problem of this.problems()) this.#options.onProblem?.(problem);
  }

  async #pinIncompatibleCalls(): Promise<void> {
    for (const [service, { revision }] of Array.from(this.#engine.tables.services)) {
      const code = `${checkedCallsDocument(this.#engine.tables, service).text} ${revision}`;
      if (this.#isClosed || this.#checkedCode.get(service) === code) continue;
      await pinIncompatibleCalls(this.#engine, service, () => this.#isClosed);
      this.#checkedCode.set(service, code);
    }
  }

  /**
   * Probes old deployments. The next attempt of a sleeping invocation may be days away, and an unreachable deployment would
   * go unnoticed until then.
   */
  async #probeOldDeployments(): Promise<void> {
    const { tables } = this.#engine;
    const newest = new Set(Array.from(tables.services.values(), ({ deployment }) => deployment));
    // Skip the latest deployments, because real attempts already reveal whether they are reachable. In-process deployments
    // are always probed, because this process may not be running their code.
    const needed = allDeployments(tables).filter(
      ({ id, url, live }) => live > 0 && (!newest.has(id) || url.startsWith(IN_PROCESS_SCHEME)),
    );
    const isSilent = await Promise.all(needed.map((row) => isEndpointDown(this.#engine, row)));
    this.#silent = new Set(needed.filter((_, index) => isSilent[index]).map(({ id }) => id));
    this.#responding = new Set(needed.filter((_, index) => !isSilent[index]).map(({ id }) => id));
  }

  /**
   * Checks a deployment's pinned invocations against its replaced code, and resumes the stopped ones that are now
   * compatible.
   */
  async #checkPinned(deployment: string): Promise<void> {
    const replacedAt = this.#replaced.get(deployment) ?? Number.POSITIVE_INFINITY;
    this.#replaced.delete(deployment);
    const code = this.#engine.tables.deployments.get(deployment);
    if (code === undefined) return;
    const isInProcess = code.url.startsWith(IN_PROCESS_SCHEME);
    const ids = isInProcess ? this.#engine.checkedRelease.unresolved() : undefined;
    if (ids?.length === 0) return;
    const unresolved = code.live === 0 ? [] : await this.#resumeCompatible(deployment, replacedAt, ids);
    // Closing ends the check early.
    if (isInProcess && !this.#isClosed) this.#recordCheck(unresolved);
  }

  /** Checks `ids`, or all invocations of the deployment. Returns those that are not compatible or could not be resumed. */
  async #resumeCompatible(
    deployment: string,
    replacedAt: number,
    ids: readonly string[] | undefined,
  ): Promise<readonly string[]> {
    // Running invocations need no check, because their attempts reveal any incompatibility.
    const filter = { deployment, status: ["suspended", "ready", "backing-off", "paused"] } as const;
    const options = this.#recordingVerdicts(deployment);
    const unmatched: string[] = [];
    const busy = await moveInvocations(this.#engine, deployment, {
      ...options,
      filter: ids === undefined ? filter : { ...filter, ids },
      // A later invocation has run only on the current code. A replay would needlessly repeat its code outside of steps.
      isLeftOut: ({ createdAt }) => createdAt > replacedAt,
      takes: (_row, verdict) => isFullyReplayed(verdict),
      onVerdict: (result) => {
        options.onVerdict?.(result);
        if (!isFullyReplayed(result.verdict)) unmatched.push(result.id);
      },
    });
    return [...unmatched, ...busy];
  }

  #recordCheck(unresolved: readonly string[]): void {
    const change = this.#engine.checkedRelease.changeAfterCheck(unresolved);
    if (change !== undefined) submitDocuments(this.#engine, [change]);
  }

  /**
   * Rechecks incompatible invocations, because a process can restart with different code at the same address without
   * registering again.
   */
  async #recheckIncompatible(): Promise<void> {
    const { deployments, invocations } = this.#engine.tables;
    for (const [deployment, entries] of Map.groupBy(this.#incompatible, ([, each]) => each.deployment)) {
      const ids: string[] = [];
      for (const [id] of entries) {
        await this.#engine.pause();
        const row = invocations.get(id);
        if (row?.deployment === deployment && row.status !== "completed") ids.push(id);
        else this.#incompatible.delete(id);
      }
      const code = deployments.get(deployment);
      if (code !== undefined && !code.url.startsWith(IN_PROCESS_SCHEME) && ids.length > 0)
        await runCompatCheck(this.#engine, code, {
          filter: { ids },
          ...this.#recordingVerdicts(deployment),
        });
    }
  }

  /**
   * Returns check options that record verdicts in `#incompatible`. These checks do not look ahead: the earlier code is gone, so
   * there is no baseline to show whether an error past the end of the journal is new.
   */
  #recordingVerdicts(deployment: string): CompatOptions {
    return {
      isReplayOnly: true,
      isStopped: () => this.#isClosed,
      onVerdict: ({ id, verdict }) => {
        const commandCount = this.#isClosed
          ? 0
          : (this.#engine.tables.invocations.get(id)?.commandCount ?? 0);
        if (isFullyReplayed(verdict)) this.#incompatible.delete(id);
        else if (verdict.kind === "stops")
          this.#incompatible.set(id, { finding: verdict, deployment, commandCount });
      },
    };
  }

  /**
   * Moves calls that have made no progress to a release that has their handler. The first attempt pins a call to its
   * deployment even if that deployment lacks the handler. As for a queued call, only an incompatible verdict prevents the move.
   */
  async #moveUnstarted(): Promise<void> {
    const { tables } = this.#engine;
    for (const handler of this.#missingHandlers) {
      const to = latestDeploymentToMoveTo(tables, handler);
      if (to === undefined || tables.deployments.get(handler.deployment) === undefined) continue;
      await moveInvocations(this.#engine, to, {
        filter: handler,
        isReplayOnly: true,
        // Skip moves that the state machine would reject. They would otherwise be proposed again in every round.
        isLeftOut: (row) => hasProgressed(row) || checkCanRunOnDeployment(tables, to, row) !== undefined,
        isStopped: () => this.#isClosed || latestDeploymentToMoveTo(tables, handler) !== to,
        takes: (_row, verdict) => verdict.kind !== "stops",
        resumes: (row) => !isPausedByOperator(row),
      });
    }
  }

  /** Moves invocations from older deployments to the latest one, for handlers that set `versioning` to "newest". */
  async #takeOver(): Promise<void> {
    const { tables } = this.#engine;
    const [before, responding] = [this.#staying, this.#responding];
    this.#responding = new Set();
    const staying = new Map<string, Staying>();
    for (const [service, { deployment: to, manifest }] of Array.from(tables.services)) {
      const handlers = autoUpgradeHandlers(manifest);
      if (handlers.length === 0) continue;
      const isLeftOut = ({ id, target, journalLength, deployment = "" }: Readonly<Invocation>): boolean => {
        const known = before.get(id);
        if (known?.journalLength === journalLength && !(known.isProvisional && responding.has(deployment)))
          staying.set(id, known);
        return staying.has(id) || !handlers.includes(target.handler);
      };
      for (const deployment of this.#olderDeployments(service, to)) {
        await moveInvocations(this.#engine, to, {
          filter: { service, deployment },
          isLeftOut,
          isStopped: () => this.#isClosed || tables.service(service)?.deployment !== to,
          onVerdict: ({ id, journalLength, verdict }) => {
            if (verdict.kind === "goes-on" || verdict.cause === "unreachable") return;
            // Do not cache a "no-baseline" verdict for a running invocation. Once the invocation suspends, a check can see
            // what it is waiting for, but its journal length stays the same, so a cached verdict would not be invalidated.
            if (verdict.cause !== "no-baseline" || tables.invocations.get(id)?.status !== "running")
              staying.set(id, { journalLength, isProvisional: verdict.isProvisional === true });
          },
        });
      }
    }
    this.#staying = staying;
  }

  /**
   * Returns the deployments other than `newest` on which the service may have in-flight invocations, including removed
   * deployments.
   */
  #olderDeployments(service: string, newest: string): ReadonlySet<string> {
    const older = new Set([
      ...deploymentsFor(this.#engine.tables, service).flatMap(({ id, live }) => (live > 0 ? [id] : [])),
      ...this.#missingHandlers.flatMap((handler) =>
        handler.service === service ? [handler.deployment] : [],
      ),
    ]);
    older.delete(newest);
    older.delete("");
    return older;
  }
}
