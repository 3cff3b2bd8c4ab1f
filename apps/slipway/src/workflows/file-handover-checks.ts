import { TerminalError } from "@holdfast/sdk/v1";

import { deploymentQuery, deploymentsOf } from "../database/queries.ts";
import { MUST_RUN_STATUSES } from "../model/deployment-status.ts";
import type { Region } from "../model/interfaces/region.ts";
import { formatPathList } from "../model/lost-container-files-text.ts";
import { parseRunPlan, type RunPlan } from "../model/run-plan.ts";
import { setAsideFilesWarning } from "../model/set-aside-files.ts";
import type { WorkflowDeps } from "./dependencies.ts";
import { appKeepsFiles } from "./regions.ts";
import { runUntilPreempted, type RequestRef } from "./request-precedence.ts";

const LISTED_MAX = 3;

/** A deployment and the live version that it would replace. */
interface Replacement {
  readonly environment: string;
  readonly plan: RunPlan | undefined;
  readonly live: string;
  readonly livePlan: RunPlan | undefined;
}

/** @throws TerminalError "files_left_behind" if this deployment could not access the live version's files. */
export async function requireLiveVersionFileAccess(deps: WorkflowDeps, deployment: string): Promise<void> {
  const message = await filesLeftBehind(deps, deployment);
  if (message !== undefined) throw new TerminalError(message, { code: "files_left_behind", status: 409 });
}

/** @throws TerminalError "files_conflict" if a canary and the live version have written files with the same path. */
export async function rejectCanaryFileConflicts(deps: WorkflowDeps, canary: string): Promise<void> {
  const [message] = await canaryFileConflictWarnings(deps, canary);
  if (message !== undefined) throw new TerminalError(message, { code: "files_conflict", status: 409 });
}

/**
 * Waits until a deployment that succeeds a stopped live version can receive the working directory's files. They move only
 * while no other version has a process (see `AppDirManager.enter`). Changes nothing, so it can run again after a crash.
 *
 * @throws TerminalError "files_in_use" if another version is not stopping, because a canary can run for hours.
 */
export async function awaitWorkDirHandover(
  deps: WorkflowDeps,
  claim: RequestRef,
  signal: AbortSignal,
): Promise<void> {
  const { deployment } = claim.request;
  const succession = await findReplacement(deps, deployment);
  if (succession === undefined) return;
  const { environment, plan, live } = succession;
  if (live === deployment || plan?.image !== undefined || plan?.settings.keepsFiles === false) return;
  const versions = await deploymentsOf(deps.database.read, environment).select(["id", "status"]).execute();
  const running = versions.filter(({ status }) => MUST_RUN_STATUSES.includes(status)).map(({ id }) => id);
  if (running.includes(live) || running.includes(deployment)) return;
  const region = localRegion(deps);
  if (region === undefined || !(await region.keepsFiles(live, environment))) return;
  const [other] = running;
  const paths = other === undefined ? [] : ((await region.filesElsewhere?.(deployment, environment)) ?? []);
  if (paths.length > 0)
    throw new TerminalError(
      `${deployment} was not started, because it cannot receive ${formatPathList(paths)} while ${other} is running. ` +
        `Cancel or stop ${other}, and try again.`,
      { code: "files_in_use", status: 409 },
    );
  await deps.desired.apply(); // The regions may not know yet that a version has been stopped.
  const local = deps.regions.filter(({ takes }) => takes !== "images");
  await runUntilPreempted(deps, claim, signal, () =>
    Promise.all(versions.flatMap(({ id }) => local.map((each) => each.whenStopped(id)))),
  );
}

/** Describes the files that both a canary and the live version have written. */
export async function canaryFileConflictWarnings(
  deps: WorkflowDeps,
  canary: string,
): Promise<readonly string[]> {
  const succession = await findReplacement(deps, canary);
  if (succession === undefined || succession.plan?.settings.keepsFiles === false) return [];
  const { live } = succession;
  const paths = (await localRegion(deps)?.conflictingFiles?.(canary, live)) ?? [];
  if (paths.length === 0) return [];
  return [
    `${live} and the canary ${canary} have each written their own ${formatPathList(paths)}, and Slipway cannot combine them. ` +
      `${live} keeps its files. The canary's files are set aside, and "slipway status" shows where.`,
  ];
}

