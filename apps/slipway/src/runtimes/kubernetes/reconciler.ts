import { errorSummary } from "../../model/error-messages.ts";
import type { PullSpecProvider, ImagePullSpec } from "../../model/interfaces/images.ts";
import { maskMissingK8sRefs, type K8sObjectReference } from "../../model/patch/kubernetes-references.ts";
import { activate, asInactive, isInactive } from "./activation.ts";
import { replicaCount, type WorkloadScale } from "./capacity.ts";
import { ApiError, isK8sApiError } from "./cluster-api.ts";
import {
  buildK8sManifests,
  type K8sWorkload,
  type K8sRegionConfig,
  type DesiredK8sObject,
} from "./desired-objects.ts";
import { findManualK8sChanges } from "./manual-changes.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { checkPatchRefGrants } from "./object-access-grants.ts";
import type { SavedRegionState } from "./region-state.ts";
import {
  MANAGED_K8S_KINDS,
  k8sAnnotation,
  FIELD_MANAGER,
  isJobRole,
  labelValue,
  K8S_ANNOTATIONS,
  type K8sObject,
  type ManagedK8sKind,
} from "./resource-kinds.ts";
import type { PodStartBlocker } from "./start-blockers.ts";

/** The delay before retrying a request that failed or whose effect has not been observed, in milliseconds. */
const AGAIN_MS = 3_000;
/** How long the result of `pullOf` is cached, in milliseconds. A registry password may be valid for only a few minutes. */
const PULL_MS = 60_000;
/** If a pod still exists this many milliseconds after its grace period, its node is assumed to be unresponsive. */
const OVERDUE_MS = 60_000;
/** Matches rejections that concern the object itself, as opposed to Slipway's permissions or the namespace. */
const OF_THE_OBJECT = /denied the request|denied request|is forbidden(?!.*being terminated)/;
/**
 * Matches the `OF_THE_OBJECT` rejections that are permanent. Other rejections, such as an exceeded quota or a missing class,
 * are retried until the rollout timeout.
 */
const FOR_GOOD = /denied the request|denied request|violates PodSecurity|must specify/;

export interface K8sReconcileInput {
  readonly programs: readonly K8sWorkload[];
  /** Deployments whose release Job must be kept, because it is the only record that the command has run. */
  readonly releasing: ReadonlySet<string>;
  /** Maps the name of each scheduled command's Job that must be kept to its deployment. */
  readonly scheduled: ReadonlyMap<string, string>;
  /** The names of programs that must not be created yet. */
  readonly early: ReadonlySet<string>;
}

/** The reason a program's objects are not in the cluster. */
export interface K8sApplyRejection extends PodStartBlocker {
  /** True if the problem is with the cluster rather than the deployment. The deployment then waits indefinitely. */
  readonly isOfCluster?: boolean;
  readonly at: number;
}

export interface K8sReconcilerOptions {
  readonly namespace: K8sNamespaceCache;
  readonly site: K8sRegionConfig;
  readonly images: PullSpecProvider;
  readonly placed: readonly string[];
  readonly begun: SavedRegionState["begun"];
  readonly jobUids: SavedRegionState["jobUids"];
  readonly sizeOf: (program: K8sWorkload) => WorkloadScale;
  /** Returns true if an edge replica might still send requests to the deployment. Its web pods are then kept. */
  readonly isInUse?: (deployment: string) => boolean;
  /** Returns true if a scheduled run's only start belongs to this Job. Until then, the Job stays suspended. */
  readonly isClaimed: (job: K8sObject) => boolean;
  /** Makes the region's state durable. Rejects during a database outage, unless the state is unchanged. */
  readonly saveState: () => Promise<void>;
  readonly onWarning: (message: string) => void;
}

/** A merge patch that changes the size of an existing object. */
interface Resize {
  readonly kind: ManagedK8sKind;
  readonly existing: K8sObject;
  readonly body: object;
}

class NotGranted extends Error {}

/**
 * Creates desired objects that are missing, and deletes Slipway's objects that are no longer desired. Manual changes to
 * existing objects are kept.
 */
