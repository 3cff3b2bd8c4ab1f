/** Works out what a rollback to a chosen release involves: the services, the deployments whose invocations move, and the warnings. */

import type { DeploymentRow } from "@holdfast/engine";
import { counted, declaredScheduleName, type EndpointManifest, type RollBack } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { totalOf } from "../../history/handler-health.ts";
import {
  releasesOf,
  type JudgedRelease,
  type ReleaseSource,
  type ServiceReleases,
} from "../../history/releases.ts";
import { callsWithoutHandler } from "../deployments/calls-without-handler.ts";
import { schedulesOfService } from "../schedules/left-running.ts";
import { risksOf } from "./roll-back-risks.ts";

/** The rollback of one service. */
export type Leg = {
  readonly history: ServiceReleases;
  readonly target: JudgedRelease;
  /** Releases whose deployments give up their open invocations, newest first. */
  readonly sources: readonly JudgedRelease[];
};

/**
 * The named service first. Another service of the target deployment comes along if it is on a deployment that the named service leaves.
 * A service that has moved to an unrelated deployment stays there.
 */
export function legsOf(
  engine: ReleaseSource,
  history: ServiceReleases,
  target: JudgedRelease,
  to: Readonly<DeploymentRow>,
): readonly [Leg, ...Leg[]] {
  const named = legOf(history, target);
  const left = new Set(named.sources.map(({ info }) => info.deployment));
  const others = to.manifest.services.flatMap(({ name }): Leg[] => {
    const other = name === history.service ? undefined : releasesOf(engine, name);
    const own = other?.releases.findLast(({ info }) => info.deployment === to.id);
    if (other === undefined) return [];
    const leg = legOf(other, own ?? target);
    // If it went back with an earlier rollback, invocations may have stayed behind.
    const isAlong =
      other.current === own
        ? leg.sources.some(({ info }) => left.has(info.deployment))
        : left.has(other.current.info.deployment);
    return isAlong ? [leg] : [];
  });
  return [named, ...others];
}

/** Invocations are pinned to a deployment, not to a release, so the code that a deployment serves now decides whether they move. */
export function legOf(history: ServiceReleases, target: JudgedRelease): Leg {
  const newest = new Map(history.releases.map((release) => [release.info.deployment, release]));
  newest.delete(target.info.deployment);
  const left = leftBy({ history, target }).info.deployment;
  const sources = [...newest.values()]
    .filter(({ stored }) => stored.deployment === left || stored.number > target.stored.number)
    .toSorted((a, b) => b.stored.number - a.stored.number);
  return { history, target, sources };
}

/** The release that the service leaves, or has left already. */
export function leftBy({ history: { current, previous }, target }: Omit<Leg, "sources">): JudgedRelease {
  return current === target ? (previous ?? current) : current;
}

/** Oldest release first, so that each service ends where it was. */
export function undoOf(legs: readonly Leg[]): RollBack["undo"] {
  const undo = new Map<string, { readonly service: string; readonly left: JudgedRelease }>();
  for (const leg of legs) {
    const left = leftBy(leg);
    // A service that was already on the target has something to undo only if a rollback put it there.
    const hasChanged = leg.history.current !== leg.target || leg.history.isRolledBack;
    const isPossible = hasChanged && left !== leg.target && ["current", "standby"].includes(left.info.status);
    if (isPossible && !undo.has(left.info.deployment))
      undo.set(left.info.deployment, { service: leg.history.service, left });
  }
  return [...undo.values()]
    .toSorted((a, b) => a.left.stored.registeredAt - b.left.stored.registeredAt)
    .map(({ service, left }) => ({ service, to: left.info.deployment, release: left.reference }));
}

