/** What the first steps of a deployment write into its row. */

import { TerminalError } from "@holdfast/sdk";

import type { Change } from "../database/database.ts";
import { transition } from "../database/transition.ts";
import type { DeploymentStatus } from "../model/deployment-status.ts";
import type { Built } from "../model/interfaces/builder.ts";
import { instancesOf, planOf } from "../model/plan.ts";
import type { Machine } from "./machine.ts";

export async function notePlan(
  { database, regions }: Machine,
  deployment: string,
  built: Built,
  beside: { readonly sourceDigest?: string } = {},
): Promise<void> {
  const plan = planOf(built, regions);
  await database.change((change) =>
    change
      .updateTable("deployment")
      .set({ ...beside, plan: JSON.stringify(plan), instances: instancesOf(plan) })
      .where("id", "=", deployment)
      .execute(),
  );
}

export async function advance(
  change: Change,
  deployment: string,
  from: DeploymentStatus,
  to: DeploymentStatus,
  at: number,
): Promise<void> {
  const isOnItsWay = await transition(change, { deployment, from: [from], to, at });
  if (isOnItsWay) return;
  const { status } = await change
    .selectFrom("deployment")
    .select("status")
    .where("id", "=", deployment)
    .executeTakeFirstOrThrow();
  // A step that is executed again finds what came of its first execution.
  const isOver = status === "cancelled" || status === "superseded" || status === "failed";
  if (isOver) throw new TerminalError(`${deployment} is ${status}.`, { code: "ended", status: 409 });
}
