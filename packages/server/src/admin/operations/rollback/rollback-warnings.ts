/** Collects the warnings for a rollback plan. */

import { countNoun, type EndpointManifest, OPEN_STATUSES, type ServiceManifest } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { removedHandlerWarnings } from "../deployments/removed-handler-warnings.ts";
import { retirementWarnings, visibilityWarnings } from "../deployments/service-warnings.ts";
import { totalOutcomes } from "../history/handler-health.ts";
import type { RatedRelease, ReleaseDataSource } from "../history/release-health.ts";
import { countAllByField } from "../invocations/invocation-counts.ts";
import { sumBy } from "../pagination/merge-pages.ts";
import { storedTriggers } from "../triggers/list-triggers.ts";
import { rollbackRisks } from "./rollback-risks.ts";
import { rolledBackRelease, type ServiceRollback } from "./service-rollbacks.ts";

/** Returns the warnings for a rollback. `found` is the manifest that the target's address currently serves. */
export function buildRollbackWarnings(
  engine: ReleaseDataSource & Pick<EngineAccess, "health">,
  rollbacks: readonly [ServiceRollback, ...ServiceRollback[]],
  found: EndpointManifest,
): readonly string[] {
  const { tables } = engine;
  const [{ history, target }] = rollbacks;
  const isAlong = (name: string): boolean => rollbacks.some((rollback) => rollback.history.service === name);
  const isServed = (name: string): boolean => found.services.some((service) => service.name === name);
  const left = rolledBackRelease(rollbacks[0]).info.deployment;
  const staying = [...tables.services].flatMap(([name, { deployment, retiredAt }]) => {
    if (retiredAt !== undefined || isAlong(name) || deployment === target.info.deployment) return [];
    if (isServed(name)) return [`Service ${name} has moved to ${deployment} and is not rolled back.`];
    if (deployment !== left) return [];
    return [`The earlier deployment does not serve ${name}, which stays on ${deployment}.`];
  });
  const isNameLost = target.stored.reported !== undefined && found.release === undefined;
  const isCurrentHealthy =
    history.current !== target &&
    history.current.info.health === "healthy" &&
    rollbacks.every(
      ({ history: { current } }) =>
        current.info.health !== "failing" &&
        current.handlers.every(({ failingStreak }) => failingStreak === 0),
    ) &&
    engine.health().deploymentsUnreachable?.includes(left) !== true;
  return [
    ...rollbacks.flatMap((rollback) => healthWarnings(rollback, rollback === rollbacks[0])),
    ...unprovenHandlers(rollbacks[0]),
    ...rollbackRisks(engine, rollbacks),
    ...(isNameLost
      ? [`${target.info.url} no longer reports a release name, so different code may be running there.`]
      : []),
    ...(isCurrentHealthy ? [healthyReleaseWarning(history)] : []),
    ...staying,
    ...found.services.flatMap((service) => retirementWarnings(tables, service)),
    ...found.services
      .filter(({ name }) => isAlong(name) && tables.service(name)?.deployment !== target.info.deployment)
      .flatMap((service) => visibilityWarnings(tables, service)),
    ...rollbacks
      .flatMap(({ history: { service } }) => found.services.find(({ name }) => name === service) ?? [])
      .flatMap((next) => removedHandlerWarnings(engine, next).map((warning) => `${warning}.`)),
  ];
}

function healthWarnings(
  { history: { service }, target: { info, handlers } }: ServiceRollback,
  isNamed: boolean,
): readonly string[] {
  const subject = `Release ${info.name} of ${service}`;
  if (info.health === "unproven" && !isNamed) return [];
  const hasFailed = handlers.some(({ outcomes }) => outcomes.failed + outcomes.stalled > 0);
  if (info.health === "rolled-back")
    return [`${subject}${hasFailed ? " may be broken" : ""}: ${info.healthReason}.`];
  if (info.health !== "healthy") return [`${subject} is ${info.health}: ${info.healthReason}.`];
  return handlers.flatMap(({ outcomes, verdict, failingStreak }) => {
    const calls = `of ${service}/${outcomes.handler}`;
    // A single stalled call is enough for a warning. A terminal error can be a normal outcome, but a stalled call never is.
    const streak = failingStreak || Math.min(outcomes.streak, outcomes.stalled);
    if (verdict === "healthy" && streak > 0)
      return [
        `The last ${streak === 1 ? "call" : `${streak} calls`} ${calls} on ${info.name} failed, after earlier calls had succeeded. ` +
          "If a dependency is still down, the rollback will not help.",
      ];
    const failures = outcomes.failed + outcomes.stalled;
    if (verdict === "healthy" || failures === 0) return [];
    return [`${failures} of ${countNoun(totalOutcomes(outcomes), "call")} ${calls} failed on ${info.name}.`];
  });
}

/**
 * Warns about handlers that are failing on the current release and are unproven on the target. The target may be rated
 * healthy only because of its other handlers.
 */
function unprovenHandlers({
  history: { service, releases, current },
  target,
}: ServiceRollback): readonly string[] {
  if (target.info.health !== "healthy") return [];
  return current.handlers.flatMap(({ verdict, outcomes: { handler } }) => {
    const hasWorked = ({ handlers }: RatedRelease): boolean =>
      handlers.some((own) => own.outcomes.handler === handler && own.verdict === "healthy");
    const last = verdict === "failing" && !hasWorked(target) ? releases.findLast(hasWorked) : undefined;
    if (last === undefined) return [];
    return [
      `Handler ${service}/${handler} is unproven on ${target.info.name}. It last worked on ${last.info.name}.`,
    ];
  });
}

// Reports the work that a rollback cannot move, because the target does not serve its service. A rename is the usual cause.

/** Returns a warning for each service that stays on a deployment which the rollback leaves, and that has work there. */
export async function remainingInvocationWarnings(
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
    const { total: open } = await countAllByField(engine, { service, status: [...OPEN_STATUSES] }, "status");
    const { total: failed } = await countAllByField(
      engine,
      { service, deployment, result: "failure" },
      "status",
    );
    const work = [
      ...(open > 0 ? [countNoun(open, "in-flight invocation")] : []),
      ...(events > 0 ? [`${countNoun(events, "event")} in open batches`] : []),
    ];
    if (work.length > 0) {
      const former = formerServiceNames(manifest).find((name) => served.has(name));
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

export function formerServiceNames({ name, handlers }: ServiceManifest): string[] {
  const names = handlers.flatMap(({ renamedFrom = [] }) =>
    renamedFrom.map((each) => each.split("/")[0] ?? ""),
  );
  return [...new Set(names)].filter((each) => each !== name);
}

/** A release that fails every call of one group of customers can still be healthy by its totals. */
function healthyReleaseWarning({ service, current }: ServiceRollback["history"]): string {
  const { name, healthReason } = current.info;
  const failed = current.handlers.reduce((sum, { outcomes }) => sum + outcomes.failed, 0);
  const finding =
    failed === 0
      ? `The calls so far do not show that release ${name} of ${service} is broken (${healthReason}).`
      : `Release ${name} of ${service} counts as healthy (${healthReason}), but ${countNoun(failed, "call")} failed permanently.`;
  return `${finding} Rejected requests are not counted.`;
}