export class K8sReconciler {
  /** Rejections by program name. */
  readonly rejections = new Map<string, K8sApplyRejection>();
  /** Deployments that may have objects in the namespace. */
  readonly placed: Set<string>;
  /** See `SavedRegionState`. */
  readonly begun: Map<string, string>;
  readonly jobUids: Map<string, string>;
  /** Maps the description of each manual change to its deployment. */
  changes: ReadonlyMap<string, string> = new Map();
  failure: string | undefined = undefined;
  readonly #options: K8sReconcilerOptions;
  /** The part of `placed` that is known to be durable. Repairs of these deployments do not wait for the database. */
  readonly #recorded: Set<string>;
  readonly #pulls = new Map<string, { readonly pull: Promise<ImagePullSpec>; readonly at: number }>();
  /** When each desired object was last applied, and whether it has been observed since. */
  readonly #applied = new Map<string, { readonly at: number; readonly wasThere: boolean }>();
  readonly #deleted = new WeakMap<K8sObject, number>();
  /**
   * The cached objects for which a resize request has been accepted. This prevents a second request until the watch delivers
   * the updated object.
   */
  readonly #resized = new WeakSet<K8sObject>();

  constructor(options: K8sReconcilerOptions) {
    this.#options = options;
    this.placed = new Set(options.placed);
    this.#recorded = new Set(options.placed);
    this.begun = new Map(Object.entries(options.begun));
    this.jobUids = new Map(Object.entries(options.jobUids));
  }

  /** Returns true if a command's Job or pod was created and no longer exists. It is never recreated. */
  hasLost({ name, role }: K8sWorkload): boolean {
    const kind = isJobRole(role) ? "Job" : "Pod";
    const { namespace } = this.#options;
    const { at = Number.POSITIVE_INFINITY, wasThere = this.begun.has(name) } =
      this.#applied.get(`${kind} ${name}`) ?? {};
    if (!namespace.isCurrent) return false;
    const existing = namespace.get(kind, name);
    return existing === undefined ? wasThere || Date.now() - at > OVERDUE_MS : this.#isDuplicateJob(existing);
  }

