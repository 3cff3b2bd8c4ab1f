/** Reports the work that a rollback cannot move, because the target does not serve its service. A rename is the usual cause. */

import { countNoun, OPEN_STATUSES, type EndpointManifest, type ServiceManifest } from "@holdfast/protocol";

import { callAllPartitions, type EngineAccess } from "../../../runtime/index.ts";
import { COUNT_GROUPS } from "../invocations/invocation-counts.ts";
import type { ParsedFilter } from "../invocations/invocation-search.ts";
import { sumBy } from "../pagination/merge-pages.ts";
import { storedTriggers } from "../triggers/inventory.ts";
import type { ServiceRollback } from "./service-rollbacks.ts";

/** Returns a warning for each service that stays on a deployment which the rollback leaves, and that has work there. */
export async function remainingWorkWarnings(
  engine: EngineAccess,
  rollbacks: readonly ServiceRollback[],
  target: EndpointManifest,
): Promise<string[]> {
  const left = new Set(rollbacks.flatMap(({ sources }) => sources.map(({ info }) => info.deployment)));
  const served = new Set(target.services.map(({ name }) => name));
  const staying = [...engine.tables.services].filter(
    ([name, { deployment }]) => left.has(deployment) && !served.has(name),
  );
  const warnings: string[] = [];
  for (const [service, { manifest, deployment }] of staying) {
    // Read batches before invocations, so that a batch that starts in between is not missed.
    const handlers = new Set(manifest.handlers.map(({ name }) => `${service}/${name}`));
    const events = sumBy(await storedTriggers(engine, handlers), (trigger) => trigger.events ?? 0);
    const open = await countOf(engine, { service, status: [...OPEN_STATUSES] });
    const failed = await countOf(engine, { service, deployment, result: "failure" });
    const work = [
      ...(open > 0 ? [countNoun(open, "in-flight invocation")] : []),
      ...(events > 0 ? [`${countNoun(events, "event")} in open batches`] : []),
    ];
    if (work.length > 0) {
      const former = formerServices(manifest).find((name) => served.has(name));
      const code =
        former === undefined
          ? `working code for ${service}`
          : `the earlier code at an unused address, with renamedFrom: "${service}" on ${former}`;
      warnings.push(
        `The rollback does not move the work of ${service}: ${work.join(" and ")}. If the code on ${deployment} is broken, ` +
          `register ${code}. Then run: holdfast invocations move ${service} --resume`,
      );
    }
    if (failed > 0)
      warnings.push(
        `${countNoun(failed, "invocation")} of ${service} failed permanently on ${deployment}, and the rollback restarts none. ` +
          `To list them, run: holdfast invocations list --service ${service} --result failure`,
      );
  }
  return warnings;
}

/** Returns the former names that a service declares. */
export function formerServices({ name, handlers }: ServiceManifest): string[] {
  const names = handlers.flatMap(({ renamedFrom = [] }) =>
    renamedFrom.map((each) => each.split("/")[0] ?? ""),
  );
  return [...new Set(names)].filter((each) => each !== name);
}

async function countOf(engine: EngineAccess, filter: ParsedFilter): Promise<number> {
  const groups = await callAllPartitions(engine, COUNT_GROUPS, { filter, by: "status" });
  return sumBy(groups.flat(), ([, { count }]) => count);
}
