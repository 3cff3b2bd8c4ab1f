/**
 * Submits a version's objects to the API server as a dry run, which stores nothing. The dry run requires only the permission
 * to create those objects.
 */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { errorSummary } from "../../model/error-messages.ts";
import type { PullSpecProvider } from "../../model/interfaces/images.ts";
import type { PreflightPrograms, PreflightResult } from "../../model/interfaces/region.ts";
import { omit } from "../../model/patch/kubernetes-patch.ts";
import { ANTI_AFFINITY_WARNING, hasVersionAntiAffinity } from "./anti-affinity.ts";
import { ApiError, isK8sApiError } from "./cluster-api.ts";
import {
  buildK8sManifests,
  toK8sWorkload,
  type K8sWorkload,
  type K8sRegionConfig,
  type DesiredK8sObject,
} from "./desired-objects.ts";
import { matchesSelector } from "./label-selector.ts";
import { missingFieldPaths } from "./manual-changes.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { checkPatchRefGrants } from "./object-access-grants.ts";
import { checkPatchOverriddenSettings } from "./overridden-settings.ts";
import { MANAGED_K8S_RESOURCES, K8S_LABELS, type K8sObject } from "./resource-kinds.ts";

const RETRY_MS = 2_000;
/** Matches a rejection by admission control. Other 403 responses concern Slipway's permissions or the namespace. */
const REJECTED = /denied the request|denied request|is forbidden(?!.*being terminated)/;
/**
 * Matches errors from a newly created namespace. The cluster sets up the default service account and the quota status
 * shortly after it creates the namespace.
 */
const NOT_SET_UP = /serviceaccount "default" not found|status unknown for quota/;
const QUOTA = /exceeded quota/;
const NO_DRY_RUN = /does not support dry run/;

export interface K8sDryRunOptions {
  readonly namespace: K8sNamespaceCache;
  readonly site: K8sRegionConfig;
  readonly images: PullSpecProvider;
  /** How long a quota may block the pods. */
  readonly rolloutMs: number;
  /** How long a deployment waits for this region if it can proceed without it. */
  readonly dispensableMs: number;
  /**
   * Returns whether another in-flight request for the same environment is using part of the quota. Waiting for that quota is
   * pointless, because the other request releases it only after this dry run has finished.
   */
  readonly hasRival: () => boolean;
  readonly signal: AbortSignal;
  readonly onWait: (note: string) => void;
  readonly onWarning: (message: string) => void;
}

/**
 * Maps each message to the objects that it applies to. Messages repeat because a version's programs share most of their
 * patch.
 */
type Messages = Map<string, string[]>;

interface Findings {
  readonly problems: Messages;
  readonly warnings: Messages;
  /** Rejections that may resolve without a change to the version. */
  readonly delays: Messages;
}

/** See `Region.check`. */
export async function k8sDryRun(
  request: PreflightPrograms,
  options: K8sDryRunOptions,
): Promise<PreflightResult> {
  const { site, images, signal, onWait } = options;
  const { web, workers, release, isDispensable } = request;
  const programs = [
    toK8sWorkload(site, web, "web"),
    ...workers.map((spec) => toK8sWorkload(site, spec, "worker")),
    ...(release === undefined ? [] : [toK8sWorkload(site, { ...web, start: release }, "release", release)]),
  ];
  const pull = await images.pullOf(web.image ?? "");
  const desired = new Map(programs.map((program) => [program, buildK8sManifests(site, program, pull)]));
  const started = Date.now();
  for (let delayedMs = 0; ; await sleep(RETRY_MS, undefined, { signal })) {
    const outcome = await attempt(desired, request, options).catch((error: unknown) => errorSummary(error));
    signal.throwIfAborted();
    if (typeof outcome === "string") {
      if (Date.now() - started > options.dispensableMs && isDispensable("unreachable"))
        return { problems: [], warnings: [`The dry run was skipped: ${outcome}`] };
      onWait(`waiting for the cluster: ${outcome}`);
      continue;
    }
    const [problems, warnings, delays] = [
      toLines(outcome.problems),
      toLines(outcome.warnings),
      toLines(outcome.delays),
    ];
    if (problems.length > 0) return { problems: [...problems, ...delays], warnings };
    if (delays.length === 0) return { problems, warnings };
    if (delayedMs >= options.dispensableMs && isDispensable("full"))
      return { problems, warnings: [...warnings, ...delays] };
    if (delayedMs >= options.rolloutMs) return { problems: delays, warnings };
    delayedMs += RETRY_MS;
    onWait(`waiting: ${delays.join("; ")}`);
  }
}

