/**
 * Models deployments and their services (docs/concepts/glossary.md, docs/errors.md). New invocations start on the newest revision of
 * a service. An invocation stays on the deployment of its first attempt. Handler options take precedence over service
 * options, which take precedence over the engine's settings. The corresponding engine test is
 * `records/register-deployment.test.ts`.
 */

import type { RecordBody } from "@holdfast/engine";
import type { HandlerManifest, HandlerOptions, RetryPolicy, ServiceManifest } from "@holdfast/protocol";

import { sameText } from "./formatting.ts";
import { Refused, type ModelDeployment, type ModelInvocation, type ModelState } from "./model-state.ts";

type Register = Extract<RecordBody, { readonly kind: "register-deployment" }>;
type Configure = Extract<RecordBody, { readonly kind: "configure-service" }>;
type Update = Extract<RecordBody, { readonly kind: "update-deployment" }>;
type Remove = Extract<RecordBody, { readonly kind: "remove-deployment" }>;
type Served = { readonly manifest: ServiceManifest; readonly deployment: string; readonly revision: number };

/** Returns the newest revision of each service among these deployments. */
function newest(deployments: Iterable<ModelDeployment>): Map<string, Served> {
  const services = new Map<string, Served>();
  for (const { id, manifest, revisions } of deployments) {
    for (const service of manifest.services) {
      const revision = revisions[service.name] ?? 0;
      const known = services.get(service.name);
      if (known === undefined || known.revision < revision)
        services.set(service.name, { manifest: service, deployment: id, revision });
    }
  }
  return services;
}

export function serviceOf(state: ModelState, name: string): Served | undefined {
  const retirement = state.retired.get(name);
  if (retirement === undefined) return newest(state.deployments.values()).get(name);
  return newest([...state.deployments.values()].filter(({ id }) => id === retirement.deployment)).get(name);
}

export function retire(state: ModelState, service: string, isRetired: boolean): { unchanged: true } | void {
  if (state.retired.has(service) === isRetired) return { unchanged: true };
  if (isRetired)
    state.retired.set(service, { at: state.now, deployment: serviceOf(state, service)?.deployment });
  else state.retired.delete(service);
}

export function handlerOf(service: ServiceManifest | undefined, name: string): HandlerManifest | undefined {
  return service?.handlers.find((handler) => handler.name === name);
}

/**
 * Returns the stamp that identifies the newest code and is stored with a new invocation's input. Returns "" if the handler
 * has no schemas.
 */
export function schemaStamp(state: ModelState, target: ModelInvocation["target"]): string {
  const served = serviceOf(state, target.service);
  const fingerprints = handlerOf(served?.manifest, target.handler)?.certain?.fingerprints;
  if (served === undefined || fingerprints === undefined) return "";
  const isInProcess = state.deployments.get(served.deployment)?.url.startsWith("in-process:") === true;
  return `${fingerprints.input} ${fingerprints.promises} ${served.revision}.${isInProcess ? state.epoch : 0}`;
}

/** Counts the in-flight invocations that are assigned to this deployment, whether or not they are pinned. */
export function countInFlight(state: ModelState, deployment: string): number {
  return [...state.invocations.values()].filter(
    (each) => each.deployment === deployment && each.status !== "completed",
  ).length;
}

/** Returns true if a Restate SDK ran the latest attempt, even if its deployment has since been removed. */
export function usesRestateSdk({ restateVersion }: ModelInvocation): boolean {
  return restateVersion !== 0;
}

/**
 * Returns true if an idempotency key is bound to one input. With Restate's SDKs, the key identifies the call regardless of
 * its input.
 */
export function isStrict(state: ModelState, { service }: { readonly service: string }): boolean {
  const deployment = serviceOf(state, service)?.deployment;
  return state.deployments.get(deployment ?? "")?.manifest.restate === undefined;
}

/**
 * Returns the Restate protocol version for the next attempt. The first attempt's version is kept, unless the deployment uses
 * another protocol.
 */
export function restateVersionFor(
  state: ModelState,
  { deployment, restateVersion, attempt, unreachedAttempts = 0 }: ModelInvocation,
): number {
  const known = state.deployments.get(deployment ?? "");
  if (known === undefined) return restateVersion;
  const endpoint = known.manifest.restate;
  if (endpoint === undefined) return 0;
  const { restateVersionMax: newest } = state.settings as Partial<typeof state.settings>;
  if (restateVersion !== 0 || newest === undefined) return restateVersion;
  // If earlier attempts recorded no version, they ran on a server that supported at most version 6.
  return Math.min(endpoint.maxProtocolVersion, newest, attempt > unreachedAttempts ? 6 : newest);
}

