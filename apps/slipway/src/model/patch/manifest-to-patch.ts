/** Translates one Kubernetes object, as kubectl would accept it, into a document of the patch. The input is not validated yet. */

import { isRecordLike } from "../as-record.ts";
import { FALLBACK_USER_ID } from "../image-user.ts";
import {
  APP_CONTAINER_NAME,
  IMAGE_PLACEHOLDER,
  CONTAINER_ANNOTATION,
  objectAtPath,
  type JsonRecord,
  objectsInArray,
  omit,
} from "./kubernetes-patch.ts";

// Handles pod annotations that refer to the application's container by its original name.

/** Annotation keys that contain a container name, captured as the second group. */
const NAME_IN_KEY = [
  /^(ad\.datadoghq\.com\/)([^.]+)(\..+)$/,
  /^(co\.elastic\.(?:logs|metrics|monitor)\.)([^/]+)(\/.+)$/,
];
/** Annotations whose value is a comma-separated list of container names. */
const NAMES_IN_VALUE = [
  /^instrumentation\.opentelemetry\.io\/([\w-]+-)?container-names$/,
  /^vault\.hashicorp\.com\/agent-(inject-containers|copy-volume-mounts)$/,
];

/** Replaces the container name `name` with `APP_CONTAINER_NAME` in the annotations that have a known format. */
function withAnnotationsRenamed(annotations: JsonRecord, name: unknown): JsonRecord {
  const renamed = (each: string): string => (each.trim() === name ? APP_CONTAINER_NAME : each);
  const entries = Object.entries(annotations).map(([key, value]) => {
    const [, before, middle, after] = NAME_IN_KEY.map((each) => each.exec(key)).find(Boolean) ?? [];
    if (middle !== undefined) return [`${before}${renamed(middle)}${after}`, value];
    const hasNames = key === CONTAINER_ANNOTATION || NAMES_IN_VALUE.some((each) => each.test(key));
    return [key, hasNames && typeof value === "string" ? value.split(",").map(renamed).join(",") : value];
  });
  return Object.fromEntries(entries) as JsonRecord;
}

/** The keys of the annotations that appear to contain the name. */
function findAnnotations(annotations: JsonRecord, name: string): readonly string[] {
  return Object.entries(annotations)
    .filter(([key, value]) => {
      const [prefix = "", rest = ""] = key.includes("/") ? key.split("/") : ["", key];
      const isInKey =
        prefix.endsWith(`.${name}`) || rest.split(".").some((part) => `-${part}`.endsWith(`-${name}`));
      const isInValue =
        /container/i.test(key) &&
        String(value)
          .split(/[^\w-]+/)
          .includes(name);
      return prefix !== "checksum" && (isInKey || isInValue);
    })
    .map(([key]) => key);
}

/** The problems and warnings for one document, as complete sentences. */
export interface K8sPatchFindings {
  readonly problems: string[];
  readonly warnings: string[];
}

/**
 * Metadata fields that the API server sets. They are removed, because they describe only the object that the manifest was
 * exported from.
 */
const RECORDED = "uid resourceVersion generation creationTimestamp managedFields selfLink".split(" ");
const RECORDED_ANNOTATION =
  /^(deployment\.kubernetes\.io\/|kubectl\.kubernetes\.io\/last-applied-configuration$|meta\.helm\.sh\/)/;
const REPLACED_IN_SPEC = ["selector", "strategy", "revisionHistoryLimit", "progressDeadlineSeconds"];
/**
 * Field values that Slipway's pods already have, and that can therefore be dropped from a patch. "File" is listed because
 * Slipway's `terminationMessagePolicy` is a superset of it.
 */
const IMPLIED: Readonly<Record<"spec" | "pod" | "container", Readonly<Record<string, readonly unknown[]>>>> =
  {
    spec: { paused: [false] },
    pod: { restartPolicy: ["Always"], hostNetwork: [false], hostPID: [false], hostIPC: [false] },
    container: { terminationMessagePolicy: ["File", "FallbackToLogsOnError"], stdin: [false], tty: [false] },
  };

/**
 * Returns whether the document is a complete Deployment rather than a partial patch. Kubernetes requires a selector in every
 * Deployment, whereas a partial patch does not need one.
 */
export function isFullK8sManifest(document: JsonRecord): boolean {
  return document["kind"] === "Deployment" && objectAtPath(document, "spec")["selector"] !== undefined;
}

/** The last path segment of an image name, without tag and digest. */
export function imageBaseName(image: unknown): string | undefined {
  return typeof image === "string" ? image.split("@")[0]?.split("/").at(-1)?.split(":")[0] : undefined;
}

