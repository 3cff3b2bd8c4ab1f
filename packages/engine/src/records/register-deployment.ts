/** Registers deployments, which are immutable versions of code. */
import { hasRenamedSubscriber, type EndpointManifest, type ServiceManifest } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { RegisterDeploymentRecord } from "../log-record.ts";
import { IN_PROCESS_SCHEME, type DeploymentRow } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { toStoredManifest, findDeploymentByUrl, nextRevisions } from "../rules/deployments/deployments.ts";
import { recordReleases, stripCtxSinceNames } from "../rules/deployments/releases.ts";
import { recordRenames, stopsAfter } from "../rules/deployments/routing-facts.ts";
import { findInvalidFailureHandler } from "../rules/lifecycle/failure-handlers.ts";
import type { Tables } from "../tables/tables.ts";

export function applyRegisterDeployment(
  context: ApplyContext,
  record: RegisterDeploymentRecord,
): ApplyOutcome {
  const { tables } = context;
  const known = findDeploymentByUrl(tables, record.url);
  const manifest = toStoredManifest(record.manifest);
  if (known !== undefined && !isRollback(tables, known, record) && !endsStops(tables, known, record)) {
    const isSame = isSameRegistration(known, record, manifest);
    // Ignore differences that come from restarting the same services on a newer runtime or SDK, which can describe the same
    // schemas in more detail.
    const comparable = (each: EndpointManifest): object =>
      tables.hasBehavior("registrationIgnoresCapabilities")
        ? withoutCapabilities(tables, each)
        : withoutSdk(each);
    if (
      isSame ||
      (tables.hasBehavior("registrationIgnoresSdk") &&
        isSameRegistration(known, record, manifest, comparable))
    ) {
      if (!isSame && !record.dryRun) {
        tables.deployments.delete(known.id);
        tables.deployments.insert(known.id, { ...known, manifest });
        tables.refreshServices();
      }
      if (!record.dryRun) recordRegistration(context, record, known);
      return { ok: true, detail: { id: known.id, existed: true, unchanged: true } };
    }
  }
  if (known !== undefined && !record.force) {
    return rejectRecord(
      "deployment-changed",
      `${record.url} is registered as ${known.id} and its services or headers have changed`,
    );
  }
  const only = record.release?.services;
  const taken = manifest.services.filter(({ name }) => only?.includes(name) ?? true);
  // A rollback must remain possible. A failure handler that it lacks is reported when it starts.
  const invalid =
    record.release?.intent === undefined
      ? findInvalidFailureHandler(tables, manifest.services, known?.id)
      : undefined;
  if (invalid !== undefined) return rejectRecord("failure-handler-invalid", invalid);
  const breaks = findBreakingChanges(tables, record);
  if (breaks.length > 0 && !record.breaking) return rejectRecord("breaking-change", breaks.join("; "));
  const id = known?.id ?? record.id;
  const detail = { id, existed: known !== undefined, notes: breaks };
  if (record.dryRun) return { ok: true, detail };
  const row: DeploymentRow = {
    id,
    url: record.url,
    manifest,
    createdAt: known?.createdAt ?? context.at,
    metadata: record.metadata,
    headers: record.headers,
    revisions: {
      ...(only === undefined ? {} : known?.revisions),
      ...nextRevisions(tables, { ...manifest, services: taken }),
    },
    // Overrides of the previous manifest do not apply to the new one.
    overrides: {},
    live: known?.live ?? 0,
  };
  storeDeployment(tables, row, record);
  recordRegistration(context, record, known);
  context.effects.push({ kind: "deployments-changed" });
  return { ok: true, detail };
}

/** An activation starts the stopped triggers of a deployment, even if it already receives all calls. */
function endsStops(
  tables: Tables,
  { manifest }: Readonly<DeploymentRow>,
  { release }: RegisterDeploymentRecord,
): boolean {
  return (
    release?.intent !== undefined &&
    manifest.services.some(({ name }) => (tables.service(name)?.stopped.length ?? 0) > 0)
  );
}

function storeDeployment(tables: Tables, row: DeploymentRow, { release }: RegisterDeploymentRecord): void {
  if (tables.deployments.peek(row.id) !== undefined) tables.deployments.delete(row.id);
  tables.deployments.insert(row.id, row);
  const services = release?.services ?? row.manifest.services.map(({ name }) => name);
  tables.setRoutingFacts({ stopped: stopsAfter(tables, release?.stops, { deployment: row.id, services }) });
  recordRenames(tables, row.manifest.services);
  tables.refreshServices();
}

function recordRegistration(
  context: ApplyContext,
  { url, force, release: { label, intent, checksCalls } = {} }: RegisterDeploymentRecord,
  before: Readonly<DeploymentRow> | undefined,
): void {
  recordReleases(context, {
    before,
    after: findDeploymentByUrl(context.tables, url),
    cause: intent ?? "registration",
    label,
    checksCalls,
    // An embedded engine forces a registration at every start, whether or not its code has changed.
    isReplaced: force && intent === undefined && !url.startsWith(IN_PROCESS_SCHEME),
  });
}

