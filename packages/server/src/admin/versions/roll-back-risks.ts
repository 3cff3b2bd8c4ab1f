/** Finds the known ways in which a rollback could break handlers that currently work. */

import { releaseHistory, type Tables } from "@holdfast/engine";
import { declaredScheduleName } from "@holdfast/protocol";

import { breakingChangeOf, handlerOn, serviceOn, type BreakingChange } from "../../history/contracts.ts";
import { totalOf } from "../../history/handler-health.ts";
import { releasesOf, type ReleaseSource } from "../../history/releases.ts";
import { replacedAt, type Leg } from "./roll-back-legs.ts";

const CHANGE_TEXTS: Readonly<Record<BreakingChange, string>> = {
  removed: "does not exist",
  input: "accepts different requests",
  output: "returns a different result",
};
const NAMES_SHOWN = 20;

/** Returns one message per risk, most serious first. A service that is already on its target has no risks. */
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
    ...moving.flatMap((leg) => lostEventOptions(tables, leg)),
    ...changedCallees(engine, moving),
    ...affectedHandlers(moving),
  ];
}

function listOf(items: readonly string[]): string {
  const more = items.length - NAMES_SHOWN;
  return items.slice(0, NAMES_SHOWN).join(", ") + (more > 0 ? `, and ${more} more` : "");
}

function affectedHandlers(legs: readonly Leg[]): readonly string[] {
  const names = legs.flatMap((leg) => workingHandlers(leg).map((name) => `${leg.history.service}/${name}`));
  return names.length === 0
    ? []
    : [`The rollback also replaces handlers whose last calls succeeded: ${listOf(names)}.`];
}

/** Returns the handlers that have succeeded on the current release, and are not failing there. */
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
  // A terminal error can be a normal business outcome. Count such errors only if they occurred after an earlier rollback to
  // the target.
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
        `${history.service}/${outcomes.handler} has succeeded on ${history.current.info.name}, but its last calls on ${target.info.name} failed. The rollback may break it again.`,
    );
}

function changedContracts(tables: Tables, leg: Leg): readonly string[] {
  const { service, current } = leg.history;
  return workingHandlers(leg).flatMap((handler) => {
    const change = breakingChangeOf(tables, current, leg.target, { service, handler });
    return change === undefined
      ? []
      : [
          `${service}/${handler} ${CHANGE_TEXTS[change]} on ${leg.target.info.name}. Callers that succeed now may fail.`,
        ];
  });
}

/**
 * Reports schedules whose settings differ on the target. Schedules that the target lacks entirely are reported as warnings
 * instead.
 */
function changedSchedules(tables: Tables, { history: { service, current }, target }: Leg): readonly string[] {
  return (serviceOn(tables, current, service)?.handlers ?? []).flatMap(({ name: handler, schedules = [] }) =>
    schedules.flatMap((now) => {
      const then = handlerOn(tables, target, { service, handler })?.schedules?.find(
        ({ name }) => name === now.name,
      );
      if (then === undefined || JSON.stringify(then) === JSON.stringify(now)) return [];
      return [
        `The schedule ${declaredScheduleName(service, handler, now.name)} has different timing, input or options on ${target.info.name}.`,
      ];
    }),
  );
}

function lostEventOptions(tables: Tables, { history: { service, current }, target }: Leg): readonly string[] {
  return (serviceOn(tables, current, service)?.handlers ?? []).flatMap(
    ({ name: handler, cancelOn = [], batch }) => {
      const then = handlerOn(tables, target, { service, handler });
      const ignored = cancelOn.filter((event) => then?.cancelOn?.includes(event) !== true);
      return [
        ...(ignored.length === 0 ? [] : [`have cancelOn for ${listOf(ignored)}`]),
        ...(batch !== undefined && then !== undefined && then.batch === undefined ? ["accept batches"] : []),
      ].map((what) => `${service}/${handler} does not ${what} on ${target.info.name}.`);
    },
  );
}

/**
 * Reports other services that have changed since the target was replaced, because the target was written against their
 * earlier versions.
 */
function changedCallees(engine: ReleaseSource, legs: readonly Leg[]): readonly string[] {
  const [named] = legs;
  if (named === undefined) return [];
  const { tables, store } = engine;
  // The release history of a removed service is deleted, so only its retained invocations show that it existed.
  const removed = new Set(
    store
      .countInvocations()
      .filter(({ service, deployment, count }) => count > 0 && deployment !== "" && !tables.service(service))
      .map(({ service }) => `${service} is no longer registered`),
  );
  const since = replacedAt(named);
  const changed = [...tables.services.keys()]
    .filter((service) => legs.every(({ history }) => history.service !== service))
    .flatMap((service) => changesSince(engine, service, since));
  if (removed.size + changed.length === 0) return [];
  return [
    `Other services have changed: ${listOf([...removed, ...changed])}. The server does not know whether ${named.target.info.name} of ${named.history.service} calls them.`,
  ];
}

function changesSince(engine: ReleaseSource, service: string, since: number): readonly string[] {
  if ((releaseHistory(engine.tables, service)?.changes.at(-1)?.at ?? -1) < since) return [];
  const history = releasesOf(engine, service);
  const number = history?.changes.findLast(({ at }) => at < since)?.release;
  const old = history?.releases.find(({ stored }) => stored.number === number);
  if (history === undefined || old === undefined || old === history.current) return [];
  return old.handlers.flatMap(({ outcomes: { handler } }) => {
    const change = breakingChangeOf(engine.tables, old, history.current, { service, handler });
    return change === undefined ? [] : [`${service}/${handler} ${CHANGE_TEXTS[change]}`];
  });
}

/**
 * Reports a risk if later releases may have written state, because they may have changed its format. Failed and stalled
 * calls count too, because their writes persist.
 */
function writtenState(tables: Tables, { history: { service, releases }, target }: Leg): readonly string[] {
  const handlers = tables.service(service)?.handlers;
  // The replay check of a workflow run covers the state that the run wrote. That state is a separate risk only if a shared
  // handler reads it.
  const hasReader = [...(handlers?.values() ?? [])].some(({ kind }) => kind === "shared");
  const mayHaveWritten = releases
    .filter(({ stored, info }) => stored.number > target.stored.number && info.health !== "rolled-back")
    .flatMap((release) => release.handlers)
    .some(({ outcomes }) => {
      const kind = handlers?.get(outcomes.handler)?.kind;
      return (
        (kind === "exclusive" || (kind === "run" && hasReader)) && totalOf(outcomes) + outcomes.suspended > 0
      );
    });
  return mayHaveWritten
    ? [
        `Later releases of ${service} may have written state. ${target.info.name} must be able to read that state.`,
      ]
    : [];
}