/** Runs the dry run once. Throws if the cluster neither accepts nor rejects the objects. */
async function attempt(
  desired: ReadonlyMap<K8sWorkload, readonly DesiredK8sObject[]>,
  { web, replacesLive }: PreflightPrograms,
  options: K8sDryRunOptions,
): Promise<Findings> {
  const findings: Findings = { problems: new Map(), warnings: new Map(), delays: new Map() };
  const { missing, absent } = await checkPatchRefGrants(options.namespace, web, options.signal);
  for (const { reason } of missing) findings.problems.set(reason, []);
  for (const { kind, name } of absent)
    findings.warnings.set(
      `The optional ${kind} ${name} does not exist, so the pods run without it. To use it, create it with a grant and redeploy`,
      [],
    );
  if (missing.length === 0) {
    const { problems, warnings } = await checkPatchOverriddenSettings(options.namespace, web, options.signal);
    for (const problem of problems) findings.problems.set(problem, []);
    for (const warning of warnings) findings.warnings.set(warning, []);
  }
  const lacksAccount = missing.some(({ kind }) => kind === "ServiceAccount");
  const mayGetCapacity = replacesLive || options.hasRival();
  const submitted = new Set<string>();
  for (const [{ role, spec }, objects] of desired) {
    const owner = role === "release" ? "the release command" : (spec.worker ?? "web");
    for (const warning of await budgetWarnings(options.namespace, objects))
      findings.warnings.set(warning, []);
    for (const object of objects) {
      const key = `${object.kind} ${object.metadata.name}`;
      if (submitted.has(key)) continue;
      submitted.add(key);
      const report = reporter(findings, object, owner, role === "web" && !mayGetCapacity);
      const verdict = await submit(object, options);
      report(object.kind, verdict);
      // Do not submit a sample pod if the object is invalid or already exists. The pod of an invalid object would repeat its
      // errors, and the pods of an existing object have already been admitted.
      if (object.spec?.["template"] === undefined || verdict.isSettled) continue;
      const sample = samplePod(object, lacksAccount);
      if (role === "web" && !replacesLive && hasVersionAntiAffinity(sample))
        findings.warnings.set(ANTI_AFFINITY_WARNING, ["pods of web"]);
      const pod = await submit(sample, options);
      // Pod Security reports the same violation as a warning for a template, and as an error for a pod.
      report("pods", { ...pod, warnings: verdict.warnings.length > 0 ? [] : pod.warnings });
    }
  }
  return findings;
}

/**
 * Warns about existing PodDisruptionBudgets that also select this version's pods. Kubernetes cannot evict a pod that two
 * budgets select, so its node cannot be drained.
 */
async function budgetWarnings(
  namespace: K8sNamespaceCache,
  objects: readonly DesiredK8sObject[],
): Promise<readonly string[]> {
  if (!objects.some(({ kind }) => kind === "PodDisruptionBudget")) return [];
  const template = objects.find(({ kind }) => kind === "Deployment")?.spec?.["template"] as K8sObject;
  const { items } = await namespace.api.list(namespace.pathOf("PodDisruptionBudget"), `!${K8S_LABELS.owner}`);
  return items
    .filter(({ spec }) => matchesSelector(spec?.["selector"], template.metadata.labels ?? {}))
    .map(
      ({ metadata: { name } }) =>
        `The existing PodDisruptionBudget ${name} also selects this version's pods. Kubernetes cannot evict a pod that has two budgets, ` +
        `so node drains will fail. Delete ${name}, or remove the PodDisruptionBudget from the patch`,
    );
}

