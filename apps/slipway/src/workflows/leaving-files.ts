import { TerminalError } from "@holdfast/sdk";

import { parsePlan } from "../model/plan.ts";
import type { Machine } from "./machine.ts";

const SHOWN_MAX = 3;

/**
 * A container sees DATA_DIR, but not the folder in which the version before it ran. It would begin without that version's data and
 * look healthy. That may come unasked: a Dockerfile is ignored until Slipway has containers. A pod sees neither.
 *
 * @throws TerminalError "files_left_behind", unless this deployment of an image says that it needs no files.
 */
export async function refuseLeavingFiles({ database, regions }: Machine, deployment: string): Promise<void> {
  const row = await database.read
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .innerJoin("deployment as live", "live.id", "environment.liveId")
    .select(["deployment.plan", "live.id as live", "live.plan as livePlan", "deployment.environmentId"])
    .where("deployment.id", "=", deployment)
    .executeTakeFirst();
  const plan = parsePlan(row?.plan ?? null);
  if (row === undefined || plan?.settings.keepsFiles === false) return;
  const local = regions.filter(({ takes }) => takes !== "images");
  const cluster = plan?.regions.find((name) => !local.some((region) => region.name === name));
  if (
    cluster !== undefined &&
    (await Promise.all(local.map((each) => each.keepsFiles(row.live, row.environmentId)))).includes(true)
  ) {
    throw new TerminalError(
      `${row.live} keeps files on this machine, in DATA_DIR or its folder. No pod in ${cluster} would see them.`,
      {
        code: "files_left_behind",
        status: 409,
      },
    );
  }
  if (parsePlan(row.livePlan)?.image !== undefined) return;
  const found = await Promise.all(regions.map((region) => region.filesInFolder(row.live, row.environmentId)));
  const paths = [...new Set(found.flat())];
  if (paths.length === 0) return;
  const shown = [...paths.slice(0, SHOWN_MAX), ...(paths.length > SHOWN_MAX ? ["…"] : [])].join(", ");
  throw new TerminalError(`${row.live} keeps files in its folder, which the image would not see: ${shown}.`, {
    code: "files_left_behind",
    status: 409,
  });
}