  /** Returns true if a delayed request has recreated a Job that may already have run. */
  #isDuplicateJob(object: K8sObject): boolean {
    const { name, uid } = object.metadata;
    return isInactive(object) && this.begun.has(name) && this.jobUids.get(name) !== uid;
  }

  /** Runs one reconciliation pass. Passes must not overlap. Does nothing if the view of the namespace is stale. */
  async pass({ programs, releasing, scheduled, early }: K8sReconcileInput): Promise<void> {
    const { namespace } = this.#options;
    if (!namespace.isCurrent) return;
    const keys = new Set<string>();
    const changes = new Map<string, string>();
    // Deployments whose image could not be resolved. The reconciler cannot tell which Secrets they need.
    const unknown = new Set<string>();
    for (const program of programs) {
      const objects = await this.#applyObjects(program, early.has(program.name));
      if (objects === undefined) unknown.add(program.spec.deployment);
      for (const object of objects ?? []) {
        const { kind, metadata } = object;
        keys.add(`${kind} ${metadata.name}`);
        // Skip pods, because admission webhooks routinely modify them.
        const existing = kind === "Pod" ? undefined : namespace.get(kind, metadata.name);
        for (const change of existing ? findManualK8sChanges(object, existing) : [])
          changes.set(change, program.spec.deployment);
      }
    }
    this.changes = changes;
    const names = new Set([...programs.map(({ name }) => name), ...scheduled.keys()]);
    const withRuns = new Set(scheduled.values());
    const desired = new Set(programs.map(({ spec }) => spec.deployment));
    const isRetained = (kind: ManagedK8sKind, object: K8sObject): boolean => {
      const deployment = labelValue(object, "deployment");
      if (releasing.has(deployment) && (kind === "Secret" || labelValue(object, "role") === "release"))
        return true;
      if (kind === "Secret" && withRuns.has(deployment)) return true;
      if (kind === "Secret" && desired.has(deployment))
        return unknown.has(deployment) || keys.has(`${kind} ${object.metadata.name}`);
      if (names.has(labelValue(object, "program"))) return true;
      const isForTraffic = kind === "Secret" || labelValue(object, "role") === "web";
      return isForTraffic && this.#options.isInUse?.(deployment) === true;
    };
    if (unknown.size === 0)
      for (const key of this.#applied.keys()) if (!keys.has(key)) this.#applied.delete(key);
    for (const [name, deployment] of this.begun)
      if (!names.has(name) && !releasing.has(deployment)) this.begun.delete(name);
    for (const name of this.jobUids.keys()) if (!this.begun.has(name)) this.jobUids.delete(name);
    for (const name of this.rejections.keys()) if (!names.has(name)) this.rejections.delete(name);
    for (const [image, { at }] of this.#pulls) if (Date.now() - at > PULL_MS) this.#pulls.delete(image);
    try {
      await this.#sweep(isRetained, new Set([...releasing, ...withRuns, ...desired]));
    } catch (error) {
      this.failure = errorSummary(error);
    }
  }

  /** Applies a program's objects and returns them. Returns undefined if they cannot be determined. */
  async #applyObjects(
    program: K8sWorkload,
    isEarly: boolean,
  ): Promise<readonly DesiredK8sObject[] | undefined> {
    const { site, saveState, namespace } = this.#options;
    const { name, spec } = program;
    let objects: readonly DesiredK8sObject[] | undefined;
    try {
      const pull = await this.#resolvePull(spec.image ?? "");
      const size = this.#options.sizeOf(program);
      objects = buildK8sManifests(site, program, pull).map((object) => withK8sReplicaCount(object, size));
      const due = objects.filter((object) => this.#isDue(object));
      const resizes = this.#planResizes(objects, size);
      const inactive = objects.flatMap(({ kind, metadata }) => {
        const existing = namespace.get(kind, metadata.name);
        return existing && isInactive(existing) && !this.#isDuplicateJob(existing)
          ? [{ kind, existing }]
          : [];
      });
      const isDone = due.length + resizes.length + inactive.length === 0;
      if (isDone) this.rejections.delete(name);
      const isPausing = Date.now() - (this.rejections.get(name)?.at ?? 0) < AGAIN_MS;
      if (isDone || isEarly || isPausing || !namespace.isCurrent) return objects;
      const makesPods = due.some(({ kind }) => kind === "Deployment" || kind === "Job" || kind === "Pod");
      const absent = makesPods ? await this.#requireGrants(program) : [];
      this.placed.add(spec.deployment);
      if (!this.#recorded.has(spec.deployment)) await saveState();
      this.#recorded.add(spec.deployment);
      await this.#resize(resizes);
      for (const object of due) await this.#apply(maskMissingK8sRefs(object, absent));
      for (const { kind, existing } of inactive) await this.#activate(kind, existing);
      this.rejections.delete(name);
    } catch (error) {
      const rejection =
        objects === undefined
          ? ({ code: "image_pull_failed", reason: errorSummary(error) } as const)
          : toRejection(error);
      this.rejections.set(name, { ...rejection, at: Date.now() });
    }
    return objects;
  }

  #resolvePull(image: string): Promise<ImagePullSpec> {
    const known = this.#pulls.get(image) ?? { pull: this.#options.images.pullOf(image), at: Date.now() };
    this.#pulls.set(image, known);
    return known.pull;
  }

  /** The autoscaler comes first, because it could otherwise remove the new pods just as they receive the traffic. */
  #planResizes(objects: readonly DesiredK8sObject[], size: WorkloadScale): readonly Resize[] {
    return (["HorizontalPodAutoscaler", "Deployment"] as const).flatMap((kind) => {
      const desired = objects.find((object) => object.kind === kind);
      const existing = desired && this.#options.namespace.get(kind, desired.metadata.name);
      if (desired === undefined || existing === undefined || this.#resized.has(existing)) return [];
      const body = replicaCountPatch(desired, existing, size);
      return body === undefined ? [] : [{ kind, existing, body }];
    });
  }

  /** Sends the patches in order. If the cluster rejects the autoscaler's patch, scales the Deployment up and then throws. */
  async #resize(resizes: readonly Resize[]): Promise<void> {
    const { namespace } = this.#options;
    const call = { method: "PATCH", isMerge: true, query: { fieldManager: FIELD_MANAGER } } as const;
    const failures: unknown[] = [];
    for (const { kind, existing, body } of resizes) {
      try {
        await namespace.api.call(namespace.pathOf(kind, existing.metadata.name), { ...call, body });
        this.#resized.add(existing);
      } catch (error) {
        // The cache is outdated. A later pass sends the remaining patches in the same order.
        if (isK8sApiError(error, 404, 409)) break;
        failures.push(error);
      }
    }
    if (failures.length > 0) throw failures[0];
  }

  #isDue(desired: DesiredK8sObject): boolean {
    const { kind, metadata } = desired;
    const key = `${kind} ${metadata.name}`;
    const existing = this.#options.namespace.get(kind, metadata.name);
    const applied = this.#applied.get(key);
    if (existing !== undefined) this.#applied.set(key, { at: applied?.at ?? 0, wasThere: true });
    if (kind === "Job" || kind === "Pod")
      return existing === undefined && applied === undefined && !this.begun.has(metadata.name);
    if (Date.now() - (applied?.at ?? 0) < AGAIN_MS || existing?.metadata.deletionTimestamp !== undefined)
      return false;
    return existing === undefined || k8sAnnotation(existing, "digest") !== k8sAnnotation(desired, "digest");
  }

  async #apply(desired: DesiredK8sObject): Promise<void> {
    const { namespace, site, onWarning } = this.#options;
    const { kind, metadata } = desired;
    const key = `${kind} ${metadata.name}`;
    const existing = namespace.get(kind, metadata.name);
    // An existing Deployment keeps its replicas, which an autoscaler or an operator may have set.
    const replicas = existing?.spec?.["replicas"];
    let object = replicas === undefined ? desired : { ...desired, spec: { ...desired.spec, replicas } };
    // A Job needs both steps even on a single server, because it must be recorded before it runs.
    if (kind === "Job" || namespace.api.leadership !== undefined) {
      const uid = existing?.metadata.uid;
      object = uid === undefined ? asInactive(object) : { ...object, metadata: { ...metadata, uid } };
    }
    const send = (): Promise<K8sObject> => namespace.api.apply(namespace.pathOf(kind, metadata.name), object);
    if (kind === "Job") {
      // Dry-run the pod first, because a Job does not report that its pod was rejected, for example by a quota.
      const template = desired.spec?.["template"] as K8sObject;
      const body = { ...template, metadata: { ...template.metadata, name: metadata.name } };
      await namespace.api.call(namespace.pathOf("Pod"), { method: "POST", query: { dryRun: "All" }, body });
    }
    const stored = await namespace
      .creatingIfMissing(send, (message) => onWarning(`${site.region}: ${message}`))
      .catch((error: unknown) => {
        // Ignore a conflict on an existing object. It indicates a manual change, which `findManualK8sChanges` reports.
        if (!isK8sApiError(error, 409) || existing === undefined) throw error;
        return undefined;
      });
    if (existing === undefined && this.#applied.get(key)?.wasThere === true)
      onWarning(
        `${site.region}: the ${key} was deleted outside Slipway. Slipway recreated it, because it is still required.`,
      );
    this.#applied.set(key, { at: Date.now(), wasThere: false });
    if (stored !== undefined && isInactive(stored)) await this.#activate(kind, stored);
  }

  /** After a crash at any point, the next process finds the inactive object and repeats this method. */
  async #activate(kind: ManagedK8sKind, object: K8sObject): Promise<void> {
    const { namespace, saveState } = this.#options;
    const { name, uid = "" } = object.metadata;
    if (labelValue(object, "role") === "scheduled" && !this.#options.isClaimed(object)) return;
    if (kind === "Job") {
      this.begun.set(name, labelValue(object, "deployment"));
      this.jobUids.set(name, uid);
      await saveState();
    }
    await activate(namespace.api, namespace.pathOf(kind, name), kind, object).catch((error: unknown) => {
      if (!isK8sApiError(error, 404, 409)) throw error;
    });
  }

  /** Throws if a grant is missing. Returns the optional objects that do not exist. */
  async #requireGrants({ spec }: K8sWorkload): Promise<readonly K8sObjectReference[]> {
    const { missing, absent } = await checkPatchRefGrants(this.#options.namespace, spec);
    // Callers append a period. End with a separate sentence, so that the period does not become part of the last suggested
    // command.
    if (missing.length > 0)
      throw new NotGranted([...missing.map(({ reason }) => reason), "Then try again"].join("\n"));
    return absent;
  }

  async #sweep(
    isRetained: (kind: ManagedK8sKind, object: K8sObject) => boolean,
    desired: ReadonlySet<string>,
  ): Promise<void> {
    const { namespace } = this.#options;
    const existing = new Set<string>();
    const failures: unknown[] = [];
    // Delete pods first and Secrets last.
    for (const kind of MANAGED_K8S_KINDS.toReversed()) {
      for (const object of namespace.all(kind)) {
        existing.add(labelValue(object, "deployment"));
        if (namespace.isCurrent && !isRetained(kind, object))
          await this.#delete(kind, object).catch((error: unknown) => failures.push(error));
      }
    }
    for (const deployment of existing) this.placed.add(deployment);
    const gone = [...this.placed].filter(
      (deployment) => !existing.has(deployment) && !desired.has(deployment),
    );
    this.failure = failures.length === 0 ? undefined : errorSummary(failures[0]);
    if (gone.length === 0) return;
    // List again, because a watch may not yet show recently created objects.
    for (const kind of MANAGED_K8S_KINDS) {
      const { items } = await namespace.api.list(namespace.pathOf(kind), namespace.selector);
      for (const object of items) existing.add(labelValue(object, "deployment"));
    }
    for (const deployment of gone.filter((each) => !existing.has(each))) {
      this.placed.delete(deployment);
      this.#recorded.delete(deployment);
    }
  }

  async #delete(kind: ManagedK8sKind, object: K8sObject): Promise<void> {
    const { namespace } = this.#options;
    const { name, uid, deletionTimestamp } = object.metadata;
    const isOverdue = kind === "Pod" && Date.now() - Date.parse(deletionTimestamp ?? "") > OVERDUE_MS;
    if (deletionTimestamp !== undefined && !isOverdue) return;
    if (Date.now() - (this.#deleted.get(object) ?? 0) < AGAIN_MS) return;
    // Skip pods that have an owner. They are deleted along with the owner, which would otherwise replace them.
    if (kind === "Pod" && !isOverdue && object.metadata.ownerReferences !== undefined) return;
    // The object may be the only other evidence of a version's size, or of a release command's result.
    if (kind === "Deployment" || kind === "Job") await this.#options.saveState();
    if (kind === "Deployment") for (const pod of namespace.listPods(name)) namespace.doomed.add(pod);
    const body = {
      preconditions: { uid },
      propagationPolicy: "Background",
      ...(isOverdue && { gracePeriodSeconds: 0 }),
    };
    await namespace.api
      .call(namespace.pathOf(kind, name), { method: "DELETE", body })
      .catch((error: unknown) => {
        if (!isK8sApiError(error, 404, 409)) throw error;
      });
    this.#deleted.set(object, Date.now());
  }
}

