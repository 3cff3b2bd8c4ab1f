/** Registers deployments, and describes a deployment and the changes that its registration makes. */

import { validateHeaderName, validateHeaderValue } from "node:http";

import {
  findDeploymentByUrl,
  hasSameServices,
  IN_PROCESS_SCHEME,
  releaseHistory,
  deployedRelease,
  type DeploymentRow,
  type RegistrationReleaseOptions,
  type StoredRelease,
  type Tables,
} from "@holdfast/engine";
import {
  HoldfastError,
  type DeclarationChange,
  type DeploymentInfo,
  type EndpointManifest,
  type RegisterDeploymentResponse,
  type ServiceChange,
  type ServiceManifest,
  type TriggerChange,
  redactUrl,
} from "@holdfast/protocol";

import { invalidRequest, isConnectionHeader, toIso } from "../../../base/index.ts";
import { rejectionToError } from "../../../ingress/index.ts";
import { lintDeclaredSchedules, type EngineAccess } from "../../../runtime/index.ts";
import { compareDeclarations } from "../declarations/compare-declarations.ts";
import { serviceReleases, type ReleaseDataSource } from "../history/release-health.ts";
import { autoUpgradeHandlers, releaseActivationError } from "../registry/deployment-lookup.ts";
import { describeRoutingPlan } from "../triggers/compare.ts";
import { planRouting, withStops } from "../triggers/plan-routing.ts";
import { handlerRenames, limitRuleRenameWarnings } from "../triggers/rename-warnings.ts";
import { addedFieldWarnings } from "./added-field-warnings.ts";
import { DeploymentPatcher } from "./deployment-updater.ts";
import { loadDeploymentUsage, type DeploymentUsage } from "./deployment-usage.ts";
import { removedHandlerWarnings } from "./removed-handler-warnings.ts";
import { retirementWarnings, visibilityWarnings } from "./service-warnings.ts";
import { unprotectedSdkWarnings } from "./unprotected-sdk.ts";

export type RegisterInput = {
  readonly additionalHeaders?: ReadonlyMap<string, string> | undefined;
  readonly metadata?: ReadonlyMap<string, string> | undefined;
  readonly force?: boolean | undefined;
  readonly breaking?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  readonly release?: RegistrationReleaseOptions;
};

export async function registerEndpoint(
  engine: EngineAccess,
  deployments: DeploymentPatcher,
  url: string,
  input: RegisterInput,
  onCodeReplaced: (deployment: string) => void,
): Promise<RegisterDeploymentResponse> {
  requireValidHeaders(input.additionalHeaders ?? new Map<string, string>(), "additionalHeaders");
  const { force = false, dryRun = false, release } = input;
  const usage = await loadDeploymentUsage(engine, { withReleases: true, withWaiting: true });
  // A real registration proceeds without a partition, and its response then reports that partition.
  if (dryRun) usage.requireComplete();
  const { outcome, changes, triggers, declarations, addedFields, before } = await deployments.change(
    () => findDeploymentByUrl(engine.tables, url),
    (known) => prepareRegistration(engine, usage, url, input, known),
  );
  if (!outcome.ok) {
    const details =
      outcome.code === "breaking-change" ? { url, changes, ...(triggers && { triggers }) } : { url };
    throw release?.intent === undefined
      ? rejectionToError(outcome, details)
      : releaseActivationError(outcome, details);
  }
  const row = engine.tables.deployments.get(outcome.detail?.id ?? "");
  const replaced =
    row !== undefined && before !== undefined && releaseOf(engine.tables, row)?.number !== before.number;
  if (row !== undefined && !dryRun && (replaced || (force && outcome.detail?.existed === true)))
    onCodeReplaced(row.id);
  const standby =
    row !== undefined && outcome.detail?.unchanged === true ? standbyServices(engine.tables, row) : [];
  const compared =
    row !== undefined && outcome.detail?.unchanged === true
      ? repeatedRegistration(usage, row, declarations)
      : { ...withDeclarations(changes, declarations), ...(triggers && { triggers }) };
  return {
    ...(row === undefined ? {} : { deployment: deploymentInfo(usage, row) }),
    created: outcome.detail?.existed !== true && !dryRun,
    ...(replaced && { replaced }),
    ...(standby.length > 0 && { standby }),
    dryRun,
    ...compared,
    changes: compared.changes.map((change) => ({
      ...change,
      warnings: [...change.warnings, ...(addedFields.get(change.service) ?? [])],
    })),
  };
}

