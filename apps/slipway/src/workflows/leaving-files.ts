import { TerminalError } from "@holdfast/sdk";

import { parsePlan } from "../model/plan.ts";
import type { Machine } from "./machine.ts";

const SHOWN_MAX = 3;

/** @throws TerminalError "files_left_behind" if this deployment of an image would start without the live version's files. */
export async function refuseLeavingFiles(machine: Machine, deployment: string): Promise<void> {
  const message = await filesLeftBehind(machine, deployment);
  if (message !== undefined) throw new TerminalError(message, { code: "files_left_behind", status: 409 });
}

/**
 * Describes the files that an image deployment could not access. A container sees DATA_DIR but not the previous version's
 * working directory, and a pod sees neither. Without this check, the application would start without that data and still
 * appear healthy. Returns undefined if the deployment has no image, needs no files, or can access all of them.
 */
export async function filesLeftBehind(
  { database, regions }: Machine,
  deployment: string,
): Promise<string | undefined> {
  const row = await database.read
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .innerJoin("deployment as live", "live.id", "environment.liveId")
    .select(["deployment.plan", "live.id as live", "live.plan as livePlan", "deployment.environmentId"])
    .where("deployment.id", "=", deployment)
    .executeTakeFirst();
  const plan = parsePlan(row?.plan ?? null);
  if (row === undefined || plan?.image === undefined || plan.settings.keepsFiles === false) return undefined;
  const local = regions.filter(({ takes }) => takes !== "images");
  const cluster = plan.regions.find((name) => !local.some((region) => region.name === name));
  if (
    cluster !== undefined &&
    (await Promise.all(local.map((each) => each.keepsFiles(row.live, row.environmentId)))).includes(true)
  )
    return `${row.live} stores files on this machine, in DATA_DIR or its working directory. Pods in ${cluster} cannot access them.`;
  if (parsePlan(row.livePlan)?.image !== undefined) return undefined;
  // Also check the new deployment's directory. If the image has already started, the files have been moved there, and
  // containers cannot access them there either.
  const found = await Promise.all(
    regions.flatMap((region) =>
      [row.live, deployment].map((each) => region.filesInFolder(each, row.environmentId)),
    ),
  );
  const paths = [...new Set(found.flat())];
  if (paths.length === 0) return undefined;
  const shown = [...paths.slice(0, SHOWN_MAX), ...(paths.length > SHOWN_MAX ? ["…"] : [])].join(", ");
  return `${row.live} has written files to its working directory that the image cannot access: ${shown}.`;
}
