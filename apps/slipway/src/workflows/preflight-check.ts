/** Asks a version's regions whether they would accept it, before anything irreversible happens. */

import { TerminalError, type Context } from "@holdfast/sdk/v1";

import { deploymentsWithProject } from "../database/queries.ts";
import { withWarningLines } from "../model/image-warnings.ts";
import type { PreflightPrograms, PreflightResult, Region } from "../model/interfaces/region.ts";
import { parseRunPlan, type RunPlan, regionFailuresMax } from "../model/run-plan.ts";
import { runDeployStep, type WorkflowDeps } from "./dependencies.ts";
import { buildWebInstanceSpec, buildWorkerSpecs } from "./desired-state.ts";
import { mustStopLiveFirst, requireRegion } from "./regions.ts";

const MESSAGES_MAX = 50;
/**
 * The retry policy of the check. It only has to cover brief failures to obtain the registry login, because each region
 * handles outages of its own cluster by waiting.
 */
const RETRY = { attempts: 10, max: "10s" } as const;

export function needsRegionPreflight(regions: readonly Region[], plan: RunPlan | undefined): boolean {
  const canCheck = regions.some(
    (region) => region.check !== undefined && plan?.regions.includes(region.name),
  );
  return canCheck || (plan?.patchWarnings ?? []).length > 0;
}

/** Runs the "check" step of a new deployment, which displays the warnings. */
export async function runPreflightStep(ctx: Context, deps: WorkflowDeps, deployment: string): Promise<void> {
  const describe = (warnings: readonly string[]): string => withWarningLines("", warnings);
  await runDeployStep(ctx, deps, { deployment, name: "check", retry: RETRY, describe }, ({ signal }) =>
    runRegionPreflight(deps, deployment, signal),
  );
}

/**
 * Returns the warnings from the Kubernetes patch and from the regions, as complete sentences. Waits for an unreachable
 * region, unless the version can go live without that region.
 *
 * @throws TerminalError "cluster_refused", listing the problems of all regions.
 */
export async function runRegionPreflight(
  deps: WorkflowDeps,
  deployment: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const row = await deploymentsWithProject(deps.database.read)
    .select(["deployment.id", "deployment.plan", "deployment.variables", "deployment.environmentId"])
    .select([
      "deployment.status",
      "environment.liveId",
      "environment.label",
      "project.name as project",
      "environment.name as environment",
    ])
    .where("deployment.id", "=", deployment)
    .executeTakeFirst();
  const plan = parseRunPlan(row?.plan ?? null);
  if (row === undefined || plan?.image === undefined) return [];
  const web = buildWebInstanceSpec(deps, row, plan);
  const release = row.status === "queued" || row.status === "building" ? plan.release : undefined;
  const replacesLive =
    row.liveId !== null &&
    (await mustStopLiveFirst(deps.regions, { live: row.liveId, environment: row.environmentId }, plan));
  const results = new Map<string, PreflightResult>();
  const hasProblems = (): boolean => [...results.values()].some(({ problems }) => problems.length > 0);
  const isOptional = regionFailuresMax(plan) > 0;
  await Promise.all(
    plan.regions.map(async (name, index) => {
      // Only the first region runs workers and the release command.
      const programs = index === 0 ? { workers: buildWorkerSpecs(web, plan), release } : { workers: [] };
      const isDispensable: PreflightPrograms["isDispensable"] = (state) => {
        if (hasProblems()) return true; // The deployment fails anyway.
        // An unreachable region cannot be skipped if it runs the release command. The command must wait for that region
        // anyway, and must not run without a dry run.
        if (state === "unreachable" && programs.release !== undefined) return false;
        return isOptional && results.size === plan.regions.length - 1;
      };
      const request = { web, ...programs, replacesLive, isDispensable };
      const result = await requireRegion(deps.regions, name).check?.(request, signal);
      results.set(name, result ?? { problems: [], warnings: [] });
    }),
  );
  const linesOf = (field: keyof PreflightResult): readonly string[] => {
    const all = plan.regions.flatMap((name) =>
      (results.get(name)?.[field] ?? []).map((line) => `${name}: ${line}`),
    );
    const omitted = all.length - MESSAGES_MAX;
    return omitted > 0 ? [...all.slice(0, MESSAGES_MAX), `${omitted} more`] : all;
  };
  const warnings = [...(plan.patchWarnings ?? []), ...linesOf("warnings").map((line) => `${line}.`)];
  if (!hasProblems()) return warnings;
  // Include the warnings, so that the user can fix them together with the problems.
  const head = `The cluster rejected ${deployment} in a dry run, so nothing was started or stopped:`;
  throw new TerminalError(
    [
      head,
      ...linesOf("problems").map((line) => `- ${line}`),
      ...warnings.map((line) => `Warning: ${line}`),
    ].join("\n"),
    { code: "cluster_refused", status: 422 },
  );
}