/** Discovers the code at the address, and returns a function that compares and registers it. */
async function prepareRegistration(
  engine: EngineAccess,
  usage: DeploymentUsage,
  url: string,
  input: RegisterInput,
  known: Readonly<DeploymentRow> | undefined,
) {
  const { additionalHeaders, force = false, breaking = false, dryRun = false, release } = input;
  // An activation must not register a deployment again that was removed concurrently.
  if (known === undefined && release?.intent !== undefined)
    throw new HoldfastError("deployment-not-found", { deploymentId: url });
  // Omitted options keep their values, so registering the same address again changes nothing.
  const headers =
    additionalHeaders === undefined ? (known?.headers ?? {}) : Object.fromEntries(additionalHeaders);
  const metadata =
    input.metadata === undefined ? (known?.metadata ?? {}) : Object.fromEntries(input.metadata);
  const manifest = await engine.discover(url, headers, {
    isLambda: known?.manifest.restate?.lambda !== undefined,
  });
  const isReturn = known !== undefined && hasSameServices(known.manifest, manifest);
  const fields = { url, manifest, metadata, headers, force, breaking, dryRun, ...(release && { release }) };
  return async () => {
    const routing = planRouting(engine.tables, {
      services: manifest.services,
      deployment: known?.id,
      isReturn,
    });
    return {
      ...changesOf(usage, manifest, known?.id, await describeRoutingPlan(engine, routing)),
      declarations: await compareDeclarations(engine, manifest, release?.services),
      addedFields: addedFieldsByService(engine.tables, manifest),
      before: known && releaseOf(engine.tables, known),
      outcome: await engine.propose(
        withStops({ kind: "register-deployment", id: engine.deploymentId(), ...fields }, routing),
      ),
    };
  };
}

function addedFieldsByService(
  tables: Tables,
  next: EndpointManifest,
): ReadonlyMap<string, readonly string[]> {
  return new Map(
    next.services.map(({ name }) => {
      const current = tables.deployments.get(tables.service(name)?.deployment ?? "");
      return [name, addedFieldWarnings(current?.manifest, next, name)];
    }),
  );
}

function standbyServices(tables: Tables, { id, manifest }: Readonly<DeploymentRow>): string[] {
  return manifest.services
    .map(({ name }) => name)
    .filter((name) => tables.retirement(name) === undefined && tables.service(name)?.deployment !== id);
}

/** Declared state can also change in a registration that is otherwise unchanged. */
function repeatedRegistration(
  engine: ReleaseDataSource,
  row: Readonly<DeploymentRow>,
  declarations: readonly DeclarationChange[],
): Pick<RegisterDeploymentResponse, "changes" | "declarations"> {
  const routed = declarations.filter(({ service }) => engine.tables.service(service)?.deployment === row.id);
  return withDeclarations(noChanges(engine, row), routed);
}

function withDeclarations(
  changes: readonly ServiceChange[],
  declarations: readonly DeclarationChange[],
): Pick<RegisterDeploymentResponse, "changes" | "declarations"> {
  if (declarations.length === 0) return { changes };
  const warningsOf = ({ service, warnings }: ServiceChange): string[] => [
    ...warnings,
    ...declarations.filter((each) => each.service === service).map(({ warning }) => warning),
  ];
  return { changes: changes.map((change) => ({ ...change, warnings: warningsOf(change) })), declarations };
}

/** Returns the deployment's release. All of its services share the release names, but a retired one may have no history. */
function releaseOf(tables: Tables, { id, manifest }: Readonly<DeploymentRow>): StoredRelease | undefined {
  const service = manifest.services.find(({ name }) => tables.service(name) !== undefined);
  return deployedRelease(releaseHistory(tables, service?.name ?? ""), id);
}

