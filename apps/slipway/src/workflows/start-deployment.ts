import { once } from "node:events";

import { TerminalError, type Context, type RetryOptions, type StepContext } from "@holdfast/sdk/v1";

import type { DbTransaction, DbReader } from "../database/database.ts";
import { dispatchEnvironmentEvent } from "../database/environment-state.ts";
import { deploymentsWithProject, findDbRow, requireRowById, deploymentQuery } from "../database/queries.ts";
import { hasRunReleaseCommand, moveDeployStatus } from "../database/status-transition.ts";
import { MUST_RUN_STATUSES } from "../model/deployment-status.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import { earlierActivations } from "../model/environment-request-order.ts";
import { errorSummary } from "../model/error-messages.ts";
import { isHealthyHttpStatus } from "../model/healthy-status.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import type { HostPort } from "../model/interfaces/region.ts";
import { findMissingRegions } from "../model/missing-regions.ts";
import {
  k8sInstanceSpec,
  baseInstanceSpec,
  stripEnvScript,
  parseRunPlan,
  type RunPlan,
  regionFailuresMax,
} from "../model/run-plan.ts";
import { readAppIdentity } from "./app-identity.ts";
import { ARTIFACT_RETRY, artifactStoreFailure, withArtifactStoreRetry } from "./artifact-store-retry.ts";
import { runDeployStep, type WorkflowDeps } from "./dependencies.ts";
import { decryptVariables } from "./desired-state.ts";
import { awaitWorkDirHandover } from "./file-handover-checks.ts";
import { imageWarningsAfterFirstRun, preStartImageWarnings } from "./image-warnings.ts";
import { requireRegion, whenAbandonedDeployStopped } from "./regions.ts";
import { withReleaseLock, type ReleaseCommandRunner } from "./release-command-lock.ts";
import {
  isPreemptedError,
  requireFirstInLine,
  readPrecedence,
  loadEnvironmentState,
  runUntilPreempted,
  type RequestRef,
} from "./request-precedence.ts";

const SMOKE_TEST_RETRY: RetryOptions = { attempts: 5, initial: "100ms", max: "1s" };
/** The maximum number of pull attempts. With backoff, they take about ten minutes. */
const PULL_ATTEMPTS_MAX = 66;
/**
 * The retry policy for pulling and unpacking. It retries long enough to survive a short outage of the registry or the
 * container engine. The number of attempts is limited for every kind of failure, because the environment cannot switch
 * traffic during the retries.
 */
export const IMAGE_PULL_RETRY: RetryOptions = { attempts: PULL_ATTEMPTS_MAX, max: "10s" };
/**
 * The timeout for the test request. A step timeout is not used, because it would also count time spent waiting for an
 * unavailable database.
 */
const SMOKE_TEST_MS = 60_000;

interface StartInfo {
  readonly plan: RunPlan;
  readonly host: string;
  readonly environment: string;
  /** True if the deployment has never been live and its release command has never succeeded. */
  readonly isFirstTime: boolean;
}

/**
 * Starts a deployment, and resolves when it is healthy and has passed the "visit" step. It has received no traffic at that
 * point. The caller must call `stopStartedInstances` if this fails or is interrupted.
 */
export async function startDeployment(ctx: Context, deps: WorkflowDeps, claim: RequestRef): Promise<void> {
  const { deployment } = claim.request;
  const info = await ctx.run(`look at ${deployment}`, async ({ signal }) => {
    await awaitWorkDirHandover(deps, claim, signal); // The release command needs the files too.
    return readStartInfo(deps, claim);
  });
  const { plan } = info;
  if (info.isFirstTime && plan.release !== undefined) await runRelease(ctx, deps, claim, info);
  const describe = (): string => plan.regions.join(", ");
  await runDeployStep(ctx, deps, { deployment, name: "start", retry: IMAGE_PULL_RETRY, describe }, (step) =>
    start(deps, claim, step),
  );
  await untilHealthy(ctx, deps, claim, plan);
  await smokeTest(ctx, deps, claim, info);
}

/**
 * Finishes the release command of a workflow that was restarted while holding the release lock. The request must do this
 * before it yields to a later request, because later requests wait for that lock. Simply releasing the lock is unsafe,
 * because the command may still be running in a cluster.
 */
export async function finishReleaseCmd(ctx: Context, deps: WorkflowDeps, claim: RequestRef): Promise<void> {
  const info = await ctx.run(`look at ${claim.request.deployment}`, () => readStartInfo(deps, claim));
  await runRelease(ctx, deps, claim, info);
}