/** Rejects a deployment that does not support the Restate protocol version in which a journal was recorded. */
export function requireVersion(state: ModelState, deployment: string | undefined, version: number): void {
  const endpoint = state.deployments.get(deployment ?? "")?.manifest.restate;
  if (endpoint === undefined || version === 0) return;
  if (version < endpoint.minProtocolVersion || version > endpoint.maxProtocolVersion)
    throw new Refused("protocol-version-mismatch");
}

/** Assigns a call whose attempts never reached a handler to the current deployment, if that has the handler. */
export function followReplacement(state: ModelState, invocation: ModelInvocation): void {
  const { attempt, unreachedAttempts, hasRequestedDeployment, target } = invocation;
  if (attempt !== unreachedAttempts || hasRequestedDeployment === true) return;
  const current = serviceOf(state, target.service);
  if (current === undefined || current.deployment === invocation.deployment) return;
  if (handlerOf(current.manifest, target.handler) === undefined) return;
  invocation.deployment = current.deployment;
  invocation.restateVersion = 0;
}

export function deploymentServing(state: ModelState, id: string, target: ModelInvocation["target"]): string {
  const deployment = state.deployments.get(id);
  if (deployment === undefined) throw new Refused("deployment-not-found");
  const service = deployment.manifest.services.find(({ name }) => name === target.service);
  if (handlerOf(service, target.handler) === undefined) throw new Refused("handler-not-found");
  return id;
}

// -- options ---------------------------------------------------------------------------------------------------------

type Durations = "journalRetentionMs" | "idempotencyRetentionMs" | "workflowRetentionMs";

/**
 * Returns the options in order of precedence: operator overrides, handler, service. Callers treat a non-finite number as
 * unset.
 */
function optionsFor(state: ModelState, { deployment, target }: ModelInvocation): HandlerOptions[] {
  const own = state.deployments.get(deployment ?? "");
  const pinned = own?.manifest.services.find(({ name }) => name === target.service);
  const served = serviceOf(state, target.service);
  const service = pinned ?? served?.manifest;
  const source = pinned === undefined ? state.deployments.get(served?.deployment ?? "") : own;
  const set = source?.overrides.get(target.service) ?? {};
  return [set, handlerOf(service, target.handler) ?? {}, service ?? {}];
}

/** Returns the manifest of the code that runs the invocation, or that would run it. */
export function manifestOf(
  state: ModelState,
  { deployment, target }: ModelInvocation,
): HandlerManifest | undefined {
  const pinned = state.deployments
    .get(deployment ?? "")
    ?.manifest.services.find(({ name }) => name === target.service);
  return handlerOf(pinned ?? serviceOf(state, target.service)?.manifest, target.handler);
}

export function durationFor(state: ModelState, invocation: ModelInvocation, name: Durations): number {
  const said = optionsFor(state, invocation).map((options) => options[name]);
  return said.find((value) => Number.isFinite(value)) ?? state.settings[name];
}

/** Returns true if the period is set for the handler, its service or the server. */
export function isSet(state: ModelState, invocation: ModelInvocation, name: Durations): boolean {
  return (
    optionsFor(state, invocation).some((options) => Number.isFinite(options[name])) ||
    state.settings[name] !== 24 * 3_600_000 ||
    state.settings.explicitRetentions?.includes(name) === true
  );
}

/** Returns the retention of a workflow that has no run yet. */
export function workflowRetention(state: ModelState, name: string): number {
  const service = serviceOf(state, name);
  const run = service?.manifest.handlers.find(({ kind }) => kind === "run");
  const set = state.deployments.get(service?.deployment ?? "")?.overrides.get(name);
  const said = [set, run, service?.manifest].map((options) => options?.workflowRetentionMs);
  return said.find((value) => Number.isFinite(value)) ?? state.settings.workflowRetentionMs;
}

export function policyFor(state: ModelState, invocation: ModelInvocation): RetryPolicy {
  const policies = optionsFor(state, invocation).map((options) => options.retryPolicy ?? {});
  const choose = <Name extends keyof RetryPolicy>(name: Name): RetryPolicy[Name] => {
    const said = policies.map((policy) => policy[name]);
    const usable = said.find((value) => typeof value === "string" || Number.isFinite(value));
    return usable ?? state.settings.retryPolicy[name];
  };
  return {
    initialIntervalMs: choose("initialIntervalMs"),
    factor: choose("factor"),
    maxIntervalMs: choose("maxIntervalMs"),
    maxAttempts: choose("maxAttempts"),
    onMaxAttempts: choose("onMaxAttempts"),
  };
}

export function hasLazyState(state: ModelState, invocation: ModelInvocation): boolean {
  return optionsFor(state, invocation).find(({ lazyState }) => lazyState !== undefined)?.lazyState ?? false;
}

// -- registering -----------------------------------------------------------------------------------------------------

