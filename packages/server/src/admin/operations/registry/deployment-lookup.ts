/** Finds deployments by id or prefix, and queries them for their current manifests. */

import {
  type DeploymentRow,
  IN_PROCESS_SCHEME,
  type Invocation,
  type Tables,
  type ApplyOutcome,
} from "@holdfast/engine";
import { type EndpointManifest, HoldfastError, type ServiceManifest } from "@holdfast/protocol";

import { requireService, rejectionToError } from "../../../ingress/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { serviceReleases, type ReleaseDataSource, type ServiceReleases } from "../history/release-health.ts";

const ID_PREFIX = /^dp_1[0-9A-Za-z]{0,22}$/;

export function allDeployments(tables: Tables): ReadonlyArray<Readonly<DeploymentRow>> {
  return tables.deploymentRows().toSorted((a, b) => b.createdAt - a.createdAt || (a.id < b.id ? -1 : 1));
}

/** Returns the deployments that serve the service, newest first. */
export function deploymentsFor(tables: Tables, service: string): ReadonlyArray<Readonly<DeploymentRow>> {
  return allDeployments(tables).filter(({ revisions }) => Object.hasOwn(revisions, service));
}

/** Finds a deployment by id or by a prefix of it. */
export function requireDeployment(tables: Tables, id: string): Readonly<DeploymentRow> {
  const row = tables.deployments.get(expandDeploymentId(tables, id));
  if (row !== undefined) return row;
  const code = ID_PREFIX.test(id) ? "deployment-not-found" : "deployment-id-invalid";
  throw new HoldfastError(code, { deploymentId: id.slice(0, 100) });
}

/**
 * Expands an id prefix to the full id, or returns `input` if nothing matches. `removed` lists the ids of removed deployments
 * that invocations still refer to.
 */
export function expandDeploymentId(tables: Tables, input: string, removed: readonly string[] = []): string {
  if (!ID_PREFIX.test(input)) return input;
  const known = new Set([...allDeployments(tables).map(({ id }) => id), ...removed]);
  if (known.has(input)) return input;
  const candidates = [...known].filter((id) => id.startsWith(input));
  if (candidates.length > 1)
    throw new HoldfastError("deployment-id-ambiguous", { prefix: input, candidates });
  return candidates[0] ?? input;
}

/** `requested` is "keep", "latest" or an id. Returns undefined for "keep" if the invocation has no deployment yet. */
export function resolveDeployment(
  tables: Tables,
  row: Readonly<Invocation>,
  requested: string,
): string | undefined {
  if (requested === "keep") return row.deployment;
  if (requested !== "latest") return expandDeploymentId(tables, requested);
  const { service } = row.target;
  const latest = tables.service(service)?.deployment;
  if (latest === undefined) throw new HoldfastError("service-not-found", { service });
  return latest;
}

/** Returns the names of the handlers with `versioning: "newest"`. */
export function autoUpgradeHandlers({ handlers, versioning: ofService }: ServiceManifest): readonly string[] {
  return handlers.filter(({ versioning = ofService }) => versioning === "newest").map(({ name }) => name);
}

export function requireServiceReleases(engine: ReleaseDataSource, name: string): ServiceReleases {
  const service = requireService(engine.tables, name).manifest.name;
  const history = serviceReleases(engine, service);
  if (history === undefined) throw new HoldfastError("service-not-found", { service });
  return history;
}

/**
 * Returns the error for a rejected rollback or activation. It replaces the usual hint, which suggests a forced registration,
 * because that would mark the release as overwritten.
 */
export function releaseActivationError(
  outcome: ApplyOutcome & { readonly ok: false },
  details: Readonly<Record<string, unknown>>,
): HoldfastError {
  if (outcome.code !== "breaking-change") return rejectionToError(outcome, details);
  const hint = "Nothing was changed. To accept these changes, repeat the command with --breaking.";
  return new HoldfastError(outcome.code, details, { message: outcome.message, hint });
}

export function servesHandler(
  tables: Tables,
  deployment: string | undefined,
  { service, handler }: { readonly service: string; readonly handler: string },
): boolean {
  const served = tables.deployments
    .get(deployment ?? "")
    ?.manifest.services.find(({ name }) => name === service);
  return served?.handlers.some(({ name }) => name === handler) === true;
}

export function rediscoverManifest(
  engine: EngineAccess,
  { url, headers, manifest }: Readonly<DeploymentRow>,
): Promise<EndpointManifest> {
  return engine.discover(url, headers, { isLambda: manifest.restate?.lambda !== undefined });
}

/** Returns true if the deployment does not respond. */
export async function isEndpointDown(engine: EngineAccess, row: Readonly<DeploymentRow>): Promise<boolean> {
  if (row.url.startsWith(IN_PROCESS_SCHEME)) return engine.hasOwnCode !== true;
  return await rediscoverManifest(engine, row).then(
    () => false,
    () => true,
  );
}