function runRelease(ctx: Context, deps: WorkflowDeps, claim: RequestRef, info: StartInfo): Promise<void> {
  return withReleaseLock(ctx, deps, claim, info.plan.settings.releaseGraceMs, (run) =>
    release(ctx, deps, claim.request.deployment, info, run),
  );
}

async function readStartInfo(
  { database, baseDomain, instancesMax }: WorkflowDeps,
  claim: RequestRef,
): Promise<StartInfo> {
  const { request } = claim;
  const { deployment } = request;
  const row = await deploymentQuery(database.read, deployment)
    .select(["deployment.plan", "deployment.liveAt", "environment.label", "environment.id"])
    .executeTakeFirst();
  const plan = parseRunPlan(row?.plan ?? null);
  if (row === undefined || plan === undefined) throw endedError(deployment);
  const isFirstTime = row.liveAt === null && !(await hasRunReleaseCommand(database.read, deployment));
  // `start` checks capacity too. Check it now as well, because a release command's changes cannot be undone.
  if (isFirstTime && plan.release !== undefined) {
    const earlier = earlierActivations(await loadEnvironmentState(claim, database.read), request.id);
    const yielding = earlier.flatMap(({ deploymentId }) => deploymentId ?? []);
    const lack = await capacityShortage(database.read, deployment, instancesMax, yielding);
    if (lack !== undefined) throw lack;
  }
  return { plan, host: `${row.label}.${baseDomain}`, environment: row.id, isFirstTime };
}

/** Runs the release command, such as a new version's migrations. If it fails, the previous version stays live. */
function release(
  ctx: Context,
  deps: WorkflowDeps,
  deployment: string,
  info: StartInfo,
  run: ReleaseCommandRunner,
): Promise<void> {
  const { plan, host, environment } = info;
  const { release: command = "", artifact, start: startCommand, folder } = plan;
  return runDeployStep(
    ctx,
    deps,
    {
      deployment,
      name: "release",
      isOnce: true,
      retry: { attempts: 1 },
      describe: () => stripEnvScript(command),
    },
    (step) =>
      run(step.signal, async (signal) => {
        const row = await deploymentsWithProject(deps.database.read)
          .select(["deployment.variables", "project.name as project", "environment.name as environment"])
          .select("environment.projectId")
          .where("deployment.id", "=", deployment)
          .executeTakeFirstOrThrow();
        await Promise.race([unpackArtifact(deps, deployment, PULL_ATTEMPTS_MAX), once(signal, "abort")]);
        signal.throwIfAborted();
        const region = requireRegion(deps.regions, plan.regions[0] ?? "");
        // Apply the desired state, so that the region retains the command's outcome until Slipway has recorded it.
        if (region.takes === "images") await deps.desired.apply();
        const own = decryptVariables(deps.secrets, row.variables, environment);
        const identity = await readAppIdentity(deps, deps.database.read, deployment);
        // The command gets the build caches, because it may compile code such as the migration itself.
        const priority = row.environment === PRODUCTION ? "production" : "preview";
        await deps.caches.use({ project: row.projectId, priority }, (caches) => {
          const variables = plan.image === undefined ? { ...caches, ...own } : own;
          const spec = { deployment, host, artifact, start: startCommand, variables, files: environment };
          const target = { ...(folder === undefined ? {} : { folder }), ...imageField(plan) };
          return region.runOnce(
            { ...spec, identity, ...target, ...baseInstanceSpec(plan), ...k8sInstanceSpec(plan, row) },
            command,
            signal,
          );
        });
      }),
  );
}

function imageField({ image }: RunPlan): { readonly image?: string } {
  return image === undefined ? {} : { image };
}

/**
 * Unpacks an artifact from a bucket. Like a build, this step waits if the store is unavailable. The environment can still
 * switch traffic to other deployments during the wait.
 */
export function fetchArtifact(
  ctx: Context,
  deps: WorkflowDeps,
  deployment: string,
  artifact: string,
): Promise<void> {
  const fetch = withArtifactStoreRetry(ARTIFACT_RETRY.attempts, async ({ attempt }) => {
    // Check the store first. If a region had to wait for the store, no instance of the environment could start in the
    // meantime.
    await deps.store.hold(artifact, deployment);
    await prepare(deps, deployment, attempt);
  });
  return runDeployStep(ctx, deps, { deployment, name: "fetch", retry: ARTIFACT_RETRY }, fetch);
}

/**
 * Unpacks the artifact, and fails immediately if the store is unavailable. Waiting would block all other traffic switches in
 * the environment.
 */
export async function unpackArtifact(
  deps: WorkflowDeps,
  deployment: string,
  attempt: number,
  claim?: RequestRef,
): Promise<void> {
  await prepare(deps, deployment, attempt, claim).catch((error: unknown) => {
    throw error instanceof StoreUnavailableError ? artifactStoreFailure(error) : error;
  });
}