/** True if manifest, headers and metadata are unchanged. */
function isSameRegistration(
  known: Readonly<DeploymentRow>,
  record: RegisterDeploymentRecord,
  manifest: EndpointManifest,
  comparable: (manifest: EndpointManifest) => object = (each) => each,
): boolean {
  const before = [comparable(known.manifest), known.headers, known.metadata];
  return JSON.stringify(before) === JSON.stringify([comparable(manifest), record.headers, record.metadata]);
}

/**
 * Returns the manifest without its `sdk`, `runtime` and `certain` fields. Compare the result as JSON, which omits undefined
 * values.
 */
function withoutSdk(manifest: EndpointManifest): object {
  const services = manifest.services.map((service) => ({
    ...service,
    handlers: service.handlers.map((handler) => ({ ...handler, certain: undefined })),
  }));
  return { ...manifest, sdk: undefined, runtime: undefined, services };
}

/**
 * Like `withoutSdk`, but also omits the SDK's capability flags and the release name, which only the release history
 * compares.
 */
function withoutCapabilities(tables: Tables, manifest: EndpointManifest): object {
  return {
    ...withoutSdk(
      tables.hasBehavior("registrationIgnoresSinceNames") ? stripCtxSinceNames(manifest) : manifest,
    ),
    release: undefined,
    signalsToNewest: undefined,
    tellsAwaited: undefined,
    keepsKeys: undefined,
    takesPassed: undefined,
    // An older server stored and compared the flags that it did not know.
    ...(tables.hasBehavior("registrationIgnoresNewerFlags") && {
      needsTrace: undefined,
      takesFailures: undefined,
      takesKeptCommands: undefined,
      readsTestTime: undefined,
    }),
    ...(tables.hasBehavior("registrationIgnoresState") && { state: undefined, schemaHashes: undefined }),
    ...(tables.hasBehavior("newSeeds") && { takesNewSeeds: undefined }),
  };
}

/**
 * Returns true for a forced registration of a superseded deployment, which makes that deployment the newest again. Always
 * false for embedded servers, because they force a registration at every start.
 */
function isRollback(
  tables: Tables,
  { id, manifest }: Readonly<DeploymentRow>,
  { force, url }: RegisterDeploymentRecord,
): boolean {
  if (!force || url.startsWith(IN_PROCESS_SCHEME) || !tables.hasBehavior("forcedRegistrationReactivates"))
    return false;
  return manifest.services.some(
    ({ name }) => tables.service(name)?.deployment !== id && tables.retirement(name) === undefined,
  );
}

/** Describes the changes of a registration that require `breaking`. */
export function findBreakingChanges(
  tables: Tables,
  { url, manifest, release }: RegisterDeploymentRecord,
): string[] {
  const known = findDeploymentByUrl(tables, url);
  const taken = manifest.services.filter(({ name }) => release?.services?.includes(name) ?? true);
  return [
    ...taken.flatMap((service) => breakingChanges(tables, service, manifest)),
    ...(known === undefined ? [] : lostServices(tables, known.id, manifest)),
  ];
}

function breakingChanges(tables: Tables, service: ServiceManifest, { services }: EndpointManifest): string[] {
  const known = tables.service(service.name);
  if (known === undefined || known.retiredAt !== undefined) return [];
  if (known.manifest.kind !== service.kind) {
    return [`"${service.name}" would change from ${known.manifest.kind} to ${service.kind}`];
  }
  const changes: string[] = [];
  for (const handler of known.manifest.handlers) {
    const now = service.handlers.find((candidate) => candidate.name === handler.name);
    if (now === undefined) changes.push(`handler ${service.name}/${handler.name} would be removed`);
    else if (now.kind !== handler.kind) {
      changes.push(
        `handler ${service.name}/${handler.name} would change from ${handler.kind} to ${now.kind}`,
      );
    } else {
      const subject = `handler ${service.name}/${handler.name} would no longer`;
      const former = { service: service.name, handler: handler.name };
      for (const event of handler.on ?? [])
        if (now.on?.includes(event) !== true && !hasRenamedSubscriber(services, former, event))
          changes.push(`${subject} subscribe to the event "${event}"`);
      // Open batches and queued invocations already have an array as their input.
      if (handler.batch !== undefined && now.batch === undefined) changes.push(`${subject} accept batches`);
    }
  }
  return changes;
}

/**
 * Lists the services that would disappear because their newest revision is on this deployment and the new manifest omits
 * them.
 */
function lostServices(tables: Tables, deployment: string, manifest: EndpointManifest): string[] {
  const lost: string[] = [];
  for (const [name, service] of tables.services) {
    if (service.deployment !== deployment) continue;
    if (manifest.services.some((candidate) => candidate.name === name)) continue;
    lost.push(`service "${name}" would be removed from ${deployment}`);
  }
  return lost;
}
