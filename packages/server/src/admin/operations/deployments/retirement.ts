/** Retires and reinstates services, and describes the consequences. */

import { deployedRelease, releaseHistory, type ServiceRoute, type Tables } from "@holdfast/engine";
import {
  countNoun,
  OPEN_STATUSES,
  type RetiredService,
  type RetirementChange,
  triggerWarnings,
} from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import { rejectionToError, requireService } from "../../../ingress/index.ts";
import { type EngineAccess, requireBehavior } from "../../../runtime/index.ts";
import { nameOfRelease } from "../history/release-health.ts";
import { countAllByField } from "../invocations/invocation-counts.ts";
import { describeRoutingPlan } from "../triggers/compare.ts";
import { planRetirement } from "../triggers/plan-routing.ts";
import type { RoutingView } from "../triggers/routing-view.ts";
import type { DeploymentPatcher } from "./deployment-updater.ts";

type RetirementRequest = { readonly service: string; readonly isRetired: boolean; readonly dryRun: boolean };

export async function changeRetirement(
  engine: EngineAccess,
  deployments: DeploymentPatcher,
  { service, isRetired, dryRun }: RetirementRequest,
): Promise<RetirementChange> {
  const { tables } = engine;
  requireBehavior(tables, "routingFacts", "Retiring a service");
  // A service whose code was replaced in place is known only by its invocations. Retiring it keeps older code from reviving it.
  if (
    tables.retirement(service) === undefined &&
    (await countAllByField(engine, { service }, "status")).total === 0
  )
    requireService(tables, service);
  const { total: inFlight } = await countAllByField(
    engine,
    { service, status: [...OPEN_STATUSES] },
    "status",
  );
  return await deployments.exclusively(async () => {
    const record = { kind: "retire-service", service, isRetired } as const;
    const changed = isRetired !== (tables.retirement(service) !== undefined);
    const plan = planRetirement(tables, record, engine.now());
    const { after, stops } = plan;
    const triggers = await describeRoutingPlan(engine, plan);
    const outcome = dryRun
      ? undefined
      : await engine.propose({ ...record, ...(stops.length > 0 && { stops }) });
    if (outcome?.ok === false) throw rejectionToError(outcome, { service });
    const route = after.routes.get(service);
    const notes = [
      ...(isRetired ? retirementNotes(service, route, inFlight) : reinstatementNotes(tables, service, after)),
      ...triggerWarnings(triggers),
    ];
    return {
      service,
      dryRun,
      changed,
      ...(route && { deployment: route.deployment }),
      inFlight,
      triggers,
      notes,
    };
  });
}

function retirementNotes(service: string, route: ServiceRoute | undefined, inFlight: number): string[] {
  const notes = [`New calls to ${service} are rejected, and its triggers do not run.`];
  if (inFlight > 0) {
    const outlook = route === undefined ? "cannot start without a deployment" : "will still run";
    notes.push(
      `${countNoun(inFlight, "accepted invocation")} ${outlook}. To end that work instead, run: holdfast invocations cancel ${service}`,
    );
  }
  if (inFlight > 0 && route?.manifest.kind === "workflow")
    notes.push(
      "Calls to shared handlers are rejected too, so complete the promises of waiting runs directly.",
    );
  if (route !== undefined) notes.push(`Keep ${route.deployment} running until it has drained.`);
  if (route?.manifest.kind !== "service") notes.push("Stored state is kept.");
  return notes;
}

function reinstatementNotes(tables: Tables, service: string, after: RoutingView): string[] {
  const id = after.routes.get(service)?.deployment;
  if (id === undefined)
    return [`No deployment serves ${service}. It accepts calls again when you register one.`];
  const release = deployedRelease(releaseHistory(tables, service), id);
  const name = release === undefined ? "" : ` (release ${nameOfRelease(release)})`;
  const notes = [`New calls to ${service} go to ${id}${name} at ${tables.deployments.get(id)?.url}.`];
  const [sibling] = after.rolledBackSiblings(service);
  if (sibling !== undefined)
    notes.push(
      `${sibling} was rolled back from that release. To choose another one, then run: holdfast services rollback ${service} --to RELEASE --reason TEXT`,
    );
  return notes;
}

export function listRetiredServices(tables: Tables): RetiredService[] {
  return tables.routingFacts.retired
    .map(({ service: name, at, deployment }) => ({
      name,
      retiredAt: toIso(at),
      ...(tables.service(name) && { deployment }),
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
