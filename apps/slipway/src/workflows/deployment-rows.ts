/** Updates a deployment's row during the first steps of its workflow: stores the plan and changes the status. */

import { CancelledError, TerminalError } from "@holdfast/sdk/v1";

import type { DbReader, DbTransaction } from "../database/database.ts";
import { dispatchEnvironmentEvent } from "../database/environment-state.ts";
import { readLinkedServiceNames } from "../database/project-links.ts";
import { findDbRow, requireRowById, updateRow } from "../database/queries.ts";
import { moveDeployStatus } from "../database/status-transition.ts";
import { isPullRequestSource, type DeploymentSource } from "../model/deployment-source.ts";
import type { DeploymentStatus } from "../model/deployment-status.ts";
import type { DeploymentFailure } from "../model/environment-state.ts";
import { describeDeployFailure, isDeployFailureCode } from "../model/failure-codes.ts";
import { parseImageName } from "../model/image-name.ts";
import type { BuildResult } from "../model/interfaces/builder.ts";
import { IMAGE_PLACEHOLDER } from "../model/patch/kubernetes-patch.ts";
import { countPlannedInstances, createRunPlan, type RunPlan } from "../model/run-plan.ts";
import { requireValidTimings } from "../model/schedules/schedule-timing.ts";
import { parseTokenScope, type ProjectScope } from "../model/token-scope.ts";
import type { WorkflowDeps } from "./dependencies.ts";

export async function storeAppRunPlan(
  deps: WorkflowDeps,
  deployment: string,
  built: BuildResult,
  {
    build,
    isPullRequest: inherited,
    ...beside
  }: Pick<RunPlan, "build" | "isPullRequest"> & { readonly sourceDigest?: string } = {},
): Promise<void> {
  const { database, regions } = deps;
  requireValidTimings(built.settings.schedules);
  const plan = await withDefaultRequests(
    deps,
    await withDiscovery(database.read, regions, deployment, createRunPlan(built, regions)),
  );
  const row = await findDbRow(database.read, "deployment", deployment, ["scope", "source"]);
  const isPullRequest = inherited ?? (row && isPullRequestSource(JSON.parse(row.source) as DeploymentSource));
  await requireSidecarAccess(deps, parseTokenScope(row?.scope ?? null), plan);
  await database.change((change) =>
    updateRow(change, "deployment", deployment, {
      ...beside,
      plan: JSON.stringify({ ...plan, build, ...(isPullRequest && { isPullRequest }) }),
      instances: countPlannedInstances(plan),
    }),
  );
}

/** Adds the default resource requests to the plan, if any of its regions has them. */
async function withDefaultRequests({ regions }: WorkflowDeps, plan: RunPlan): Promise<RunPlan> {
  const entries = await Promise.all(
    regions
      .filter(({ name }) => plan.regions.includes(name))
      .map(async (region) => [region.name, (await region.defaultRequests?.()) ?? {}] as const),
  );
  const present = entries.filter(([, requests]) => Object.keys(requests).length > 0);
  return present.length === 0 ? plan : { ...plan, defaultRequests: Object.fromEntries(present) };
}

/** Adds service discovery to the plan, if any of its regions has edge replicas. */
export async function withDiscovery(
  reader: DbReader,
  regions: WorkflowDeps["regions"],
  deployment: string,
  plan: RunPlan,
): Promise<RunPlan> {
  const namespaces = regions.flatMap(({ name, edge }) =>
    edge !== undefined && plan.regions.includes(name) ? [[name, edge.namespace] as const] : [],
  );
  if (namespaces.length === 0) return plan;
  const { environmentId } = await requireRowById(reader, "deployment", deployment, ["environmentId"]);
  const links = await readLinkedServiceNames(reader, environmentId);
  return { ...plan, discovery: { namespaces: Object.fromEntries(namespaces), links } };
}

/**
 * Checks that the deployment is allowed to use the images in its Kubernetes patch. The check is needed because nodes pull
 * images with Slipway's login, which can read every project's images.
 */
export async function requireSidecarAccess(
  { images }: WorkflowDeps,
  scope: ProjectScope,
  { settings, image: podImage }: RunPlan,
): Promise<void> {
  const named = (settings.kubernetes ?? []).flatMap(({ spec }) => {
    const { containers, initContainers } = spec?.template?.spec ?? {};
    return [...(containers ?? []), ...(initContainers ?? [])].flatMap((each) =>
      "image" in each && typeof each.image === "string" && each.image !== IMAGE_PLACEHOLDER
        ? [each.image]
        : [],
    );
  });
  if (scope !== undefined)
    for (const image of named) await images.requireAccess(scope, parseImageName(image), podImage);
}

export async function advanceDeploy(
  change: DbTransaction,
  deployment: string,
  from: DeploymentStatus,
  to: DeploymentStatus,
  at: number,
): Promise<void> {
  const hasAdvanced = await moveDeployStatus(change, { deployment, from: [from], to, at });
  if (hasAdvanced) return;
  const { status } = await requireRowById(change, "deployment", deployment, ["status"]);
  // A re-executed step sees the status left by its first execution, which is not an error.
  const isOver = status === "cancelled" || status === "superseded" || status === "failed";
  if (isOver)
    throw new TerminalError(`${deployment} cannot continue because its status is "${status}".`, {
      code: "ended",
      status: 409,
    });
}

/**
 * Supersedes the deployment `earlier`, because `later` needs its build slot. Returns false if `later` has ended while it was
 * queued, or if the earlier build has already finished.
 */
export async function supersedeBuild(
  change: DbTransaction,
  earlier: string,
  later: string,
  at: number,
): Promise<boolean> {
  const rows = await change
    .selectFrom("deployment")
    .select("id")
    .where("id", "in", [earlier, later])
    .where("status", "in", ["queued", "building"])
    .where("plan", "is", null)
    .execute();
  if (rows.length < 2) return false;
  return moveDeployStatus(change, {
    deployment: earlier,
    from: ["queued", "building"],
    to: "superseded",
    at,
    supersededBy: later,
  });
}

/**
 * Fails a deployment that cannot continue, and stops all its instances. A deployment that has been live is only stopped, so
 * it can be started again. Does nothing if the deployment has already ended, for example because it was cancelled.
 */
export async function failDeployment(
  deps: Pick<WorkflowDeps, "database" | "clock" | "desired">,
  deployment: string,
  failure: DeploymentFailure,
): Promise<void> {
  const at = deps.clock.now();
  await deps.database.change(async (change) => {
    const row = await findDbRow(change, "deployment", deployment, ["environmentId"]);
    if (row !== undefined)
      await dispatchEnvironmentEvent(change, row.environmentId, "fail", { deployment, failure }, at);
  });
  await deps.desired.apply();
}

export function toDeploymentFailure(error: unknown): DeploymentFailure {
  const { message, lines } = describeDeployFailure(error);
  if (error instanceof CancelledError) return { code: "engine_killed", message };
  const code = error instanceof TerminalError && isDeployFailureCode(error.code) ? error.code : "internal";
  return { code, message, lines };
}
