/**
 * Keeps the release history of each service. An entry is written by the record that changes the deployments, so the history and the
 * routing of calls agree after any crash.
 */
import type { EndpointManifest, ReleaseSwitchCause } from "@holdfast/protocol";

import type { ReleaseHistoryRow, StoredRelease } from "../../release-rows.ts";
import type { DeploymentRow } from "../../rows.ts";
import { RELEASE_SWITCHES_MAX, RELEASES_PER_SERVICE_MAX } from "../../settings.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";

type Deployment = Readonly<DeploymentRow>;

export type ReleaseRoutingChange = {
  readonly before: Deployment | undefined;
  readonly after: Deployment | undefined;
  readonly cause: ReleaseSwitchCause;
  readonly label?: string | undefined;
  readonly checksCalls?: true | undefined;
  /** True if the request declares that the code was replaced, even if its manifest and name are unchanged. */
  readonly isReplaced?: boolean;
};

export function releaseHistory(tables: Tables, service: string): Readonly<ReleaseHistoryRow> | undefined {
  return tables.releases.get(tables.releasesKey(service));
}

/** The release that the deployment serves now, or served when it was removed. */
export function deployedRelease(
  history: Readonly<ReleaseHistoryRow> | undefined,
  deployment: string | undefined,
): StoredRelease | undefined {
  return history?.releases.findLast((release) => release.deployment === deployment);
}

/** Omits the `ctx.since` names that older SDKs found in the source text. */
export function stripCtxSinceNames(manifest: EndpointManifest): EndpointManifest {
  const services = manifest.services.map((service) => ({
    ...service,
    handlers: service.handlers.map(({ since: _since, ...handler }) => handler),
  }));
  return { ...manifest, services };
}

/**
 * Returns true if both manifests declare the same services and handlers. `certain` is ignored, because a newer runtime may
 * describe the same schema in more detail.
 */
export function hasSameServices(a: EndpointManifest, b: EndpointManifest, withSinceNames = false): boolean {
  const text = ({ services }: EndpointManifest): string =>
    JSON.stringify(
      services.map((service) => ({
        ...service,
        handlers: service.handlers.map((handler) => ({ ...handler, certain: undefined })),
      })),
    );
  return withSinceNames ? text(a) === text(b) : text(stripCtxSinceNames(a)) === text(stripCtxSinceNames(b));
}

/**
 * Returns true if the reported release name shows that the endpoint is serving a different release. Returns false if no name
 * was reported.
 */
export function isReportedReleaseDifferent(
  release: StoredRelease,
  registered: EndpointManifest,
  reported: string | undefined,
): boolean {
  if (reported === undefined) return false;
  // A reconstructed release was registered by a server that did not request release names. Compare with the name from a
  // later registration, if there is one.
  if (release.reconstructed === true) return reported !== (registered.release ?? reported);
  return reported !== release.reported && reported !== release.label;
}

/** Updates the release histories after a deployment change. Call this after `tables.refreshServices()`. */
export function recordReleases(context: ApplyContext, change: ReleaseRoutingChange): void {
  const { tables } = context;
  if (!tables.hasBehavior("releaseHistory")) return;
  const { before, after, label, checksCalls, isReplaced = false } = change;
  const withSinceNames = !tables.hasBehavior("registrationIgnoresSinceNames");
  const isOtherCode =
    isReplaced ||
    before === undefined ||
    (after !== undefined && !hasSameServices(before.manifest, after.manifest, withSinceNames));
  const served = new Set(after?.manifest.services.map(({ name }) => name));
  for (const service of new Set([...served, ...(before?.manifest.services.map(({ name }) => name) ?? [])])) {
    const current = tables.service(service)?.deployment;
    if (current === undefined) {
      if (releaseHistory(tables, service) !== undefined) tables.releases.delete(tables.releasesKey(service));
      continue;
    }
    const history = editHistory(tables, service);
    let cause = served.has(service) ? change.cause : "removal";
    if (after !== undefined && served.has(service)) {
      const known = deployedRelease(history, after.id);
      const reported = after.manifest.release;
      const isRenamed =
        known !== undefined &&
        (isReportedReleaseDifferent(known, (before ?? after).manifest, reported) ||
          (label !== undefined && label !== (known.label ?? known.reported)));
      if (isOtherCode || isRenamed) {
        const names = { ...(label !== undefined && { label }), ...(reported !== undefined && { reported }) };
        addRelease(history, {
          deployment: after.id,
          registeredAt: context.at,
          ...names,
          ...(checksCalls && { checksCalls }),
        });
        cause = before === undefined ? "registration" : "replacement";
      }
    }
    recordCurrentRelease(context, service, current, cause);
  }
}

/** Records that `deployment` receives the service's new calls, unless the history already says so. */
export function recordCurrentRelease(
  { tables, at }: ApplyContext,
  service: string,
  deployment: string,
  cause: ReleaseSwitchCause,
): void {
  const history = editHistory(tables, service);
  // The history is bounded, so the current deployment's release may have been dropped from it. If so, add it again.
  const { number } =
    deployedRelease(history, deployment) ??
    addRelease(history, { deployment, registeredAt: at, reconstructed: true });
  if (history.changes.at(-1)?.release !== number) history.changes.push({ at, release: number, cause });
  trim(history);
}

/**
 * Builds a history for each service that has none, with one release for each deployment that serves it. Revisions give the
 * order in which the deployments last became current. The only known time is each deployment's first registration.
 */
export function reconstructReleases({ tables }: ApplyContext): void {
  if (!tables.hasBehavior("releaseHistory")) return;
  const deployments = tables.deploymentRows();
  for (const service of tables.services.keys()) {
    if (releaseHistory(tables, service) !== undefined) continue;
    const history = editHistory(tables, service);
    const serving = deployments
      .filter(({ revisions }) => Object.hasOwn(revisions, service))
      .toSorted(
        (a, b) => (a.revisions[service] ?? 0) - (b.revisions[service] ?? 0) || (a.id < b.id ? -1 : 1),
      );
    for (const { id, createdAt } of serving.slice(-RELEASES_PER_SERVICE_MAX)) {
      const { number } = addRelease(history, {
        deployment: id,
        registeredAt: createdAt,
        reconstructed: true,
      });
      history.changes.push({ at: createdAt, release: number, cause: "reconstructed" });
    }
  }
}

function editHistory(tables: Tables, service: string): ReleaseHistoryRow {
  const { releases } = tables;
  const key = tables.releasesKey(service);
  if (releases.get(key) === undefined) releases.insert(key, { releases: [], changes: [] });
  return releases.edit(key);
}

function addRelease(
  { releases }: ReleaseHistoryRow,
  fields: Omit<StoredRelease, "number" | "handlers">,
): StoredRelease {
  const release = { number: (releases.at(-1)?.number ?? 0) + 1, ...fields, handlers: [] };
  releases.push(release);
  return release;
}

/**
 * Drops the oldest entries once the history exceeds its limits. The current release is never dropped. The newest release is
 * kept too, so a release number is never reused.
 */
function trim(history: ReleaseHistoryRow): void {
  const current = history.changes.at(-1)?.release;
  while (history.releases.length > RELEASES_PER_SERVICE_MAX) {
    const oldest = history.releases.findIndex(({ number }) => number !== current);
    const [dropped] = history.releases.splice(oldest, 1);
    history.changes = history.changes.filter(({ release }) => release !== dropped?.number);
  }
  if (history.changes.length > RELEASE_SWITCHES_MAX) history.changes.shift();
}
