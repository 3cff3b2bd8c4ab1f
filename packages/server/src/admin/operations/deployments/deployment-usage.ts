/** Collects how all partitions use the deployments. Each partition counts only its own invocations and their outcomes. */

import { setTimeout as wait } from "node:timers/promises";

import { releaseHistory, type DeploymentRow, type ApplyOutcome, type StoredRelease } from "@holdfast/engine";
import { countNoun, type DeploymentInfo, HoldfastError } from "@holdfast/protocol";
import type { InvocationCount } from "@holdfast/storage";

import { type EngineAccess, type PartitionJob, tryPartitionJob } from "../../../runtime/index.ts";
import type { ReleaseDataSource } from "../history/release-health.ts";
import { allDeployments } from "../registry/deployment-lookup.ts";
import { formerNameConflictReason } from "../triggers/rename-warnings.ts";
import {
  countUnrepairedFailures,
  findUnrepairedFailures,
  type PartitionFailures,
  type UnrepairedFailureFields,
} from "./unrepaired-failures.ts";
import { countWaitingCalls, deploymentsAwaitingCheck } from "./waiting-calls.ts";

/** How long a removal waits for the check of waiting calls, and how often it counts them, in ms. */
const CHECK_WAIT_MS = 20_000;
const CHECK_POLL_MS = 500;

/** Empty unless it was requested. A partition that runs release 0.5 never reports it. */
type WaitingUsage = {
  readonly waiting?: ReadonlyMap<string, number>;
  readonly awaitingCheck?: readonly string[];
};

type PartitionUsage = WaitingUsage & {
  readonly live: ReadonlyMap<string, number>;
  readonly away: ReadonlySet<string>;
  readonly releases: ReadonlyMap<string, readonly StoredRelease[]>;
  readonly groups: readonly InvocationCount[];
  readonly failures?: PartitionFailures;
};

/** The parts of the usage that are read only on request. */
type UsageDetails = {
  /** The release outcomes and the invocation counts. */
  readonly withReleases?: boolean;
  /** The calls that have not started. The status of a deployment depends on them. */
  readonly withWaiting?: boolean;
  /** The failures that need repair. A partition that runs release 0.6 ignores this. */
  readonly withFailures?: boolean;
};

/** A partition that runs release 0.5 sends only the value of `withReleases`. */
export const DEPLOYMENT_USAGE_PARTITION_JOB: PartitionJob<UsageDetails | boolean, PartitionUsage> = {
  job: "deployment-use",
};

async function localWaitingUsage(engine: EngineAccess): Promise<WaitingUsage> {
  // Read the checks first, because one may finish during the count.
  return { awaitingCheck: deploymentsAwaitingCheck(engine.tables), waiting: await countWaitingCalls(engine) };
}

export async function localDeploymentUsage(
  engine: EngineAccess,
  unreachable: ReadonlySet<string> | undefined,
  details: UsageDetails | boolean,
): Promise<PartitionUsage> {
  const {
    withReleases = false,
    withWaiting = false,
    withFailures = false,
  } = typeof details === "boolean" ? { withReleases: details } : details;
  const { tables, store } = engine;
  const services = withReleases ? [...tables.services.keys()] : [];
  const usage = {
    ...(withFailures && { failures: await findUnrepairedFailures(engine) }),
    // Count these first, so that a call that is pinned in between is not missed.
    ...(withWaiting && (await localWaitingUsage(engine))),
    live: new Map(allDeployments(tables).map(({ id, live }) => [id, live])),
    away: unreachable ?? new Set<string>(),
    releases: new Map(services.map((name) => [name, releaseHistory(tables, name)?.releases ?? []])),
    groups: withReleases ? store.countInvocations() : [],
  };
  // A crash could undo the completion of the last invocation on a deployment.
  await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
  return usage;
}

/** Combines the current rows of this partition with a snapshot of the other partitions. */
export class DeploymentUsage implements ReleaseDataSource {
  readonly tables: ReleaseDataSource["tables"];
  readonly store: ReleaseDataSource["store"];
  readonly health: EngineAccess["health"];
  /** The partitions that did not respond. */
  readonly unavailable: readonly number[];
  /** Returns no fields without `withFailures`. */
  readonly failuresOf: (deployment: string) => UnrepairedFailureFields;
  readonly #waiting: readonly WaitingUsage[];
  readonly #others: readonly PartitionUsage[];

  /** `responses` has an element for each other partition. */
  constructor(
    engine: EngineAccess,
    waiting: WaitingUsage,
    responses: ReadonlyArray<PartitionUsage | undefined>,
    failures?: PartitionFailures,
  ) {
    const others = responses.filter((usage) => usage !== undefined);
    this.tables = engine.tables;
    this.store = {
      countInvocations: () => [...engine.store.countInvocations(), ...others.flatMap(({ groups }) => groups)],
    };
    this.unavailable = engine.tables.partitions.others.filter((_, index) => responses[index] === undefined);
    this.health = () => engine.health();
    this.failuresOf =
      failures === undefined
        ? () => ({})
        : countUnrepairedFailures([failures, ...responses.map((usage) => usage?.failures)]);
    this.#waiting = [waiting, ...others];
    this.#others = others;
  }