/** Creates the deployment's directory or pulls its image. For a large application, this takes longer than starting it. */
async function prepare(
  deps: WorkflowDeps,
  deployment: string,
  attempt: number,
  claim?: RequestRef,
): Promise<void> {
  const { database, regions } = deps;
  const row = await findDbRow(database.read, "deployment", deployment, ["plan", "environmentId"]);
  const plan = parseRunPlan(row?.plan ?? null);
  if (row === undefined || plan === undefined) throw endedError(deployment);
  const version = { deployment, artifact: plan.artifact, files: row.environmentId, ...imageField(plan) };
  const needed = neededRegions(deps, plan, claim).map((name) => requireRegion(regions, name));
  try {
    await Promise.all(needed.map((region) => region.prepare(version)));
  } catch (error) {
    if (plan.image === undefined || error instanceof TerminalError || attempt < PULL_ATTEMPTS_MAX)
      throw error;
    const message = `Could not pull the image for ${deployment}: ${errorSummary(error)}`;
    throw new TerminalError(message, { code: "image_pull_failed", status: 503 });
  }
}

/** Returns the names of the regions in which the deployment must start. */
function neededRegions(
  { regions }: WorkflowDeps,
  plan: RunPlan,
  claim: RequestRef | undefined,
): readonly string[] {
  const missing = claim?.skipsMissingRegions === true ? findMissingRegions(regions, plan.regions) : [];
  const remaining = plan.regions.filter((name) => !missing.includes(name));
  return remaining.length === 0 ? plan.regions : remaining;
}

/** Adds the deployment's instances to the desired state, if there is capacity for them. */
async function start(deps: WorkflowDeps, claim: RequestRef, { attempt, signal }: StepContext): Promise<void> {
  const { database, clock, desired } = deps;
  const { deployment } = claim.request;
  // Unpack first, so that the time spent unpacking does not count toward the health timeout.
  await runUntilPreempted(deps, claim, signal, async () => {
    await unpackArtifact(deps, deployment, attempt, claim);
    await whenAbandonedDeployStopped(deps, claim.environment, deployment);
  });
  await database.change(async (change) => {
    requireFirstInLine(await readPrecedence(deps, claim, change));
    await reserveCapacity(change, deps, claim);
    const { status } = await requireRowById(change, "deployment", deployment, ["status"]);
    if (MUST_RUN_STATUSES.includes(status)) return;
    const isStarted = await moveDeployStatus(change, {
      deployment,
      from: ["queued", "building", "stopped"],
      to: "deploying",
      at: clock.now(),
    });
    if (!isStarted) throw endedError(deployment);
  });
  await desired.apply();
}

/**
 * Reserves capacity for a deployment's instances. Runs in the same transaction as the start, so that two deployments cannot
 * claim the same capacity. If the machine is full, the environment's earlier requests that are still starting are suspended
 * to free their capacity.
 */
async function reserveCapacity(
  change: DbTransaction,
  { clock, instancesMax }: WorkflowDeps,
  { environment, request }: RequestRef,
): Promise<void> {
  const { id, deployment } = request;
  const now = clock.now();
  const isFull = (await capacityShortage(change, deployment, instancesMax)) !== undefined;
  if (isFull) await dispatchEnvironmentEvent(change, environment, "freeCapacity", request, now);
  const lack = isFull ? await capacityShortage(change, deployment, instancesMax) : undefined;
  if (lack !== undefined) throw lack;
  await dispatchEnvironmentEvent(change, environment, "claim", { id, isImmediate: isFull }, now);
}

async function capacityShortage(
  reader: DbReader,
  deployment: string,
  instancesMax: number,
  ignored: readonly string[] = [],
): Promise<TerminalError | undefined> {
  const others = await reader
    .selectFrom("deployment")
    .select(({ fn }) => fn.sum<number | null>("instances").as("sum"))
    .where("status", "in", MUST_RUN_STATUSES)
    .where("id", "not in", [deployment, ...ignored])
    .executeTakeFirstOrThrow();
  const { instances } = await requireRowById(reader, "deployment", deployment, ["instances"]);
  const running = Number(others.sum ?? 0);
  if (running + instances <= instancesMax) return undefined;
  return new TerminalError(
    `${deployment} needs ${instances} ${instances === 1 ? "instance" : "instances"}, but this machine is already running ${running} and its limit is ${instancesMax}.`,
    { code: "quota_exceeded", status: 409 },
  );
}

/**
 * Waits until the deployment is healthy in all regions, checking them concurrently. With the setting "all but one", the
 * deployment can continue without one region, which keeps retrying.
 */