export function deploymentInfo(
  usage: DeploymentUsage,
  row: Readonly<DeploymentRow>,
  unreachable: ReadonlySet<string> = new Set(usage.health().deploymentsUnreachable),
): DeploymentInfo {
  const { manifest } = row;
  const isInProcess = row.url.startsWith(IN_PROCESS_SCHEME);
  const headers = Object.keys(row.headers);
  const { label, reported } = releaseOf(usage.tables, row) ?? {};
  const release = label ?? reported;
  return {
    id: row.id,
    ...(isInProcess ? {} : { url: row.url }),
    wire: isInProcess ? "in-process" : (manifest.wires[0] ?? "native"),
    ...(release !== undefined && { release }),
    sdk: manifest.sdk,
    runtime: manifest.runtime,
    createdAt: toIso(row.createdAt),
    status: usage.status(row),
    services: manifest.services.map(({ name, handlers }) => ({
      name,
      revision: row.revisions[name] ?? 0,
      handlers: handlers.map((handler) => handler.name).toSorted(),
    })),
    activeInvocations: usage.live(row),
    ...(usage.waiting(row) > 0 && { waitingCalls: usage.waiting(row) }),
    ...usage.failuresOf(row.id),
    reachability: {
      status: unreachable.has(row.id) || usage.isUnreachableElsewhere(row.id) ? "unreachable" : "reachable",
    },
    ...(headers.length === 0 ? {} : { additionalHeaders: headers }),
    ...(Object.keys(row.metadata).length === 0 ? {} : { metadata: row.metadata }),
  };
}

/**
 * Builds the response to a repeated registration. Such a registration does not route calls back to an older deployment,
 * because a replica of that version may register itself whenever it starts. The response includes a warning that explains
 * how to switch back.
 */
function noChanges(
  engine: ReleaseDataSource,
  { id, manifest, revisions }: Readonly<DeploymentRow>,
): ServiceChange[] {
  return manifest.services.map((service, index) => {
    const { name } = service;
    return {
      service: name,
      change: "unchanged",
      revision: revisions[name] ?? 0,
      handlersAdded: [],
      handlersRemoved: [],
      warnings: [
        ...retirementWarnings(engine.tables, service),
        ...standbyWarnings(engine, name, id),
        ...(index === 0 ? unprotectedSdkWarnings(engine.tables, manifest) : []),
      ],
      ...scheduleWarningsOf(service),
    };
  });
}

/** Warns if new calls go to another deployment. The warning does not suggest activating a release that is known to be broken. */
function standbyWarnings(engine: ReleaseDataSource, service: string, id: string): string[] {
  const current = engine.tables.service(service)?.deployment ?? id;
  if (current === id || engine.tables.retirement(service) !== undefined) return [];
  const info = serviceReleases(engine, service)?.releases.findLast(
    ({ stored }) => stored.deployment === id,
  )?.info;
  const advice =
    info?.health === "rolled-back" || info?.health === "failing"
      ? `Release ${info.name} at this address stays on standby: ${info.healthReason}`
      : `To route them to this address: holdfast deployments activate ${id}`;
  return [`new calls still go to deployment ${current}. ${advice}`];
}

/** Describes the changes. The first service also gets the warnings about the SDK, and about the triggers of services that the release lacks. */
function changesOf(
  engine: ReleaseDataSource,
  { services, sdk }: EndpointManifest,
  deployment: string | undefined,
  triggers: readonly TriggerChange[],
): Pick<RegisterDeploymentResponse, "changes" | "triggers"> {
  const names = new Set(services.map(({ name }) => name));
  const byService = Map.groupBy(triggers, ({ service }) =>
    names.has(service) ? service : services[0]?.name,
  );
  const changes = services.map((service, index) => {
    const change = changeOf(engine, service, deployment);
    const warnings = byService.get(service.name)?.flatMap(({ warning }) => warning ?? []) ?? [];
    return {
      ...change,
      warnings: [
        ...change.warnings,
        ...warnings,
        ...(index === 0 ? unprotectedSdkWarnings(engine.tables, { sdk }) : []),
      ],
    };
  });
  return { changes, ...(triggers.length > 0 && { triggers }) };
}

/**
 * Describes how the registration changes a service, compared with its newest revision. A different deployment counts as
 * different code, even if it has the same handlers. `deployment` is the deployment that is currently registered at the
 * address.
 */