function toRejection(error: unknown): Omit<K8sApplyRejection, "at"> {
  const reason = errorSummary(error);
  if (error instanceof NotGranted) return { code: "cluster_refused", reason, isFinal: true };
  // The API server responds with 500 to a patch that has an unknown field.
  const isInvalid =
    isK8sApiError(error, 400, 413, 422) || (isK8sApiError(error, 500) && /typed patch/.test(reason));
  if (!isInvalid && !(error instanceof ApiError && OF_THE_OBJECT.test(reason)))
    return { code: "cluster_refused", reason, isOfCluster: true };
  return {
    code: "cluster_refused",
    reason: `the cluster rejected it: ${reason}`,
    isFinal: isInvalid || FOR_GOOD.test(reason),
  };
}

/** Applies a program's `WorkloadScale` to its objects. The digests stay the same, because a size is not part of a version. */
export function withK8sReplicaCount(
  object: DesiredK8sObject,
  { replicas, isReserved }: WorkloadScale,
): DesiredK8sObject {
  const { kind, metadata, spec } = object;
  if (kind === "Deployment") return { ...object, spec: { ...spec, replicas } };
  if (kind !== "HorizontalPodAutoscaler" || !isReserved) return object;
  const annotations = { ...metadata.annotations, [K8S_ANNOTATIONS.reserved]: String(replicas) };
  return { ...object, metadata: { ...metadata, annotations }, spec: { ...spec, minReplicas: replicas } };
}