async function untilHealthy(
  ctx: Context,
  deps: WorkflowDeps,
  claim: RequestRef,
  plan: RunPlan,
): Promise<void> {
  const { deployment } = claim.request;
  const failuresMax = regionFailuresMax(plan);
  let failures = 0;
  const waits = plan.regions.map(async (name) => {
    const isDispensable = (): boolean =>
      failuresMax > 0 && plan.regions.every((other) => other === name || isServedIn(deps, other, deployment));
    try {
      await runDeployStep(ctx, deps, { deployment, name: `healthy ${name}`, describe: addressText }, (step) =>
        runUntilPreempted(deps, claim, step.signal, async (signal) => {
          // A skipped region keeps its step, so that replay does not depend on the configuration.
          if (!neededRegions(deps, plan, claim).includes(name)) return null;
          return requireRegion(deps.regions, name).whenHealthy(deployment, signal, isDispensable);
        }),
      );
    } catch (error) {
      failures += 1;
      if (failures > failuresMax || isPreemptedError(error) || !(error instanceof TerminalError)) throw error;
    }
  });
  await Promise.all(waits);
}

function isServedIn({ regions }: WorkflowDeps, name: string, deployment: string): boolean {
  const instances = regions.find((region) => region.name === name)?.list() ?? [];
  return instances.some((each) => each.deployment === deployment && each.status === "healthy");
}

function addressText(address: HostPort | null): string {
  return address === null
    ? "skipped, because the region is not configured"
    : `${address.host}:${address.port}`;
}

/**
 * Requests "/" through the edge proxy before the switch. An API may have no page there, so if "/" returns a server error,
 * the configured health path decides the result.
 */
function smokeTest(
  ctx: Context,
  deps: WorkflowDeps,
  claim: RequestRef,
  { host, plan, isFirstTime }: StartInfo,
): Promise<number> {
  const { deployment } = claim.request;
  const { clock, database, edge } = deps;
  const { health } = plan.settings;
  let fallback: readonly string[] = [];
  return runDeployStep(
    ctx,
    deps,
    {
      deployment,
      name: "visit",
      retry: SMOKE_TEST_RETRY,
      // With a public domain, `host` is an internal name that users cannot open.
      describe: (status) =>
        `${deps.publicDomains.length === 0 ? `http://${host}` : "GET /"} returned ${status}`,
      // Report `preStartImageWarnings` here for a rollback. A new deployment reports them in its "pull" step, which a rollback
      // does not have.
      warn: async () => [
        ...fallback,
        ...(isFirstTime ? [] : await preStartImageWarnings(deps, deployment)),
        ...(await imageWarningsAfterFirstRun(deps, deployment, plan)),
      ],
    },
    ({ signal: cancelled, attempt }) =>
      runUntilPreempted(deps, claim, cancelled, async (signal) => {
        const isVerifying = await database.change((change) =>
          moveDeployStatus(change, { deployment, from: ["deploying"], to: "verifying", at: clock.now() }),
        );
        if (!isVerifying && !(await isReady(deps, deployment))) throw endedError(deployment);
        const limit = AbortSignal.timeout(SMOKE_TEST_MS);
        const statusOf = async (path: string): Promise<number> => {
          const response = await edge
            .visit(host, AbortSignal.any([signal, limit]), deployment, path)
            .catch((error: unknown) => {
              throw limit.aborted
                ? new Error(`${deployment} did not respond to GET ${path} within one minute.`)
                : error;
            });
          return response.status;
        };
        const status = await statusOf("/");
        if (isHealthyHttpStatus(status, undefined)) return status;
        const healthStatus = health === undefined ? undefined : await statusOf(health);
        if (healthStatus !== undefined && isHealthyHttpStatus(healthStatus, health)) {
          fallback = [
            `GET / returned ${status}. The deployment continues because its health check at ${health} succeeded.`,
          ];
          return status;
        }
        const ofHealth =
          healthStatus === undefined ? "" : ` and ${healthStatus} for its health path ${health}`;
        const message = `${deployment} returned ${status} for GET /${ofHealth}, so Slipway did not switch traffic to it.`;
        if (attempt === SMOKE_TEST_RETRY.attempts)
          throw new TerminalError(message, { code: "smoke_failed", status: 422 });
        throw new Error(message);
      }),
  );
}

async function isReady({ database }: WorkflowDeps, deployment: string): Promise<boolean> {
  const row = await findDbRow(database.read, "deployment", deployment, ["status"]);
  return row?.status === "ready";
}

/** The error for a deployment that was ended concurrently. Its status records who ended it and why. */
function endedError(deployment: string): TerminalError {
  return new TerminalError(`${deployment} is no longer active.`, { code: "ended", status: 409 });
}