/**
 * Returns a function that adds a dry-run result to `findings`. If `needsCapacity` is true, the pods must fit into the quota now.
 * If it is false, they can use the quota that is freed by the pods they replace.
 */
function reporter(findings: Findings, { metadata }: DesiredK8sObject, owner: string, needsCapacity: boolean) {
  return (kind: string, { errors, warnings }: Verdict): void => {
    const add = (messages: Messages, message: string): void => {
      const general = message
        .replace(/^\S+ "[^"]*" is (invalid|forbidden): /, "")
        .replaceAll(metadata.name, "…");
      messages.set(general, [...(messages.get(general) ?? []), `${kind} of ${owner}`]);
    };
    for (const warning of warnings) add(findings.warnings, warning);
    for (const error of errors) {
      if (NOT_SET_UP.test(error)) add(findings.delays, error);
      else if (QUOTA.test(error)) add(needsCapacity ? findings.delays : findings.warnings, error);
      else add(findings.problems, error);
    }
  };
}

function toLines(messages: Messages): readonly string[] {
  return [...messages].map(([message, objects]) =>
    objects.length === 0 ? message : `${objects.join(", ")}: ${message}`,
  );
}

/**
 * Builds a sample pod. If the service account does not exist, omits it from the pod. That problem has already been reported,
 * and it would stop the request before the later admission plugins run.
 */
function samplePod(
  { kind, metadata: { name }, spec }: DesiredK8sObject,
  lacksAccount: boolean,
): DesiredK8sObject {
  const template = spec?.["template"] as Required<K8sObject>;
  // Some policies reject pods without a controller.
  const controller = kind === "Job" ? kind : "ReplicaSet";
  const owner = {
    apiVersion: MANAGED_K8S_RESOURCES[kind][0],
    kind: controller,
    name,
    uid: randomUUID(),
    controller: true,
  };
  const metadata = { ...template.metadata, name, ownerReferences: [owner] };
  const pod = omit(template.spec, lacksAccount ? ["serviceAccountName"] : []);
  return { apiVersion: MANAGED_K8S_RESOURCES.Pod[0], kind: "Pod", metadata, spec: pod } as DesiredK8sObject;
}

interface Verdict {
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
  /** True if the object is invalid or already exists. */
  readonly isSettled: boolean;
}

async function submit(
  object: DesiredK8sObject,
  options: K8sDryRunOptions,
  fieldValidation = "Strict",
): Promise<Verdict> {
  const { namespace, site, signal, onWarning } = options;
  const warnings: string[] = [];
  const query = { dryRun: "All", fieldValidation };
  const call = {
    method: "POST",
    query,
    body: object,
    signal,
    onWarning: (text: string) => warnings.push(text),
  } as const;
  try {
    const stored = await namespace.creatingIfMissing(
      () => namespace.api.call<K8sObject>(namespace.pathOf(object.kind), call),
      (message) => onWarning(`${site.region}: ${message}`),
    );
    // Detect fields that the API server silently dropped because their feature gate is off. Skip pods, because admission
    // controllers may change them in any way.
    const dropped =
      object.kind === "Pod" || fieldValidation !== "Strict"
        ? []
        : missingFieldPaths(stored.spec, object.spec, "spec");
    warnings.push(...dropped.map((path) => `the cluster drops ${path}, so it has no effect`));
    return { errors: [], warnings, isSettled: false };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const { details } = error;
    if (error.status === 409) return { errors: [], warnings, isSettled: true };
    if (NO_DRY_RUN.test(details)) return { errors: [], warnings: [...warnings, details], isSettled: false };
    if (REJECTED.test(details)) return { errors: [details], warnings, isSettled: false };
    if (!isK8sApiError(error, 400, 413, 422)) throw error;
    const [, unknown] = /strict decoding error: (.*)/.exec(details) ?? [];
    if (unknown === undefined || fieldValidation !== "Strict")
      return { errors: [details], warnings, isSettled: true };
    // Unknown fields fail the request before validation and admission, so resubmit with them ignored.
    const rest = await submit(object, options, "Ignore");
    return { ...rest, errors: [`${unknown}. Check the spelling`, ...rest.errors] };
  }
}