/** `found`: what the target's address serves now. */
export function warningsOf(
  engine: Pick<EngineAccess, "tables" | "store" | "health">,
  legs: readonly [Leg, ...Leg[]],
  found: EndpointManifest,
): readonly string[] {
  const { tables } = engine;
  const [{ history, target }] = legs;
  const isAlong = (name: string): boolean => legs.some((leg) => leg.history.service === name);
  const isServed = (name: string): boolean => found.services.some((service) => service.name === name);
  const left = leftBy(legs[0]).info.deployment;
  const staying = [...tables.services].flatMap(([name, { deployment }]) => {
    if (isAlong(name) || deployment === target.info.deployment) return [];
    if (isServed(name)) return [`Service ${name} has moved to ${deployment}, and stays there.`];
    if (deployment !== left) return [];
    return [
      `The earlier deployment does not serve ${name}, which stays on ${deployment}.`,
      ...schedulesOfService(tables, name),
    ];
  });
  const isNameLost = target.stored.reported !== undefined && found.release === undefined;
  const isCurrentHealthy =
    history.current !== target &&
    history.current.info.health === "healthy" &&
    legs.every(
      ({ history: { current } }) =>
        current.info.health !== "failing" &&
        current.handlers.every(({ failingStreak }) => failingStreak === 0),
    ) &&
    engine.health().deploymentsUnreachable?.includes(left) !== true;
  return [
    ...legs.flatMap((leg) => healthWarnings(leg, leg === legs[0])),
    ...unprovenHandlers(legs[0]),
    ...risksOf(engine, legs),
    ...(isNameLost
      ? [`${target.info.url} no longer reports a release name, so other code may be running there.`]
      : []),
    ...(isCurrentHealthy
      ? [
          `Release ${history.current.info.name} of ${history.service} looks healthy: ${history.current.info.healthReason}. Rejected requests are not counted.`,
        ]
      : []),
    ...staying,
    ...legs.flatMap((leg) => stoppedWork(engine, leg.history.service, found)),
  ];
}

/** The calls that have not started and the declared schedules that the target cannot run. */
export function stoppedWork(
  engine: ReleaseSource,
  service: string,
  found: EndpointManifest,
): readonly string[] {
  const next = found.services.find(({ name }) => name === service);
  const served = (handler: string) => next?.handlers.find(({ name }) => name === handler);
  const schedules = [...engine.tables.schedules.declared()].filter(
    ({ name, declared, ended }) =>
      declared?.service === service &&
      ended === undefined &&
      !served(declared.handler)?.schedules?.some(
        (each) => declaredScheduleName(service, declared.handler, each.name) === name,
      ),
  );
  return [
    ...(next === undefined ? [] : callsWithoutHandler(engine, next)).map((warning) => `${warning}.`),
    ...schedules.map(({ name }) => `The schedule ${name} stops, because the target does not declare it.`),
  ];
}

function healthWarnings(
  { history: { service }, target: { info, handlers } }: Leg,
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
    // Unlike terminal errors, even one stall is abnormal.
    const streak = failingStreak || Math.min(outcomes.streak, outcomes.stalled);
    if (verdict === "healthy" && streak > 0)
      return [
        `The last ${streak === 1 ? "call" : `${streak} calls`} ${calls} on ${info.name} failed, after earlier calls had succeeded. ` +
          "If a dependency is still down, the rollback will not help.",
      ];
    const failures = outcomes.failed + outcomes.stalled;
    if (verdict === "healthy" || failures === 0) return [];
    return [`${failures} of ${counted(totalOf(outcomes), "call")} ${calls} failed on ${info.name}.`];
  });
}

/** A target can be healthy because of other handlers than the one that fails now. */
function unprovenHandlers({ history: { service, releases, current }, target }: Leg): readonly string[] {
  if (target.info.health !== "healthy") return [];
  return current.handlers.flatMap(({ verdict, outcomes: { handler } }) => {
    const hasWorked = ({ handlers }: JudgedRelease): boolean =>
      handlers.some((own) => own.outcomes.handler === handler && own.verdict === "healthy");
    const last = verdict === "failing" && !hasWorked(target) ? releases.findLast(hasWorked) : undefined;
    if (last === undefined) return [];
    return [
      `Handler ${service}/${handler} is unproven on ${target.info.name}. It last worked on ${last.info.name}.`,
    ];
  });
}
