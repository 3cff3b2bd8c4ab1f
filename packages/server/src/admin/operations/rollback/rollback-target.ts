/** Chooses the target release of a rollback, and verifies that its code is still served. */

import {
  hasSameServices,
  IN_PROCESS_SCHEME,
  isReportedReleaseDifferent,
  type DeploymentRow,
  type StoredRelease,
  type Tables,
} from "@holdfast/engine";
import { HoldfastError, type EndpointManifest, type ReleaseInfo } from "@holdfast/protocol";

import { invalidRequest, toIso } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import type { RatedRelease, ServiceReleases } from "../history/release-health.ts";
import { requireDeployment, rediscoverManifest } from "../registry/deployment-lookup.ts";
import { formerServiceNames } from "./rollback-warnings.ts";

export type RollbackPick = {
  readonly target: RatedRelease;
  /** The reason for the choice, in one sentence. */
  readonly why: string;
  /** The releases between the current one and the target, newest first. */
  readonly skipped: readonly RatedRelease[];
};

const COMMIT = /^[0-9a-f]{7,}$/i;
const ALTERNATIVES_MAX = 3;

/**
 * Chooses the rollback target. `requested` is the release or deployment that the operator named, if any. Throws if there is no
 * target, or if the target's deployment no longer serves it.
 */
export function chooseRollbackTarget(
  tables: Tables,
  history: ServiceReleases,
  requested: string | undefined,
): RollbackPick {
  const { current, isRolledBack } = history;
  if (requested === undefined) {
    rejectFirstRenamedRelease(tables, history);
    // Two operators may request the same rollback, so a repeated rollback does not go further back.
    if (!isRolledBack) return lastHealthyRelease(history, current);
    const why = `The service was already rolled back to ${current.info.name}. To choose another release, use --to.`;
    return { target: current, why, skipped: [] };
  }
  const target = findRelease(tables, history, requested);
  requireRegistered(history, target);
  const { name, health, healthReason } = target.info;
  const why = `Release ${name} was requested. Its health is "${health}": ${healthReason}.`;
  return { target, why, skipped: between(history, target, current) };
}

/** The releases from before a rename belong to the former name. */
function rejectFirstRenamedRelease(tables: Tables, { service, releases }: ServiceReleases): void {
  const manifest = releases.length === 1 ? tables.service(service)?.manifest : undefined;
  const former =
    manifest && formerServiceNames(manifest).findLast((name) => tables.service(name) !== undefined);
  if (former === undefined) return;
  const hint = `Service ${service} was renamed from ${former}. Run: holdfast services rollback ${former} --reason TEXT`;
  throw new HoldfastError("no-earlier-deployment", { service }, { hint });
}

/**
 * Returns the last healthy release before `broken`. If there is none, or its deployment is gone, falls back to a more recent
 * unproven release. It never falls back to a release older than the last healthy one. The operator must request such a
 * release explicitly.
 */
export function lastHealthyRelease(history: ServiceReleases, broken: RatedRelease): RollbackPick {
  const { service, releases, current } = history;
  const earlier = releases.filter(({ stored }) => stored.number < broken.stored.number).toReversed();
  if (earlier.length === 0) throw new HoldfastError("no-earlier-deployment", { service });
  const choice = (target: RatedRelease, why: string): RollbackPick => {
    requireRegistered(history, target);
    return { target, why, skipped: between(history, target, current) };
  };
  // The service may already have been rolled back to the current release, by a rollback that the history does not record.
  if (earlier[0]?.mayBeRolledBack === true) throw priorRollbackError(history, earlier[0], broken);
  const healthy = earlier.find(({ info }) => info.health === "healthy");
  const unproven = earlier.find(
    ({ stored, info, mayBeRolledBack }) =>
      stored.number > (healthy?.stored.number ?? 0) &&
      info.health === "unproven" &&
      info.status === "standby" &&
      !mayBeRolledBack,
  );
  if (healthy !== undefined && (healthy.info.status === "standby" || unproven === undefined))
    return choice(
      healthy,
      `Release ${healthy.info.name} is the last healthy release: ${healthy.info.healthReason}.`,
    );
  if (unproven !== undefined) {
    const instead =
      healthy === undefined
        ? "No earlier release is known to be healthy"
        : `The last healthy release, ${healthy.info.name}, is no longer served`;
    return choice(
      unproven,
      `${instead}. Release ${unproven.info.name} is the latest that is not known to be broken.`,
    );
  }
  const reasons = earlier.slice(0, ALTERNATIVES_MAX).map(({ info }) => {
    const gone = info.status === "standby" ? "" : ` and ${info.status}`;
    return `${info.name} is ${info.health}${gone} (${info.healthReason})`;
  });
  throw new HoldfastError("no-healthy-release", { service, reason: reasons.join("; ") });
}

function priorRollbackError(
  { service }: ServiceReleases,
  left: RatedRelease,
  current: RatedRelease,
): HoldfastError {
  const reason = `it may have been rolled back from ${left.info.name} before release history was recorded`;
  const hint =
    `Nothing was changed. To finish that rollback, add --to ${current.reference}. ` +
    `To choose another release, see holdfast services releases ${service}.`;
  return new HoldfastError("no-healthy-release", { service, reason }, { hint });
}