/**
 * Returns the merge patch that gives an existing object the size of `desired`, if it needs one. A server-side apply would
 * conflict with the autoscaler and with manual changes. The patch includes the resource version, so it fails if the object
 * has changed since.
 */
export function replicaCountPatch(
  desired: DesiredK8sObject,
  existing: K8sObject,
  size: WorkloadScale,
): object | undefined {
  const metadata = { ...existing.metadata, managedFields: undefined };
  if (metadata.deletionTimestamp !== undefined) return undefined;
  if (desired.kind === "Deployment")
    return size.isScaledUp && (replicaCount(existing) ?? 0) < size.replicas
      ? { metadata, spec: { ...existing.spec, replicas: size.replicas } }
      : undefined;
  const reserved = k8sAnnotation(desired, "reserved") ?? null;
  if (reserved === (k8sAnnotation(existing, "reserved") ?? null)) return undefined;
  // An operator may have lowered the maximum.
  const minReplicas = Math.min(
    Number(desired.spec?.["minReplicas"] ?? 1),
    Number(existing.spec?.["maxReplicas"]),
  );
  return {
    metadata: { ...metadata, annotations: { ...metadata.annotations, [K8S_ANNOTATIONS.reserved]: reserved } },
    spec: { ...existing.spec, minReplicas },
  };
}
