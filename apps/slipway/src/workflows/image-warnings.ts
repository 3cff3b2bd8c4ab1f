/** Warnings about how an image runs in its regions. They appear in step descriptions, never in the journal. */

import type { DbReader } from "../database/database.ts";
import { readProjectLinks } from "../database/project-links.ts";
import { deploymentQuery } from "../database/queries.ts";
import { readVariableRows } from "../database/variables.ts";
import { imageCheckFailedWarning, clusterImageWarnings } from "../model/image-warnings.ts";
import { lostContainerFilesText } from "../model/lost-container-files-text.ts";
import { parseRunPlan, baseInstanceSpec, type RunPlan } from "../model/run-plan.ts";
import type { WorkflowDeps } from "./dependencies.ts";
import { lostAppFileWarnings } from "./file-handover-checks.ts";

/**
 * Returns the warnings that are known once the image has been pulled, including the files that will be lost with the live
 * version's containers.
 */
export async function preStartImageWarnings(
  deps: WorkflowDeps,
  deployment: string,
): Promise<readonly string[]> {
  const row = await deploymentQuery(deps.database.read, deployment)
    .select(["deployment.plan", "deployment.environmentId", "environment.liveId"])
    .executeTakeFirst();
  const plan = parseRunPlan(row?.plan ?? null);
  if (row === undefined || plan?.image === undefined) return [];
  const {
    artifact,
    image,
    settings: { health },
  } = plan;
  const version = {
    deployment,
    artifact,
    image,
    files: row.environmentId,
    ...baseInstanceSpec(plan),
    ...(health && { health }),
  };
  const regions = deps.regions.filter(({ name }) => plan.regions.includes(name));
  const local = regions.find(({ takes }) => takes !== "images");
  return [
    ...(regions.some(({ takes }) => takes === "images") ? clusterImageWarnings(plan) : []),
    ...(await linkWarnings(deps.database.read, row.environmentId, plan)),
    ...((await local?.imageWarnings?.(version).catch(imageCheckFailedWarning)) ?? []),
    ...(row.liveId === null || row.liveId === deployment
      ? []
      : await unsavedFilesWarning(deps, row.liveId, plan)),
  ];
}

async function linkWarnings(
  reader: DbReader,
  environmentId: string,
  { imageConfig }: RunPlan,
): Promise<readonly string[]> {
  const names = new Set(imageConfig?.urlVariables);
  if (names.size === 0) return [];
  for (const { name } of await readVariableRows(reader, environmentId)) names.delete(name);
  return (await readProjectLinks(reader, environmentId))
    .filter(({ variable }) => names.has(variable))
    .map(
      ({ variable: name }) =>
        `The image's ${name} is replaced by the link to the project of that name. ` +
        `To use another value, run: slipway env set ${name}=VALUE`,
    );
}

/** Returns the warnings that are known only after the release command and the first containers have run. */
export async function imageWarningsAfterFirstRun(
  deps: WorkflowDeps,
  deployment: string,
  plan: RunPlan,
): Promise<readonly string[]> {
  const ofFiles = await lostAppFileWarnings(deps, deployment);
  if (plan.image === undefined) return ofFiles;
  const local = deps.regions.filter(({ takes }) => takes !== "images");
  const notes = local.flatMap((region) => region.notes?.().get(deployment) ?? []);
  return [ofFiles, notes, await unsavedFilesWarning(deps, deployment, plan)].flat();
}

async function unsavedFilesWarning(
  { regions }: WorkflowDeps,
  writer: string,
  { settings }: RunPlan,
): Promise<readonly string[]> {
  if (settings.keepsFiles === false) return [];
  // Asking one local region is enough, because all regions on this machine share the container engine.
  const paths = (await regions.find(({ takes }) => takes !== "images")?.unsavedFiles?.(writer)) ?? [];
  return paths.length === 0 ? [] : [`${writer} ${lostContainerFilesText(paths)}.`];
}
