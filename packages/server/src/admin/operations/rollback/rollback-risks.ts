/** Finds the known ways in which a rollback could break handlers that currently work. */

import { releaseHistory, type Tables } from "@holdfast/engine";
import { declaredScheduleName } from "@holdfast/protocol";

import {
  findBreakingChange,
  handlerInRelease,
  serviceManifestOfRelease,
  type BreakingChange,
} from "../history/breaking-changes.ts";
import { totalOutcomes } from "../history/handler-health.ts";
import { serviceReleases, type ReleaseDataSource } from "../history/release-health.ts";
import { releaseReplacedAt, type ServiceRollback } from "./service-rollbacks.ts";

const CHANGE_TEXTS: Readonly<Record<BreakingChange, string>> = {
  removed: "does not exist",
  input: "accepts different requests",
  output: "returns a different result",
};
const NAMES_MAX = 20;

/** Returns one message per risk, most serious first. A service that is already on its target has no risks. */
export function rollbackRisks(
  engine: ReleaseDataSource,
  rollbacks: readonly ServiceRollback[],
): readonly string[] {
  const { tables } = engine;
  const moving = rollbacks.filter(
    ({ history, target }) => history.current.info.deployment !== target.info.deployment,
  );
  const working = moving.flatMap((rollback) =>
    workingHandlers(rollback).map((name) => `${rollback.history.service}/${name}`),
  );
  return [
    ...moving.flatMap((rollback) => writtenState(tables, rollback)),
    ...moving.flatMap(repairedHandlers),
    ...moving.flatMap((rollback) => changedContracts(tables, rollback)),
    ...moving.flatMap((rollback) => changedSchedules(tables, rollback)),
    ...moving.flatMap((rollback) => lostBatchOptions(tables, rollback)),
    ...changedCallees(engine, moving),
    ...(working.length === 0
      ? []
      : [`The rollback also replaces handlers whose last calls succeeded: ${listOf(working)}.`]),
  ];
}

function listOf(items: readonly string[]): string {
  const more = items.length - NAMES_MAX;
  return items.slice(0, NAMES_MAX).join(", ") + (more > 0 ? `, and ${more} more` : "");
}

/** Returns the handlers that have succeeded on the current release, and are not failing there. */
function workingHandlers({ history }: ServiceRollback): readonly string[] {
  return history.current.handlers
    .filter(
      ({ outcomes, verdict, failingStreak }) =>
        outcomes.succeeded > 0 && verdict !== "failing" && failingStreak === 0,
    )
    .map(({ outcomes }) => outcomes.handler);
}

function repairedHandlers(rollback: ServiceRollback): readonly string[] {
  const { history, target } = rollback;
  const working = workingHandlers(rollback);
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

function changedContracts(tables: Tables, rollback: ServiceRollback): readonly string[] {
  const { service, current } = rollback.history;
  return workingHandlers(rollback).flatMap((handler) => {
    const change = findBreakingChange(tables, current, rollback.target, { service, handler });
    return change === undefined
      ? []
      : [
          `${service}/${handler} ${CHANGE_TEXTS[change]} on ${rollback.target.info.name}. Callers that succeed now may fail.`,
        ];
  });
}

/**
 * Reports schedules whose settings differ on the target. Schedules that the target lacks entirely are reported as warnings
 * instead.
 */
function changedSchedules(
  tables: Tables,
  { history: { service, current }, target }: ServiceRollback,
): readonly string[] {
  return (serviceManifestOfRelease(tables, current, service)?.handlers ?? []).flatMap(
    ({ name: handler, schedules = [] }) =>
      schedules.flatMap((now) => {
        const then = handlerInRelease(tables, target, { service, handler })?.schedules?.find(
          ({ name }) => name === now.name,
        );
        if (then === undefined || JSON.stringify(then) === JSON.stringify(now)) return [];
        return [
          `The schedule ${declaredScheduleName(service, handler, now.name)} has different timing, input or options on ${target.info.name}.`,
        ];
      }),
  );
}

function lostBatchOptions(
  tables: Tables,
  { history: { service, current }, target }: ServiceRollback,
): readonly string[] {
  return (serviceManifestOfRelease(tables, current, service)?.handlers ?? []).flatMap(
    ({ name: handler, batch }) => {
      const then = handlerInRelease(tables, target, { service, handler });
      if (batch === undefined || then === undefined || then.batch !== undefined) return [];
      return [`${service}/${handler} does not accept batches on ${target.info.name}.`];
    },
  );
}

/**
 * Reports other services that have changed since the target was replaced, because the target was written against their
 * earlier versions.
 */
function changedCallees(engine: ReleaseDataSource, rollbacks: readonly ServiceRollback[]): readonly string[] {
  const [named] = rollbacks;
  if (named === undefined) return [];
  const { tables, store } = engine;
  // The release history of a removed service is deleted, so only its retained invocations show that it existed.
  const removed = new Set(
    store
      .countInvocations()
      .filter(({ service, deployment, count }) => count > 0 && deployment !== "" && !tables.service(service))
      .map(({ service }) => `${service} is no longer registered`),
  );
  const since = releaseReplacedAt(named);
  const changed = [...tables.services.keys()]
    .filter((service) => rollbacks.every(({ history }) => history.service !== service))
    .flatMap((service) => changesSince(engine, service, since));
  if (removed.size + changed.length === 0) return [];
  return [
    `Other services have changed: ${listOf([...removed, ...changed])}. The server does not know whether ${named.target.info.name} of ${named.history.service} calls them.`,
  ];
}

function changesSince(engine: ReleaseDataSource, service: string, since: number): readonly string[] {
  if ((releaseHistory(engine.tables, service)?.changes.at(-1)?.at ?? -1) < since) return [];
  const history = serviceReleases(engine, service);
  const number = history?.changes.findLast(({ at }) => at < since)?.release;
  const old = history?.releases.find(({ stored }) => stored.number === number);
  if (history === undefined || old === undefined || old === history.current) return [];
  return old.handlers.flatMap(({ outcomes: { handler } }) => {
    const change = findBreakingChange(engine.tables, old, history.current, { service, handler });
    return change === undefined ? [] : [`${service}/${handler} ${CHANGE_TEXTS[change]}`];
  });
}

/**
 * Reports a risk if later releases may have written state, because they may have changed its format. Failed and stalled
 * calls count too, because their writes persist.
 */
function writtenState(
  tables: Tables,
  { history: { service, releases }, target }: ServiceRollback,
): readonly string[] {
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
        (kind === "exclusive" || (kind === "run" && hasReader)) &&
        totalOutcomes(outcomes) + outcomes.suspended > 0
      );
    });
  return mayHaveWritten
    ? [
        `Later releases of ${service} may have written state. ${target.info.name} must be able to read that state.`,
      ]
    : [];
}