  /** Returns the number of in-flight invocations that are pinned to a deployment. */
  live({ id, live }: Readonly<DeploymentRow>): number {
    return this.#others.reduce((sum, usage) => sum + (usage.live.get(id) ?? 0), live);
  }

  /** Returns the number of calls and open batches that have not started and need the deployment. Requires `withWaiting`. */
  waiting({ id }: Readonly<DeploymentRow>): number {
    return this.#waiting.reduce((sum, { waiting }) => sum + (waiting?.get(id) ?? 0), 0);
  }

  /** Returns true if the deployment may be drained once its waiting calls have been checked. Requires `withWaiting`. */
  isAwaitingCheck(id: string): boolean {
    const row = this.tables.deployments.get(id);
    if (row === undefined || this.live(row) > 0 || this.status(row) !== "draining") return false;
    return this.#waiting.some(({ awaitingCheck = [] }) => awaitingCheck.includes(id));
  }

  /** A deployment is in use unless it is drained. Requires `withWaiting`. */
  status(row: Readonly<DeploymentRow>): DeploymentInfo["status"] {
    const routes = row.manifest.services.flatMap(({ name }) => this.tables.service(name) ?? []);
    if (routes.some(({ deployment, retiredAt }) => deployment === row.id && retiredAt === undefined))
      return "active";
    return this.live(row) + this.waiting(row) > 0 || this.unavailable.length > 0 ? "draining" : "drained";
  }

  isUnreachableElsewhere(id: string): boolean {
    return this.#others.some(({ away }) => away.has(id));
  }

  releasesElsewhere(service: string): readonly StoredRelease[] {
    return this.#others.flatMap(({ releases }) => releases.get(service) ?? []);
  }

  /** Throws unless all partitions have responded. */
  requireComplete(): this {
    const [partition] = this.unavailable;
    if (partition === undefined) return this;
    const hint = "Nothing was changed. Run holdfast health to find the cause, and then retry.";
    throw new HoldfastError("partition-unavailable", { partition }, { hint });
  }
}

export async function loadDeploymentUsage(
  engine: EngineAccess,
  details: UsageDetails = {},
): Promise<DeploymentUsage> {
  const { others } = engine.tables.partitions;
  const failures = details.withFailures === true ? await findUnrepairedFailures(engine) : undefined;
  const waiting = details.withWaiting === true ? await localWaitingUsage(engine) : {};
  const responses = others.map((each) =>
    tryPartitionJob(engine, each, DEPLOYMENT_USAGE_PARTITION_JOB, details),
  );
  return new DeploymentUsage(engine, waiting, await Promise.all(responses), failures);
}

/**
 * Returns the use that the removal of `ids` must respect. Without force, it throws unless all partitions respond. It also waits
 * for the check that follows a release, because scripts remove the previous deployment right after a registration.
 */
export async function usageBeforeRemoval(
  engine: EngineAccess,
  ids: readonly string[],
  force: boolean,
): Promise<DeploymentUsage> {
  const deadline = performance.now() + CHECK_WAIT_MS;
  for (;;) {
    const { services } = engine.tables;
    const usage = await loadDeploymentUsage(engine, { withWaiting: !force });
    if (force) return usage;
    usage.requireComplete();
    if (performance.now() < deadline && ids.some((id) => usage.isAwaitingCheck(id))) {
      await wait(CHECK_POLL_MS);
      continue;
    }
    // A deployment that was replaced in the meantime may have received calls after it was counted.
    if (engine.tables.services === services) return usage;
  }
}

/** Proposes the removal of a deployment. The state machine checks only the invocations of this partition. */
export async function proposeUnregister(
  engine: EngineAccess,
  usage: DeploymentUsage,
  id: string,
  force: boolean,
): Promise<ApplyOutcome> {
  const row = engine.tables.deployments.get(id);
  // Without force, the state machine rejects the removal of any deployment that receives new calls.
  const problem = force && row !== undefined ? formerNameConflictReason(engine.tables, row) : undefined;
  if (problem !== undefined) return { ok: false, code: "deployment-in-use", message: problem };
  const message = force || row === undefined ? undefined : describeRemainingUse(usage, row);
  if (message !== undefined) return { ok: false, code: "deployment-in-use", message };
  return await engine.propose({ kind: "remove-deployment", id, force });
}

/** Describes the use that the state machine cannot see. */
function describeRemainingUse(usage: DeploymentUsage, row: Readonly<DeploymentRow>): string | undefined {
  if (usage.live(row) > row.live) {
    const pinned = countNoun(usage.live(row), "in-flight invocation is", "in-flight invocations are");
    return `${row.id} is in use: ${pinned} pinned to it, and would be paused if it were removed. First wait for it to drain or resume its invocations on another deployment. To remove it anyway, use force`;
  }
  if (row.live > 0 || usage.status(row) !== "draining") return undefined;
  const waiting = countNoun(
    usage.waiting(row),
    "waiting call or open batch needs",
    "waiting calls or open batches need",
  );
  return `${row.id} is in use: ${waiting} its code. First wait for it to drain. To remove it anyway, use force`;
}