function changeOf(
  engine: ReleaseDataSource,
  service: ServiceManifest,
  deployment: string | undefined,
): ServiceChange {
  const known = engine.tables.service(service.name);
  const { kind } = known?.manifest ?? service;
  const names = service.handlers.map(({ name }) => name);
  const knownNames = known === undefined ? [] : [...known.handlers.keys()];
  const handlersAdded = names.filter((name) => !knownNames.includes(name));
  const handlersRemoved = knownNames.filter((name) => !names.includes(name));
  const isSame =
    known !== undefined &&
    known.deployment === deployment &&
    JSON.stringify(known.manifest) === JSON.stringify(service);
  return {
    service: service.name,
    change: known === undefined ? "added" : isSame ? "unchanged" : "updated",
    revision: (known?.revision ?? 0) + 1,
    handlersAdded,
    handlersRemoved,
    ...(autoUpgradeHandlers(service).length === 0 ? {} : { takingOver: autoUpgradeHandlers(service) }),
    warnings: [
      ...handlersRemoved.map((name) => `calls to ${service.name}/${name} would fail`),
      ...(kind === service.kind
        ? []
        : [`the kind of "${service.name}" would change from ${kind} to ${service.kind}`]),
      ...(handlersRemoved.length === 0 ? [] : removedHandlerWarnings(engine, service)),
      ...retirementWarnings(engine.tables, service),
      ...visibilityWarnings(engine.tables, service),
      ...renameWarnings(engine, service, handlersAdded),
      ...limitRuleRenameWarnings(engine.tables, handlerRenames(service)),
    ],
    ...scheduleWarningsOf(service),
  };
}

/**
 * An invocation's ID and its partition are derived from the name that was called, so two names cannot share a key. A
 * verified delivery is looked up under each name, but only within one partition.
 */
function renameWarnings(
  { tables }: ReleaseDataSource,
  service: ServiceManifest,
  handlersAdded: readonly string[],
): string[] {
  const isServed = (name: string): boolean => {
    const [former = "", handler = ""] = name.split("/");
    return tables.service(former)?.handlers.has(handler) === true;
  };
  const renamed = service.handlers
    .filter(({ name, renamedFrom = [] }) => handlersAdded.includes(name) && renamedFrom.some(isServed))
    .filter(({ verifies }) => verifies !== true || tables.partitions.placement !== undefined)
    .map(({ name }) => `${service.name}/${name}`);
  if (renamed.length === 0) return [];
  return [
    `a rename does not transfer idempotency keys to ${renamed.join(", ")}, so a call or webhook delivery that a former name ` +
      "accepted runs again if it is retried under the new name. Switch a sender to the new name only when it has nothing to retry",
  ];
}

function scheduleWarningsOf(service: ServiceManifest): Pick<ServiceChange, "scheduleWarnings"> {
  const scheduleWarnings = lintDeclaredSchedules([service]);
  return scheduleWarnings.length === 0 ? {} : { scheduleWarnings };
}

/**
 * Validates a base URL. It must use http or https, and have no credentials or other parts that would be sent by accident.
 * Removes trailing slashes from the path.
 */
export function parseBaseUrl(input: string, field = "url", isQueryAllowed = false): string {
  const url = URL.parse(input);
  if (url === null) throw invalidUrl(field, input, "must be a URL, such as http://localhost:9080");
  if (url.protocol !== "http:" && url.protocol !== "https:")
    throw invalidUrl(field, input, "must start with http:// or https://");
  if (url.username !== "" || url.password !== "") {
    const reason =
      "must not contain a username or password; send credentials in an additional header instead";
    throw invalidUrl(field, url.origin, reason);
  }
  if (url.hash !== "" || (url.search !== "" && !isQueryAllowed))
    throw invalidUrl(field, input, `must not contain a ${isQueryAllowed ? "" : "query string or "}fragment`);
  let end = url.pathname.length;
  // A regular expression would take quadratic time for many slashes.
  while (url.pathname[end - 1] === "/") end -= 1;
  return url.origin + url.pathname.slice(0, end) + url.search;
}

function invalidUrl(field: string, url: string, reason: string): HoldfastError {
  return invalidRequest(`"${field}" ${reason}`, {
    field,
    url: redactUrl(url.slice(0, 2_000)).slice(0, 200),
  });
}

/** `field` is the name of the request field, for use in the error. */
export function requireValidHeaders(headers: ReadonlyMap<string, string>, field: string): void {
  for (const [name, value] of headers) {
    if (isConnectionHeader(name)) {
      throw invalidRequest(`"${field}.${name}" is a connection header, which only the server can set`);
    }
    try {
      validateHeaderName(name);
      validateHeaderValue(name, value);
    } catch {
      throw invalidRequest(`"${field}.${name}" is not a valid HTTP header`);
    }
  }
}