/** Describes the files that a started deployment does not see. They are warnings, because they must not prevent a rollback. */
export async function lostAppFileWarnings(
  deps: WorkflowDeps,
  deployment: string,
): Promise<readonly string[]> {
  const succession = await findReplacement(deps, deployment);
  if (succession === undefined) return [];
  const { environment, plan, livePlan } = succession;
  // Both versions have declared their files disposable.
  if (plan?.settings.keepsFiles === false && livePlan?.settings.keepsFiles === false) return [];
  const aside = setAsideFilesWarning(deps.regions, environment) ?? [];
  const leftBehind = await filesLeftBehind(deps, deployment);
  if (leftBehind !== undefined) return [leftBehind, aside].flat();
  const paths = (await localRegion(deps)?.filesElsewhere?.(deployment, environment)) ?? [];
  const elsewhere =
    `${deployment} has started without files that another version wrote to its working directory: ${formatPathList(paths)}. ` +
    'Slipway passes them on later or sets them aside, which "slipway status" reports. Only DATA_DIR is shared between versions.';
  return [paths.length === 0 ? [] : elsewhere, aside].flat();
}

/** Asking one local region is enough, because all regions on this machine share their directories. */
function localRegion({ regions }: WorkflowDeps): Region | undefined {
  return regions.find(({ takes }) => takes !== "images");
}

/** Returns undefined if no version is live. */
async function findReplacement(
  { database }: WorkflowDeps,
  deployment: string,
): Promise<Replacement | undefined> {
  const row = await deploymentQuery(database.read, deployment)
    .innerJoin("deployment as live", "live.id", "environment.liveId")
    .select(["deployment.plan", "live.id as live", "live.plan as livePlan", "environment.id as environment"])
    .executeTakeFirst();
  return row && { ...row, plan: parseRunPlan(row.plan), livePlan: parseRunPlan(row.livePlan) };
}

/**
 * Describes the live version's files that a deployment could not access. A container sees DATA_DIR and its own volumes, a
 * version without an image sees no volumes, and a pod sees nothing on this machine. Without this check, the application would
 * start without that data and still appear healthy. Returns undefined if the deployment needs no files, or can access all of them.
 */
async function filesLeftBehind(deps: WorkflowDeps, deployment: string): Promise<string | undefined> {
  const { environment = "", plan, live = "", livePlan } = (await findReplacement(deps, deployment)) ?? {};
  if (plan === undefined || plan.settings.keepsFiles === false) return undefined;
  const { regions } = deps;
  const local = regions.filter(({ takes }) => takes !== "images");
  const cluster = plan.regions.find((name) => !local.some((region) => region.name === name));
  if (plan.image !== undefined && cluster !== undefined && (await appKeepsFiles(local, live, environment)))
    return `${live} stores files on this machine, in DATA_DIR or its working directory. Pods in ${cluster} cannot access them.`;
  if (livePlan?.image !== undefined) {
    const [before, after] = [livePlan.imageConfig?.volumes ?? [], plan.imageConfig?.volumes ?? []];
    const removed = (await localRegion(deps)?.removedVolumes?.(environment, before, after)) ?? [];
    if (removed.length === 0) return undefined;
    return `${live} stores files in the VOLUME ${formatPathList(removed)}, which ${deployment} does not declare.`;
  }
  if (plan.image === undefined) return undefined;
  // Also check the new deployment's directory. If the image has already started, the files have been moved there, and
  // containers cannot access them there either.
  const found = await Promise.all(
    regions.flatMap((region) => [live, deployment].map((each) => region.filesInFolder(each, environment))),
  );
  const paths = [...new Set(found.flat())];
  if (paths.length === 0) return undefined;
  const displayed = [...paths.slice(0, LISTED_MAX), ...(paths.length > LISTED_MAX ? ["…"] : [])].join(", ");
  return `${live} has written files to its working directory that the image cannot access: ${displayed}.`;
}
