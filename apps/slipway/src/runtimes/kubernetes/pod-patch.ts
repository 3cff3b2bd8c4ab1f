/** Applies the patch to the pod template of one program, and then removes the privileges that no pod may have. */

import {
  APP_IMAGE,
  APP_PORT,
  DEFAULT_CONTAINER,
  documentsFor,
  fieldsAt,
  itemsOf,
  PROBES,
  SERVER_FIELDS,
  without,
  type PatchDocument,
} from "../../model/cluster-patch.ts";
import { SUBSTITUTE_ID } from "../../model/image-user.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { mapFields } from "../../model/patch/translate.ts";
import { withoutSelfRepulsion } from "./anti-affinity.ts";
import { withStopHook } from "./image-in-pod.ts";
import { CONTAINER, type Fields } from "./kinds.ts";
import { legacyMerge, merge, type Merge } from "./patch.ts";

/**
 * A readiness gate whose condition is never set. A pod with this gate never becomes ready, so Services that select its
 * labels do not send it traffic.
 */
const NEVER_READY = { conditionType: "slipway/serves-traffic" };

interface Program {
  readonly role: "web" | "worker" | "release" | "run";
  readonly spec: InstanceSpec;
}

export interface PodTemplate {
  readonly metadata: Fields;
  readonly spec: Fields;
}

/**
 * Returns the patch documents that apply to a program's pod. Commands get the documents that apply to all processes, because
 * they need the same resources as the application, such as its service account.
 */
export function patchesOfPod({ role, spec }: Program): readonly PatchDocument[] {
  const patch = spec.cluster?.patch ?? [];
  if (role === "web" || role === "worker") return documentsFor(patch, "Deployment", spec.worker ?? "web");
  return [...documentsFor(patch, "Deployment", undefined), ...documentsFor(patch, "Job", undefined)];
}

/** Selects the merge function. The pods of commands are always new, so they always use the current rules. */
export function mergeFor({ role, spec }: Program): Merge {
  return spec.cluster?.hasLegacyPatch === true && (role === "web" || role === "worker") ? legacyMerge : merge;
}

/** Applies the patch to a program's pod template. `port` is the port that receives traffic. */
export function patchedTemplate(program: Program, base: PodTemplate, port: number): PodTemplate {
  const documents = patchesOfPod(program);
  const finish = (pod: Fields): Fields =>
    withoutRights(withStopHook(pod, program.spec.cluster), mergeFor(program));
  if (mergeFor(program) === legacyMerge) {
    const merged = documents.reduce((all, { spec }) => legacyMerge(all, spec?.template) as PodTemplate, base);
    return { ...merged, spec: finish(merged.spec) };
  }
  if (documents.length === 0) return { ...base, spec: finish(base.spec) };
  const scoped = documents.map((each) => scopedTo(program, each));
  const isCommand = program.role === "release" || program.role === "run";
  const merged = scoped.reduce(
    (all, { kind, spec }) => {
      const next = merge(all, spec?.template) as PodTemplate;
      if (!isCommand || kind === "Job") return next;
      return { ...next, spec: withoutSelfRepulsion(next.spec, fieldsAt(next.metadata, "labels")) };
    },
    documents.some(({ omitsPort }) => omitsPort) ? withoutPortVariable(base) : base,
  );
  const image = itemsOf(base.spec["containers"])[0]?.["image"];
  const isComplete = program.spec.cluster?.patch?.some(({ sharedWith }) => sharedWith !== undefined) === true;
  const withUsers = isComplete ? withContainerUsers(merged.spec, base.spec, scoped) : merged.spec;
  const pod = mapContainers(finish(withoutRoot(withUsers, base.spec)), (each) =>
    each["image"] === APP_IMAGE ? { ...each, image } : each,
  );
  const resolved = program.role === "web" ? mapApp(pod, (app) => withPortResolved(app, port)) : pod;
  return inManifestOrder({ ...merged, spec: isCommand ? forCommand(pod, documents) : resolved }, documents);
}

function withoutPortVariable(template: PodTemplate): PodTemplate {
  const spec = mapApp(template.spec, (app) => ({
    ...app,
    env: itemsOf(app["env"]).filter(({ name }) => name !== "PORT"),
  }));
  return { ...template, spec };
}

/**
 * Reorders the containers so that those listed before the application's container in a patch document also precede it in the
 * pod. The order matters because the kubelet starts containers sequentially and waits for each `postStart` hook.
 */
function inManifestOrder(template: PodTemplate, documents: readonly PatchDocument[]): PodTemplate {
  const earlier = documents.flatMap(({ spec }) => {
    const names: readonly unknown[] = (spec?.template?.spec?.containers ?? []).map(({ name }) => name);
    return names.slice(0, Math.max(0, names.indexOf(CONTAINER)));
  });
  // Merging keeps the application's container first.
  const [app, ...others] = itemsOf(template.spec["containers"]);
  const position = others.findLastIndex(({ name }) => earlier.includes(name)) + 1;
  if (app === undefined || position === 0) return template;
  const annotations = { [DEFAULT_CONTAINER]: CONTAINER, ...fieldsAt(template.metadata, "annotations") };
  return {
    metadata: { ...template.metadata, annotations },
    spec: { ...template.spec, containers: others.toSpliced(position, 0, app) },
  };
}

/**
 * Removes the fields that apply only to the web server from a document that other processes share. This includes the probes
 * of sidecars, which might depend on the server.
 */