export function register(state: ModelState, record: Register) {
  const known = [...state.deployments.values()].find(({ url }) => url === record.url);
  const id = known?.id ?? record.id;
  const existed = known !== undefined;
  if (known !== undefined) {
    const isSame = sameText(servedBy(known), servedBy(record)) && sameText(known.headers, record.headers);
    const serving = newest(state.deployments.values());
    // A forced registration reclaims any of this deployment's services that another deployment is now serving.
    const isOvertaken = known.manifest.services.some(
      ({ name }) => serving.get(name)?.deployment !== known.id && !state.retired.has(name),
    );
    if (isSame && !(record.force && isOvertaken)) {
      if (!record.dryRun) state.deployments.set(id, { ...known, manifest: record.manifest });
      return { id, existed, unchanged: true };
    }
    if (!record.force) throw new Refused("deployment-changed");
  }
  const before = newest(state.deployments.values());
  const revisions = Object.fromEntries(
    record.manifest.services.map(({ name }) => [name, (before.get(name)?.revision ?? 0) + 1]),
  );
  const { url, manifest, headers, metadata } = record;
  const notes = [...before].flatMap(([name, served]) => {
    const now = manifest.services.find((service) => service.name === name);
    if (now !== undefined) return state.retired.has(name) ? [] : breaks(served.manifest, now);
    return serviceOf(state, name)?.deployment === id ? [`service ${name} would disappear`] : [];
  });
  if (notes.length > 0 && !record.breaking) throw new Refused("breaking-change");
  if (record.dryRun) return { id, existed, notes };
  // Delete first, so that the newest registration is last in the map even if the deployment already existed.
  state.deployments.delete(id);
  const overrides = new Map<string, HandlerOptions>();
  state.deployments.set(id, { id, url, manifest, headers, metadata, revisions, overrides });
  return { id, existed, notes };
}

/** Returns the parts of a manifest that describe what the deployment serves. The SDK and runtime are omitted. */
function servedBy({ manifest }: Pick<ModelDeployment, "manifest">): object {
  const services = manifest.services.map((service) => ({
    ...service,
    handlers: service.handlers.map((handler) => ({ ...handler, certain: undefined })),
  }));
  return { wires: manifest.wires, restate: manifest.restate, services };
}

/** Lists the breaking changes between two revisions of a service. */
function breaks(old: ServiceManifest, now: ServiceManifest): string[] {
  if (now.kind !== old.kind) return [`${old.name} would be a ${now.kind}`];
  return old.handlers.flatMap(({ name, kind, on = [], batch }) => {
    const next = handlerOf(now, name);
    if (next?.kind !== kind) return [`handler ${name} would disappear or change`];
    const lost = on.filter((event) => !(next.on ?? []).includes(event));
    if (batch !== undefined && next.batch === undefined) lost.push("batches");
    return lost.map((what) => `handler ${name} would no longer receive ${what}`);
  });
}

/** Updates a deployment in place. Existing services keep their revisions, and added services get a new one. */
export function update(state: ModelState, { id, url, headers, manifest }: Update) {
  const known = state.deployments.get(id);
  if (known === undefined) throw new Refused("deployment-not-found");
  if ([...state.deployments.values()].some((other) => other.url === url && other.id !== id))
    throw new Refused("deployment-changed");
  const before = newest(state.deployments.values());
  const revisions = Object.fromEntries(
    manifest.services.map(({ name }) => [
      name,
      known.revisions[name] ?? (before.get(name)?.revision ?? 0) + 1,
    ]),
  );
  const isSame = sameText(known.manifest.services, manifest.services);
  const overrides = isSame ? known.overrides : new Map<string, HandlerOptions>();
  state.deployments.set(id, { ...known, url, headers, manifest, revisions, overrides });
  return { id };
}

/** Overrides options of a service's newest revision. The overrides last until that deployment is replaced. */
export function configure(state: ModelState, { service, options }: Configure): void {
  const served = serviceOf(state, service);
  if (served === undefined) throw new Refused("service-not-found");
  if (options.workflowRetentionMs !== undefined && served.manifest.kind !== "workflow")
    throw new Refused("request-invalid");
  const deployment = state.deployments.get(served.deployment);
  if (deployment === undefined) return;
  const said = Object.entries(options).filter(([, value]) => value !== undefined);
  const set = { ...deployment.overrides.get(service), ...Object.fromEntries(said) };
  state.deployments.set(deployment.id, {
    ...deployment,
    overrides: new Map([...deployment.overrides, [service, set]]),
  });
}

export function remove(state: ModelState, { id, force }: Remove): void {
  if (!state.deployments.has(id)) throw new Refused("deployment-not-found");
  const isServing = [...newest(state.deployments.values()).values()].some(
    ({ deployment, manifest }) => deployment === id && !state.retired.has(manifest.name),
  );
  if (!force && (isServing || countInFlight(state, id) > 0)) throw new Refused("deployment-in-use");
  state.deployments.delete(id);
}
