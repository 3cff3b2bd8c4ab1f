/** Retires or reinstates a service. Invocations, open batches and state are not changed. */
import type { ApplyOutcome } from "../effect.ts";
import type { RetireServiceRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { NO_OP_RESULT } from "../rules/core/rejections.ts";
import { recordCurrentRelease } from "../rules/deployments/releases.ts";
import { retirementsAfter, stopsAfter } from "../rules/deployments/routing-facts.ts";

export function applyRetireService(context: ApplyContext, record: RetireServiceRecord): ApplyOutcome {
  const { tables } = context;
  const { service, isRetired } = record;
  if (isRetired === (tables.retirement(service) !== undefined)) return NO_OP_RESULT;
  tables.setRoutingFacts({
    retired: retirementsAfter(tables, record, context.at),
    stopped: stopsAfter(tables, record.stops),
  });
  tables.refreshServices();
  const deployment = tables.service(service)?.deployment;
  if (deployment !== undefined) recordCurrentRelease(context, service, deployment, "activation");
  context.effects.push({ kind: "deployments-changed" });
  return { ok: true };
}