function scopedTo({ role, spec }: Program, document: PatchDocument): PatchDocument {
  const { template } = document.spec ?? {};
  const isOwn = role === "web" || (role === "worker" && document.metadata?.name === spec.worker);
  if (isOwn || template?.spec?.containers === undefined) return document;
  const isJob = document.kind === "Job";
  const ofJob = role === "run" ? [...PROBES, "command", "args"] : PROBES;
  const containers = template.spec.containers.map((each) => {
    if (each.name === CONTAINER) return without(each, isJob ? ofJob : SERVER_FIELDS);
    return isJob ? each : without(each, PROBES);
  });
  return { ...document, spec: { template: { ...template, spec: { ...template.spec, containers } } } };
}

/**
 * Adapts a pod for a one-off or release command. The application's sidecars become native sidecars, which the kubelet starts
 * before the command and stops after it.
 */
function forCommand(pod: Fields, documents: readonly PatchDocument[]): Fields {
  const lasting = new Set<unknown>(
    documents
      .flatMap(({ kind, spec }) => (kind === "Deployment" ? (spec?.template?.spec?.containers ?? []) : []))
      .map(({ name }) => name)
      .filter((name) => name !== CONTAINER),
  );
  const all = itemsOf(pod["containers"]);
  const sidecars = all
    .filter(({ name }) => lasting.has(name))
    .map((each) => ({ ...each, restartPolicy: "Always" }));
  const hasLabels = documents.some(({ spec }) => spec?.template?.metadata?.labels !== undefined);
  return {
    ...pod,
    containers: all.filter(({ name }) => !lasting.has(name)),
    ...(sidecars.length > 0 && { initContainers: [...itemsOf(pod["initContainers"]), ...sidecars] }),
    ...(hasLabels && { readinessGates: [NEVER_READY] }),
  };
}

/** Keeps `APP_PORT` working after the patch has renamed the application's port, and keeps port names unique. */
function withPortResolved(app: Fields, port: number): Fields {
  const ports = itemsOf(app["ports"]);
  const named = ports.filter(({ name }) => name === APP_PORT);
  if (named.length > 1)
    return { ...app, ports: ports.map((each) => (each === named[0] ? without(each, ["name"]) : each)) };
  if (named.length === 1) return app;
  return mapFields(app, (fields) => (fields["port"] === APP_PORT ? { ...fields, port } : fields)) as Fields;
}

/**
 * Moves the deployed image's user and group from the pod's security context to individual containers. Only containers for
 * which the complete manifest specifies no user receive them. At pod level, these settings would override a sidecar image's
 * own USER, and the default group of an explicit `runAsUser`.
 */
function withContainerUsers(pod: Fields, base: Fields, documents: readonly PatchDocument[]): Fields {
  const { runAsUser, runAsGroup } = fieldsAt(base, "securityContext");
  if (runAsUser === undefined) return pod;
  const asked = documents.reduce<Fields>(
    (all, { spec }) => merge(all, fieldsAt(spec, "template", "spec", "securityContext")) as Fields,
    {},
  );
  const securityContext = {
    ...without(fieldsAt(pod, "securityContext"), ["runAsUser", "runAsGroup"]),
    ...asked,
  };
  return mapContainers({ ...pod, securityContext }, (container) => {
    const own = fieldsAt(container, "securityContext");
    const chosen = { ...asked, ...own };
    if (chosen["runAsUser"] !== undefined || (!hasAppImage(container) && chosen["runAsNonRoot"] === true))
      return container;
    return {
      ...container,
      securityContext: { ...own, runAsUser, runAsGroup: chosen["runAsGroup"] ?? runAsGroup },
    };
  });
}

function hasAppImage({ name, image }: Fields): boolean {
  return name === CONTAINER || image === APP_IMAGE;
}

/**
 * Ensures that no container runs as root. Each container gets either a user ID or `runAsNonRoot`, which makes the kubelet
 * check the image's user. The only exception is a deployed image whose USER is a name, which the kubelet cannot check.
 */
function withoutRoot(pod: Fields, base: Fields): Fields {
  const shared = fieldsAt(pod, "securityContext");
  const isChecked = fieldsAt(base, "securityContext")["runAsNonRoot"] === true;
  return mapContainers(pod, (container) => {
    const own = fieldsAt(container, "securityContext");
    const { runAsUser, runAsNonRoot } = { ...shared, ...own };
    if (runAsNonRoot === true) return container;
    if (hasAppImage(container) && runAsUser === undefined)
      return isChecked ? { ...container, securityContext: { ...own, runAsNonRoot: true } } : container;
    return {
      ...container,
      securityContext: { ...own, runAsUser: runAsUser ?? SUBSTITUTE_ID, runAsNonRoot: true },
    };
  });
}

/** Drops the privileges of every container, including those that a patch has added. */
function withoutRights(pod: Fields, mergeWith: Merge): Fields {
  const securityContext = { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } };
  return mapContainers(pod, (each) => mergeWith(each, { securityContext }) as Fields);
}

function mapContainers(pod: Fields, change: (container: Fields) => Fields): Fields {
  const lists = ["containers", "initContainers"]
    .filter((field) => pod[field] !== undefined)
    .map((field) => [field, itemsOf(pod[field]).map(change)] as const);
  return { ...pod, ...Object.fromEntries(lists) };
}

function mapApp(pod: Fields, change: (app: Fields) => Fields): Fields {
  return mapContainers(pod, (each) => (each["name"] === CONTAINER ? change(each) : each));
}