/** Translates one object. `sidecars` holds the names of the containers that have an image in any document. */
export function k8sManifestToPatch(
  input: JsonRecord,
  sidecars: ReadonlySet<unknown>,
  findings: K8sPatchFindings,
): JsonRecord {
  // In a patch, null removes a field. In a complete object, it means that the field is not set.
  const source = isFullK8sManifest(input) ? (mapObjects(input, withoutNulls) as JsonRecord) : input;
  const document = omit(source, ["status"]);
  const { kind, metadata, spec } = document;
  if (objectAtPath(metadata)["namespace"] !== undefined)
    findings.warnings.push("metadata.namespace is ignored. Each region has its own namespace.");
  const head = isRecordLike(metadata)
    ? { ...document, metadata: translateMetadata(metadata, ["namespace"]) }
    : document;
  if (!isRecordLike(spec)) return head;
  if (kind === "HorizontalPodAutoscaler") return { ...head, spec: autoscalerSpec(spec) };
  if (kind === "PodDisruptionBudget") return { ...head, spec: omit(spec, ["selector"]) };
  const template = translateTemplate(source, sidecars, findings);
  const own = kind === "Deployment" ? deploymentSpec(spec, findings) : spec;
  return { ...head, spec: { ...own, ...(template !== undefined && { template }) } };
}

function translateMetadata(metadata: JsonRecord, dropped: readonly string[]): JsonRecord {
  const { annotations } = metadata;
  const retained = omit(metadata, [...RECORDED, ...dropped]);
  if (!isRecordLike(annotations)) return retained;
  const recorded = Object.keys(annotations).filter((name) => RECORDED_ANNOTATION.test(name));
  return { ...retained, annotations: omit(annotations, recorded) };
}

function deploymentSpec(spec: JsonRecord, { warnings }: K8sPatchFindings): JsonRecord {
  const replaced = REPLACED_IN_SPEC.filter((name) => spec[name] !== undefined).map((name) => `spec.${name}`);
  if (replaced.length > 0)
    warnings.push(`Slipway replaces ${replaced.join(", ")}, because each version gets its own Deployment.`);
  if (objectAtPath(spec, "strategy")["type"] === "Recreate")
    warnings.push(
      'The strategy Recreate has no effect. To stop the live version before the next one starts, set "keepsFiles": true in slipway.json.',
    );
  return withoutImplied(omit(spec, REPLACED_IN_SPEC), IMPLIED.spec);
}

/** Translates a HorizontalPodAutoscaler spec. Also accepts the autoscaling/v1 format. */
function autoscalerSpec(spec: JsonRecord): JsonRecord {
  const { scaleTargetRef: _, targetCPUUtilizationPercentage: averageUtilization, ...others } = spec;
  if (averageUtilization === undefined) return others;
  const resource = { name: "cpu", target: { type: "Utilization", averageUtilization } };
  return { ...others, metrics: [{ type: "Resource", resource }] };
}

function translateTemplate(
  document: JsonRecord,
  sidecars: ReadonlySet<unknown>,
  findings: K8sPatchFindings,
): unknown {
  const { template } = objectAtPath(document, "spec");
  if (!isRecordLike(template)) return template;
  const { metadata, spec } = template;
  const app = findAppContainer(document, sidecars, findings);
  const translated = {
    ...template,
    ...(isRecordLike(metadata) && { metadata: translateMetadata(metadata, ["name", "namespace"]) }),
    ...(isRecordLike(spec) && { spec: translatePod(spec, app, isFullK8sManifest(document), findings) }),
  };
  const name = app?.["name"];
  const renamed = renameAppContainer(translated, name);
  if (typeof name !== "string" || name === APP_CONTAINER_NAME) return renamed;
  const stale = findAnnotations(objectAtPath(renamed, "metadata", "annotations"), name);
  if (stale.length > 0)
    findings.warnings.push(
      `These annotations may refer to the container ${JSON.stringify(name)}: ${stale.map((key) => JSON.stringify(key)).join(", ")}. If they do, change the name in them to "${APP_CONTAINER_NAME}".`,
    );
  return renamed;
}

/** Updates the fields that refer to the application's container by its original name. */
export function renameAppContainer(value: unknown, name: unknown): unknown {
  if (name === undefined || name === APP_CONTAINER_NAME) return value;
  const holders = { resourceFieldRef: "containerName", containerResource: "container" };
  return mapObjects(value, (fields, holder) => {
    if (holder === "annotations") return withAnnotationsRenamed(fields, name);
    const key = Object.entries(holders).find(([at]) => at === holder)?.[1];
    return key !== undefined && fields[key] === name ? { ...fields, [key]: APP_CONTAINER_NAME } : fields;
  });
}

