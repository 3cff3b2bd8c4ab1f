/** Finds the ways in which a rollback could break handlers that work now. The plan warns of them, and an incident then suggests only a dry run. */

import type { Tables } from "@holdfast/engine";
import { counted, type HandlerManifest } from "@holdfast/protocol";

import type { JudgedRelease, ServiceReleases } from "../../history/releases.ts";

type Leg = { readonly history: ServiceReleases; readonly target: JudgedRelease };

/** One text for each risk, the most serious first. A service that is already on its target has none. */
export function risksOf(tables: Tables, legs: readonly Leg[]): readonly string[] {
  const moving = legs.filter(
    ({ history, target }) => history.current.info.deployment !== target.info.deployment,
  );
  return [
    ...moving.flatMap((leg) => writtenState(tables, leg)),
    ...moving.flatMap(repairedHandlers),
    ...moving.flatMap((leg) => changedContracts(tables, leg)),
  ];
}

/** What decides whether the ingress accepts a request. Undefined if the release lacks the handler. */
export function contractOn(
  tables: Tables,
  { info }: JudgedRelease,
  { service, handler }: { readonly service: string; readonly handler: string },
): (Pick<HandlerManifest, "kind" | "certain" | "inputRule"> & { readonly isPrivate: boolean }) | undefined {
  const served = tables.deployments
    .get(info.deployment)
    ?.manifest.services.find(({ name }) => name === service);
  const found = served?.handlers.find(({ name }) => name === handler);
  if (found === undefined) return undefined;
  const { kind, certain, inputRule } = found;
  return {
    kind,
    isPrivate: found.ingressPrivate ?? served?.ingressPrivate ?? false,
    ...(certain?.input && { certain: { input: certain.input } }),
    ...(inputRule && { inputRule }),
  };
}

/** The handlers that have succeeded on the current release, and are not failing there. */
function workingHandlers({ history }: Leg): readonly string[] {
  return history.current.handlers
    .filter(
      ({ outcomes, verdict, failingStreak }) =>
        outcomes.succeeded > 0 && verdict !== "failing" && failingStreak === 0,
    )
    .map(({ outcomes }) => outcomes.handler);
}

function repairedHandlers(leg: Leg): readonly string[] {
  const { history, target } = leg;
  const working = workingHandlers(leg);
  // Terminal errors can be business results, unless they began with an earlier rollback to the target.
  const returnedAt = history.changes.findLast(({ release }) => release === target.stored.number)?.at ?? 0;
  const hasReturned = returnedAt > history.current.stored.registeredAt;
  return target.handlers
    .filter(({ outcomes: { handler, streak, stalled, lastFailureAt }, failingStreak }) => {
      const wasFailing =
        failingStreak > 0 || (streak > 0 && (stalled > 0 || (hasReturned && lastFailureAt >= returnedAt)));
      return wasFailing && working.includes(handler);
    })
    .map(
      ({ outcomes }) =>
        `${history.service}/${outcomes.handler} works on ${history.current.info.name}, but its last calls on ${target.info.name} failed. The rollback may break it again.`,
    );
}

function changedContracts(tables: Tables, leg: Leg): readonly string[] {
  const { service, current } = leg.history;
  return workingHandlers(leg).flatMap((handler) => {
    const [now, then] = [current, leg.target].map((release) =>
      contractOn(tables, release, { service, handler }),
    );
    const inputOf = (contract: typeof now): string =>
      JSON.stringify([contract?.certain, contract?.inputRule]);
    const acceptsInput = (then?.certain ?? then?.inputRule) === undefined || inputOf(then) === inputOf(now);
    const isReachable = then !== undefined && then.kind === now?.kind && (!then.isPrivate || now.isPrivate);
    if (isReachable && acceptsInput) return [];
    const change = then === undefined ? "does not exist" : "accepts different requests";
    return [
      `${service}/${handler} ${change} on ${leg.target.info.name}. Requests that succeed now may be rejected.`,
    ];
  });
}

/** Later releases may have changed the shape of an object's state. State that a failed call has written stays too. */
function writtenState(tables: Tables, { history: { service, releases }, target }: Leg): readonly string[] {
  const handlers = tables.service(service)?.handlers;
  const calls = releases
    .filter(({ stored, info }) => stored.number > target.stored.number && info.health !== "rolled-back")
    .flatMap((release) => release.handlers)
    .filter(({ outcomes }) => handlers?.get(outcomes.handler)?.kind === "exclusive")
    .reduce((sum, { outcomes }) => sum + outcomes.succeeded + outcomes.failed, 0);
  if (calls === 0) return [];
  return [
    `${counted(calls, "call")} to ${service} may have written state on later releases. ${target.info.name} must be able to read that state.`,
  ];
}
