/** Finds the triggers that the removal of a deployment would activate again under a former name. */

import type { DeploymentRow } from "@holdfast/engine";

import type { EngineAccess } from "../../../runtime/index.ts";
import { compareTriggers } from "./compare.ts";
import { handlerName } from "./inventory.ts";
import { declaredRenames } from "./renamed-rules.ts";

/** Returns the reason why the removal would run work under both the former and the new name, if it would. */
export async function reactivatedNameProblem(
  engine: EngineAccess,
  { id, manifest }: Readonly<DeploymentRow>,
): Promise<string | undefined> {
  // A new name that this deployment still serves ends with the removal, which undoes the rename.
  const renames = new Map(
    manifest.services
      .filter(({ name }) => engine.tables.service(name)?.deployment !== id)
      .flatMap(declaredRenames),
  );
  if (renames.size === 0) return undefined;
  const returning = (await compareTriggers(engine, { services: [], deployment: id })).find(
    (trigger) =>
      (trigger.change === "added" || trigger.change === "doubled") && renames.has(handlerName(trigger)),
  );
  if (returning === undefined) return undefined;
  const former = handlerName(returning);
  return (
    `${id} cannot be removed yet: an older deployment would serve ${returning.service} again, so ${former} would run ` +
    `in addition to ${renames.get(former)}. First remove the older deployments of ${returning.service}`
  );
}
