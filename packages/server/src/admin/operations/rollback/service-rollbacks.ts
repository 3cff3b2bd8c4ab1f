/** Determines the services that a rollback affects, the deployments whose invocations move, and how to undo it. */

import type { DeploymentRow } from "@holdfast/engine";
import type { RollBack } from "@holdfast/protocol";

import {
  serviceReleases,
  type RatedRelease,
  type ReleaseDataSource,
  type ServiceReleases,
} from "../history/release-health.ts";

export type ServiceRollback = {
  readonly history: ServiceReleases;
  readonly target: RatedRelease;
  /** The releases whose in-flight invocations move to the target, newest first. */
  readonly sources: readonly RatedRelease[];
};

/**
 * Returns one rollback per affected service, starting with the requested service. Another service that the target deployment
 * contains is included if it currently runs on a deployment that the requested service is leaving. A service that has moved
 * to an unrelated deployment stays there.
 */
export function planServiceRollbacks(
  engine: ReleaseDataSource,
  history: ServiceReleases,
  target: RatedRelease,
  to: Readonly<DeploymentRow>,
): readonly [ServiceRollback, ...ServiceRollback[]] {
  const named = planServiceRollback(history, target);
  const left = new Set(named.sources.map(({ info }) => info.deployment));
  const others = to.manifest.services.flatMap(({ name }): ServiceRollback[] => {
    const other = name === history.service ? undefined : serviceReleases(engine, name);
    const own = other?.releases.findLast(({ info }) => info.deployment === to.id);
    if (other === undefined || engine.tables.retirement(name) !== undefined) return [];
    const rollback = planServiceRollback(other, own ?? target);
    // If an earlier rollback already moved the service, some of its invocations may have been left behind.
    const isAlong =
      other.current === own
        ? rollback.sources.some(({ info }) => left.has(info.deployment))
        : left.has(other.current.info.deployment);
    return isAlong ? [rollback] : [];
  });
  return [named, ...others];
}

/**
 * Returns the rollback for one service. Invocations are pinned to a deployment, not to a release, so each deployment's newest
 * release determines whether its invocations move.
 */
export function planServiceRollback(history: ServiceReleases, target: RatedRelease): ServiceRollback {
  const newest = new Map(history.releases.map((release) => [release.info.deployment, release]));
  newest.delete(target.info.deployment);
  const left = rolledBackRelease({ history, target }).info.deployment;
  const sources = [...newest.values()]
    .filter(({ stored }) => stored.deployment === left || stored.number > target.stored.number)
    .toSorted((a, b) => b.stored.number - a.stored.number);
  return { history, target, sources };
}

/** Returns the release that the service is leaving, or has already left. */
export function rolledBackRelease({
  history: { current, previous },
  target,
}: Omit<ServiceRollback, "sources">): RatedRelease {
  return current === target ? (previous ?? current) : current;
}

/**
 * Returns the time at which new calls last stopped going to the target, in epoch milliseconds. Returns 0 if the history no
 * longer includes that change.
 */
export function releaseReplacedAt({ history: { changes }, target }: ServiceRollback): number {
  const last = changes.findLastIndex(({ release }) => release === target.stored.number);
  return last < 0 ? 0 : (changes[last + 1]?.at ?? 0);
}

/** Returns the steps that undo the rollback, oldest release first, so that each service ends up where it was. */
export function rollbackReversalSteps(rollbacks: readonly ServiceRollback[]): RollBack["undo"] {
  const undo = new Map<string, { readonly service: string; readonly left: RatedRelease }>();
  for (const rollback of rollbacks) {
    const left = rolledBackRelease(rollback);
    // A service that was already on the target has something to undo only if a rollback put it there.
    const hasChanged = rollback.history.current !== rollback.target || rollback.history.isRolledBack;
    const isPossible =
      hasChanged && left !== rollback.target && ["current", "standby"].includes(left.info.status);
    if (isPossible && !undo.has(left.info.deployment))
      undo.set(left.info.deployment, { service: rollback.history.service, left });
  }
  return [...undo.values()]
    .toSorted((a, b) => a.left.stored.registeredAt - b.left.stored.registeredAt)
    .map(({ service, left }) => ({ service, to: left.info.deployment, release: left.reference }));
}
