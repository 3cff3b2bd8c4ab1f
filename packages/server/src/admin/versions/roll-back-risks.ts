/** Finds the ways in which a rollback could break handlers that work now. The plan warns of them, and an incident then suggests only a dry run. */

import { releaseHistory, type Tables } from "@holdfast/engine";
import {
  counted,
  declaredScheduleName,
  type HandlerManifest,
  type ServiceManifest,
} from "@holdfast/protocol";

import {
  releasesOf,
  type JudgedRelease,
  type ReleaseSource,
  type ServiceReleases,
} from "../../history/releases.ts";

type Handler = { readonly service: string; readonly handler: string };
type Leg = { readonly history: ServiceReleases; readonly target: JudgedRelease };

/** One text for each risk, the most serious first. A service that is already on its target has none. */
export function risksOf(engine: ReleaseSource, legs: readonly Leg[]): readonly string[] {
  const { tables } = engine;
  const moving = legs.filter(
    ({ history, target }) => history.current.info.deployment !== target.info.deployment,
  );
  return [
    ...moving.flatMap((leg) => writtenState(tables, leg)),
    ...moving.flatMap(repairedHandlers),
    ...moving.flatMap((leg) => changedContracts(tables, leg)),
    ...moving.flatMap((leg) => changedSchedules(tables, leg)),
    ...changedCallees(engine, moving),
  ];
}

function serviceOn(tables: Tables, { info }: JudgedRelease, service: string): ServiceManifest | undefined {
  return tables.deployments.get(info.deployment)?.manifest.services.find(({ name }) => name === service);
}

function handlerOn(
  tables: Tables,
  release: JudgedRelease,
  { service, handler }: Handler,
): HandlerManifest | undefined {
  return serviceOn(tables, release, service)?.handlers.find(({ name }) => name === handler);
}

/** What decides whether the ingress accepts a request. Undefined if the release lacks the handler. */
export function contractOn(
  tables: Tables,
  release: JudgedRelease,
  of: Handler,
): (Pick<HandlerManifest, "kind" | "certain" | "inputRule"> & { readonly isPrivate: boolean }) | undefined {
  const found = handlerOn(tables, release, of);
  if (found === undefined) return undefined;
  const { kind, certain, inputRule } = found;
  return {
    kind,
    isPrivate: found.ingressPrivate ?? serviceOn(tables, release, of.service)?.ingressPrivate ?? false,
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

/** How `next` differs from `old` for a caller that was written against `old`. Undefined if it makes no difference. */
function breakingChangeOf(
  tables: Tables,
  old: JudgedRelease,
  next: JudgedRelease,
  of: Handler,
): string | undefined {
  const [before, after] = [old, next].map((release) => contractOn(tables, release, of));
  if (after === undefined) return "does not exist";
  // The manifest of code that was overwritten or removed is gone.
  if (before === undefined || old.info.status === "overwritten") return undefined;
  const inputOf = ({ certain, inputRule }: typeof after): string => JSON.stringify([certain, inputRule]);
  const acceptsInput = (after.certain ?? after.inputRule) === undefined || inputOf(after) === inputOf(before);
  const isReachable = after.kind === before.kind && (!after.isPrivate || before.isPrivate);
  if (!acceptsInput || !isReachable) return "accepts different requests";
  const [oldOutput, output] = [old, next].map((release) => handlerOn(tables, release, of)?.outputSchema);
  return oldOutput === undefined || JSON.stringify(oldOutput) === JSON.stringify(output)
    ? undefined
    : "returns a different result";
}

function changedContracts(tables: Tables, leg: Leg): readonly string[] {
  const { service, current } = leg.history;
  return workingHandlers(leg).flatMap((handler) => {
    const change = breakingChangeOf(tables, current, leg.target, { service, handler });
    return change === undefined
      ? []
      : [`${service}/${handler} ${change} on ${leg.target.info.name}. Callers that succeed now may fail.`];
  });
}

/** The plan reports separately the schedules that the target lacks. */
function changedSchedules(tables: Tables, { history: { service, current }, target }: Leg): readonly string[] {
  return (serviceOn(tables, current, service)?.handlers ?? []).flatMap(({ name: handler, schedules = [] }) =>
    schedules.flatMap((now) => {
      const then = handlerOn(tables, target, { service, handler })?.schedules?.find(
        ({ name }) => name === now.name,
      );
      if (then === undefined || JSON.stringify(then) === JSON.stringify(now)) return [];
      return [
        `The schedule ${declaredScheduleName(service, handler, now.name)} has other timing, input or options on ${target.info.name}.`,
      ];
    }),
  );
}

/** The target was written against the other services as they were when it was replaced. The server does not know which it calls. */
function changedCallees(engine: ReleaseSource, legs: readonly Leg[]): readonly string[] {
  const [named] = legs;
  if (named === undefined) return [];
  const { changes } = named.history;
  const replacedAt =
    changes[changes.findLastIndex(({ release }) => release === named.target.stored.number) + 1]?.at ?? 0;
  return [...engine.tables.services.keys()].flatMap((service) => {
    const last = releaseHistory(engine.tables, service)?.changes.at(-1);
    if (last === undefined || last.at < replacedAt || legs.some(({ history }) => history.service === service))
      return [];
    const history = releasesOf(engine, service);
    const number = history?.changes.findLast(({ at }) => at < replacedAt)?.release;
    const old = history?.releases.find(({ stored }) => stored.number === number);
    if (history === undefined || old === undefined || old === history.current) return [];
    return old.handlers.flatMap(({ outcomes: { handler } }) => {
      const change = breakingChangeOf(engine.tables, old, history.current, { service, handler });
      return change === undefined
        ? []
        : [
            `${service}/${handler} ${change} since ${history.current.info.name}. ${named.target.info.name} fails if it calls that handler.`,
          ];
    });
  });
}

/** Later releases may have changed the shape of the state. State that a failed call has written stays too. */
function writtenState(tables: Tables, { history: { service, releases }, target }: Leg): readonly string[] {
  const handlers = tables.service(service)?.handlers;
  // A run's own state is covered by its replay. Only a shared handler reads it apart from that.
  const hasReader = [...(handlers?.values() ?? [])].some(({ kind }) => kind === "shared");
  const calls = releases
    .filter(({ stored, info }) => stored.number > target.stored.number && info.health !== "rolled-back")
    .flatMap((release) => release.handlers)
    .reduce((sum, { outcomes: { handler, succeeded, failed, suspended } }) => {
      const kind = handlers?.get(handler)?.kind;
      if (kind === "run" && hasReader) return sum + Math.max(succeeded + failed, suspended);
      return kind === "exclusive" ? sum + succeeded + failed : sum;
    }, 0);
  if (calls === 0) return [];
  return [
    `${counted(calls, "call")} to ${service} may have written state on later releases. ${target.info.name} must be able to read that state.`,
  ];
}