/** Returns the application's container, or undefined if the document has only sidecars. */
export function findAppContainer(
  document: JsonRecord,
  sidecars: ReadonlySet<unknown>,
  findings?: K8sPatchFindings,
): JsonRecord | undefined {
  const template = objectAtPath(document, "spec", "template");
  const containers = objectsInArray(objectAtPath(template, "spec")["containers"]);
  const named = containers.find(({ name }) => name === APP_CONTAINER_NAME);
  if (named !== undefined || containers.length === 0) return named;
  const sole = (matches: (container: JsonRecord) => boolean): JsonRecord | undefined => {
    const found = containers.filter(matches);
    return found.length === 1 ? found[0] : undefined;
  };
  // A sidecar needs an image, so a container that has no image in any document must be the application.
  if (!isFullK8sManifest(document))
    return sole(({ name }) => typeof name === "string" && !sidecars.has(name));
  const title = objectAtPath(document, "metadata")["name"];
  const isTitle = (name: unknown): boolean =>
    typeof name === "string" && typeof title === "string" && `-${title}`.endsWith(`-${name}`);
  const app =
    sole(() => true) ??
    sole(({ name }) => name === objectAtPath(template, "metadata", "annotations")[CONTAINER_ANNOTATION]) ??
    sole(({ name, image }) => isTitle(name) || isTitle(imageBaseName(image)));
  if (app === undefined)
    findings?.problems.push(
      `Slipway cannot tell which container is the application. Rename that container to "${APP_CONTAINER_NAME}". The others run as sidecars.`,
    );
  return app;
}

function translatePod(
  input: JsonRecord,
  app: JsonRecord | undefined,
  isComplete: boolean,
  findings: K8sPatchFindings,
): JsonRecord {
  const { serviceAccount, ...others } = withoutImplied(input, IMPLIED.pod);
  const account = others["serviceAccountName"] ?? serviceAccount;
  // A pod without a service account name uses the default account. Drop an explicit "default", because naming any account
  // requires a grant.
  const isDefault = isComplete && (account === "default" || account === "");
  const pod = {
    ...omit(others, ["serviceAccountName"]),
    ...(account !== undefined && !isDefault && { serviceAccountName: account }),
  };
  const translateContainer = (container: unknown): unknown => {
    if (!isRecordLike(container)) return container;
    const retained = withoutImplied(container, IMPLIED.container);
    if (container === app) return asApp(retained, findings);
    return isComplete ? asSidecar(retained, app, input, findings) : retained;
  };
  const lists = ["containers", "initContainers"].flatMap((field) => {
    const list = input[field];
    return Array.isArray(list) ? [[field, list.map(translateContainer)] as const] : [];
  });
  return { ...pod, ...Object.fromEntries(lists) };
}

function asApp({ name, image, ...others }: JsonRecord, { warnings }: K8sPatchFindings): JsonRecord {
  const changes = [
    ...(name === APP_CONTAINER_NAME ? [] : [`renames it to "${APP_CONTAINER_NAME}"`]),
    ...(image === undefined ? [] : ["replaces its image with the deployed image"]),
  ];
  if (changes.length > 0)
    warnings.push(
      `The container ${JSON.stringify(name)} is the application. Slipway ${changes.join(" and ")}.`,
    );
  return { name: APP_CONTAINER_NAME, ...others };
}

function asSidecar(
  container: JsonRecord,
  app: JsonRecord | undefined,
  pod: JsonRecord,
  { warnings }: K8sPatchFindings,
): JsonRecord {
  const { name, image, securityContext = {} } = container;
  const subject = `The container ${JSON.stringify(name)}`;
  if (image !== undefined && image === app?.["image"]) {
    warnings.push(`${subject} has the application's image, so it also runs the deployed image.`);
    return { ...container, image: IMAGE_PLACEHOLDER };
  }
  const { runAsUser, runAsNonRoot } = {
    ...objectAtPath(pod, "securityContext"),
    ...objectAtPath(securityContext),
  };
  if (runAsUser !== undefined || runAsNonRoot === true || !isRecordLike(securityContext)) return container;
  // The sidecar's image may run as root, in which case the kubelet would not start it.
  warnings.push(
    `${subject} runs as user ${FALLBACK_USER_ID}. To use another user, set its securityContext.runAsUser.`,
  );
  return { ...container, securityContext: { ...securityContext, runAsUser: FALLBACK_USER_ID } };
}

function withoutImplied(
  fields: JsonRecord,
  implied: Readonly<Record<string, readonly unknown[]>>,
): JsonRecord {
  return omit(
    fields,
    Object.keys(implied).filter((name) => implied[name]?.includes(fields[name])),
  );
}

function withoutNulls(fields: JsonRecord): JsonRecord {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));
}

/** Applies `change` to every object in a value, innermost first. `holder` is the name of the field that holds the object. */
export function mapObjects(
  value: unknown,
  change: (fields: JsonRecord, holder: string) => JsonRecord,
  holder = "",
): unknown {
  if (Array.isArray(value)) return value.map((item) => mapObjects(item, change, holder));
  if (!isRecordLike(value)) return value;
  const entries = Object.entries(value).map(([name, each]) => [name, mapObjects(each, change, name)]);
  return change(Object.fromEntries(entries) as JsonRecord, holder);
}