function between(
  { releases }: ServiceReleases,
  from: RatedRelease,
  to: RatedRelease,
): readonly RatedRelease[] {
  return releases
    .filter(({ stored: { number } }) => number > from.stored.number && number < to.stored.number)
    .toReversed();
}

/**
 * Finds a release by ID, name, Git commit or deployment. A commit matches even if either side is abbreviated. If several
 * releases have the same name, prefers the newest one on standby.
 */
export function findRelease(tables: Tables, history: ServiceReleases, requested: string): RatedRelease {
  const { service, releases } = history;
  if (requested.startsWith("dp_")) {
    const row = requireDeployment(tables, requested);
    if (!Object.hasOwn(row.revisions, service))
      throw invalidRequest(`${row.id} does not serve "${service}"`, { field: "to" });
    return releases.findLast(({ stored }) => stored.deployment === row.id) ?? olderThanHistory(row);
  }
  const namesOf = ({ stored, info }: RatedRelease): string[] => [
    info.id,
    info.name,
    stored.reported ?? info.name,
  ];
  const exact = releases.filter((release) => namesOf(release).includes(requested));
  const found =
    exact.length > 0
      ? exact
      : releases.filter((release) => namesOf(release).some((name) => isSameCommit(name, requested)));
  const isAmbiguous = exact.length === 0 && new Set(found.map(({ info }) => info.name)).size > 1;
  const release = found.findLast(({ info }) => info.status === "standby") ?? found.at(-1);
  if (release === undefined || isAmbiguous)
    throw new HoldfastError("release-not-found", { service, release: requested.slice(0, 100) });
  // After a rollback, prefer the current release if it matches. Otherwise a reused name such as "latest" could select the
  // broken release, and repeating the command could select a different release.
  return history.isRolledBack && found.includes(history.current) ? history.current : release;
}

function isSameCommit(a: string, b: string): boolean {
  const length = Math.min(a.length, b.length);
  return (
    COMMIT.test(a) && COMMIT.test(b) && a.slice(0, length).toLowerCase() === b.slice(0, length).toLowerCase()
  );
}

/**
 * Builds a placeholder release for a deployment that is still registered, but whose release has been dropped from the
 * bounded history.
 */
function olderThanHistory({ id, url, createdAt }: Readonly<DeploymentRow>): RatedRelease {
  const info: ReleaseInfo = {
    id,
    name: id,
    deployment: id,
    ...(!url.startsWith(IN_PROCESS_SCHEME) && { url }),
    registeredAt: toIso(createdAt),
    status: "standby",
    health: "unproven",
    healthReason: "it predates the release history",
    calls: { succeeded: 0, failed: 0, stalled: 0 },
  };
  const stored: StoredRelease = {
    number: 0,
    deployment: id,
    registeredAt: createdAt,
    reconstructed: true,
    handlers: [],
  };
  return { stored, info, handlers: [], reference: id, mayBeRolledBack: false };
}

function requireRegistered(history: ServiceReleases, target: RatedRelease): void {
  const { status, deployment, url } = target.info;
  if (status === "removed") throw notServed(history, target, `its deployment ${deployment} was removed`);
  if (url === undefined) {
    const reason = "it ran in the engine's own process. Start that process with the earlier code";
    throw invalidRequest(`Cannot roll back to ${target.info.name}: ${reason}`, { field: "to" });
  }
  if (status === "overwritten") throw notServed(history, target, `different code was registered at ${url}`);
}

/** Runs discovery on the target's address. Throws if the address does not respond, or if it now serves different code. */
export async function verifyReleaseServed(
  engine: EngineAccess,
  history: ServiceReleases,
  target: RatedRelease,
): Promise<EndpointManifest> {
  const row = requireDeployment(engine.tables, target.info.deployment);
  const manifest = await rediscoverManifest(engine, row).catch((error: unknown) => {
    if (!(error instanceof HoldfastError) || error.code !== "deployment-unreachable") throw error;
    const hint =
      `Nothing was changed. Start release ${target.info.name} again. If its address has changed, run: holdfast deployments move ${row.id} URL. ` +
      `To stop further failures in the meantime, run: holdfast services pause ${history.service} --reason TEXT.${alternatives(history, target)}`;
    throw new HoldfastError(error.code, error.details, { hint });
  });
  if (isReportedReleaseDifferent(target.stored, row.manifest, manifest.release))
    throw notServed(history, target, `${row.url} now reports release ${manifest.release}`);
  if (!hasSameServices(row.manifest, manifest))
    throw notServed(history, target, `the handlers at ${row.url} have changed since it was registered`);
  return manifest;
}

function notServed(history: ServiceReleases, target: RatedRelease, reason: string): HoldfastError {
  const details = { service: history.service, release: target.info.name, reason };
  const hint =
    "Nothing was changed. Start that code at an unused address, register it, and move the stuck invocations to it." +
    alternatives(history, target);
  return new HoldfastError("release-not-served", details, { hint });
}

function alternatives({ releases }: ServiceReleases, target: RatedRelease): string {
  const others = releases
    .filter((release) => release !== target && release.info.status === "standby")
    .filter(({ info }) => info.url !== undefined && (info.health === "healthy" || info.health === "unproven"))
    .slice(-ALTERNATIVES_MAX)
    .toReversed()
    .map(({ reference, info }) => `--to ${reference} (${info.health})`);
  return others.length === 0 ? "" : ` Or choose another registered release: ${others.join(", ")}.`;
}
