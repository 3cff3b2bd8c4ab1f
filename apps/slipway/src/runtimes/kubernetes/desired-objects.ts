/** Builds the objects that Slipway applies for each program of a deployment. This module makes no requests to the cluster. */

import { createHmac } from "node:crypto";

import { containerCommand } from "../../model/container-command.ts";
import { hostLabel } from "../../model/host-label.ts";
import { storedImageName } from "../../model/image-name.ts";
import type { ImagePull } from "../../model/interfaces/images.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { APP_PORT_NAME, selectPatches, type PatchDocument } from "../../model/patch/cluster-patch.ts";
import { pullSecretLogin } from "../../model/registry-credentials.ts";
import { usesDiscovery, withServiceLinks } from "../../model/service-discovery.ts";
import { withDefaultRequests } from "./default-resources.ts";
import { podUserFields, withPreStopDelay } from "./pod-fields-from-image.ts";
import { selectMerger, patchedTemplate, podPatches } from "./pod-patch.ts";
import {
  ANNOTATIONS,
  type ClusterObject,
  CONTAINER,
  FIELD_MANAGER,
  type JsonObject,
  LABELS,
  RESOURCE_KINDS,
  type ResourceKind,
} from "./resource-kinds.ts";

/** The SIGTERM delay, in seconds. It must exceed the one second that the Job controller takes to react to a pod change. */
const DELAY_S = 3;

/**
 * Delays SIGTERM for a release command, without shortening its grace period. If the pod is deleted, the Job controller then
 * sees the deletion while the command is still running, and fails the Job.
 *
 * Without the delay, a command that quickly exits with 0 on SIGTERM would complete its Job. If Slipway were down at that
 * time, it would later find no trace of the interruption.
 */
function withStopDelay<Template extends { readonly spec: JsonObject }>(template: Template): Template {
  const { spec } = template;
  const containers = (spec["containers"] as readonly JsonObject[]).map((container) => {
    if (container["name"] !== CONTAINER) return container;
    const lifecycle = container["lifecycle"] as JsonObject | undefined;
    const preStop = withPreStopDelay(lifecycle?.["preStop"] ?? { sleep: { seconds: DELAY_S } }, DELAY_S);
    return { ...container, lifecycle: { ...lifecycle, preStop } };
  });
  const terminationGracePeriodSeconds = Number(spec["terminationGracePeriodSeconds"]) + DELAY_S;
  return { ...template, spec: { ...spec, containers, terminationGracePeriodSeconds } };
}

/** A pod on a lost node is replaced after this many seconds. The Kubernetes default is five minutes. */
const LOST_NODE_S = 30;
/**
 * The maximum length of a name prefix. It leaves room for suffixes, because a Job's name is used as a label value and the
 * names of the Job's pods are a few characters longer.
 */
const NAME_LETTERS = 44;
const PORTS = { from: 20_000, count: 10_000 };

export interface RegionConfig {
  readonly region: string;
  /**
   * A stable secret of this Slipway installation. It is the HMAC key for all digests, so that they reveal nothing about
   * variables.
   */
  readonly identity: string;
  readonly graceMs: number;
}

/** A runnable part of a deployment: the web process, a worker, the release command or a `slipway run` command. */
export interface Workload {
  readonly name: string;
  readonly role: "web" | "worker" | "release" | "run";
  /** `spec.start` is this program's command line. */
  readonly spec: InstanceSpec;
}

export interface DesiredObject extends ClusterObject {
  readonly kind: ResourceKind;
}

export function regionDigest({ identity, region }: RegionConfig, ...parts: readonly unknown[]): string {
  return createHmac("sha256", identity)
    .update(JSON.stringify([region, ...parts]))
    .digest("hex")
    .slice(0, 16);
}

export function ownerLabel(site: RegionConfig): string {
  return regionDigest(site);
}

/** `mark` distinguishes the program from others with the same deployment and role. */
export function toWorkload(
  site: RegionConfig,
  spec: InstanceSpec,
  role: Workload["role"],
  mark = "",
): Workload {
  return { name: objectName(site, spec.deployment, spec.worker ?? role, role, mark), role, spec };
}

/**
 * Returns an object name. The digest suffix keeps names unique after truncation and sanitizing, and across Slipway
 * installations that share a namespace.
 */
function objectName(
  site: RegionConfig,
  deployment: string,
  what: string,
  ...more: readonly unknown[]
): string {
  const words = `${deployment}-${what}`.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
  const digest = regionDigest(site, deployment, what, ...more).slice(0, 8);
  return `${words.slice(0, NAME_LETTERS).replace(/-$/, "")}-${digest}`;
}

export function specVersion(site: RegionConfig, { image, start, variables }: InstanceSpec): string {
  return regionDigest(site, image, start, variables);
}

/**
 * Returns the configured port, or derives one from the deployment's name. Giving deployments different ports keeps requests
 * from reaching the wrong application when a pod IP address is reused.
 */
export function appPort({ port, cluster, deployment }: InstanceSpec): number {
  const number = createHmac("sha256", "port").update(deployment).digest().readUInt32BE();
  return port ?? cluster?.port ?? PORTS.from + (number % PORTS.count);
}

/** Returns a program's objects in the order in which they are applied. */
export function buildManifests(
  site: RegionConfig,
  program: Workload,
  pull: ImagePull,
): readonly DesiredObject[] {
  const secrets = buildSecrets(site, program.spec, pull);
  const template = buildTemplate(site, program, pull, secrets);
  const all = [
    secrets.variables,
    ...(secrets.pull ? [secrets.pull] : []),
    ...buildWorkload(site, program, template),
  ];
  return all.map((object) => {
    const annotations = { ...object.metadata.annotations, [ANNOTATIONS.digest]: regionDigest(site, object) };
    return { ...object, metadata: { ...object.metadata, annotations } };
  });
}

function buildLabels(site: RegionConfig, deployment: string): Readonly<Record<string, string>> {
  return {
    "app.kubernetes.io/managed-by": FIELD_MANAGER,
    [LABELS.owner]: ownerLabel(site),
    [LABELS.deployment]: deployment,
  };
}

function buildObject(
  kind: ResourceKind,
  metadata: ClusterObject["metadata"],
  content: object,
): DesiredObject {
  return { apiVersion: RESOURCE_KINDS[kind][0], kind, metadata, ...content } as DesiredObject;
}

/** Builds the Secrets, which all programs of a deployment share. */
function buildSecrets(site: RegionConfig, spec: InstanceSpec, { reference, credentials }: ImagePull) {
  const { deployment } = spec;
  const variables = withServiceLinks(spec.variables ?? {}, spec.cluster?.discovery, site.region);
  const secret = (name: string, type: string, texts: Readonly<Record<string, string>>): DesiredObject => {
    const data = Object.fromEntries(
      Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
    );
    return buildObject("Secret", { name, labels: buildLabels(site, deployment) }, { type, data });
  };
  const auth = pullSecretLogin(credentials);
  const auths = auth === undefined ? undefined : { [storedImageName(reference).registry ?? ""]: { auth } };
  return {
    variables: secret(objectName(site, deployment, "variables", variables), "Opaque", {
      PYTHONUNBUFFERED: "1",
      HOST: "0.0.0.0",
      ...variables,
    }),
    pull:
      auths &&
      secret(objectName(site, deployment, "pull"), "kubernetes.io/dockerconfigjson", {
        ".dockerconfigjson": JSON.stringify({ auths }),
      }),
  };
}

function buildTemplate(
  site: RegionConfig,
  program: Workload,
  pull: ImagePull,
  secrets: ReturnType<typeof buildSecrets>,
) {
  const { name, role, spec } = program;
  const isPersistent = role === "web" || role === "worker";
  const labels = {
    ...(usesDiscovery(spec.cluster?.discovery, site.region) && standardLabels(role, spec)),
    ...buildLabels(site, spec.deployment),
    [LABELS.program]: name,
    [LABELS.role]: role,
  };
  const annotations = {
    [ANNOTATIONS.version]: specVersion(site, spec),
    ...(spec.files !== undefined && { [ANNOTATIONS.environment]: spec.files }),
    ...(spec.worker !== undefined && { [ANNOTATIONS.worker]: spec.worker }),
  };
  const hasAccount = podPatches(program).some((each) => each.spec?.template?.spec?.serviceAccountName);
  const pod = {
    containers: [
      {
        ...buildContainer(site, program),
        image: pull.reference,
        envFrom: [{ secretRef: { name: secrets.variables.metadata.name } }],
      },
    ],
    ...(secrets.pull && { imagePullSecrets: [{ name: secrets.pull.metadata.name }] }),
    restartPolicy: isPersistent ? "Always" : "Never",
    terminationGracePeriodSeconds: Math.max(1, Math.ceil((spec.graceMs ?? site.graceMs) / 1_000)),
    // Keeps the program from being PID 1, which ignores SIGTERM unless it has a handler.
    shareProcessNamespace: true,
    enableServiceLinks: false,
    ...(!hasAccount && { automountServiceAccountToken: false }),
    securityContext: {
      seccompProfile: { type: "RuntimeDefault" },
      ...podUserFields(spec.cluster),
      ...(appPort(spec) < 1_024 && {
        sysctls: [{ name: "net.ipv4.ip_unprivileged_port_start", value: "0" }],
      }),
    },
    ...(isPersistent && {
      tolerations: ["not-ready", "unreachable"].map((state) => ({
        key: `node.kubernetes.io/${state}`,
        operator: "Exists",
        effect: "NoExecute",
        tolerationSeconds: LOST_NODE_S,
      })),
    }),
  };
  const patched = patchedTemplate(program, { metadata: { labels, annotations }, spec: pod }, appPort(spec));
  return withDefaultRequests(patched, spec, site.region);
}

function buildContainer({ region }: RegionConfig, { role, spec }: Workload): object {
  const { deployment, start, memoryBytes, cpus, health, protocol, host } = spec;
  const port = appPort(spec);
  // Escape "$", because Kubernetes expands $(NAME) and turns $$ into $.
  const command = containerCommand(start, spec.cluster).map((word) => word.split("$").join("$$"));
  const limits = {
    ...(memoryBytes !== undefined && { memory: String(memoryBytes) }),
    ...(cpus !== undefined && { cpu: `${Math.round(cpus * 1_000)}m` }),
  };
  const variables = { PORT: String(port), REGION: region, DEPLOYMENT: deployment };
  const question =
    health === undefined || protocol === "h2c"
      ? { tcpSocket: { port } }
      : { httpGet: { port, path: health, httpHeaders: [{ name: "Host", value: host }] } };
  return {
    name: CONTAINER,
    ...(command.length > 0 && { command }),
    env: Object.entries(variables).map(([name, value]) => ({ name, value })),
    ...(Object.keys(limits).length > 0 && { resources: { limits } }),
    terminationMessagePolicy: "FallbackToLogsOnError",
    ...(role === "web" && {
      ports: [{ name: APP_PORT_NAME, containerPort: port }],
      readinessProbe: { ...question, periodSeconds: 2, timeoutSeconds: 2 },
    }),
    ...(role === "run" && { stdin: true, stdinOnce: true }),
  };
}

function buildWorkload(
  site: RegionConfig,
  program: Workload,
  template: ReturnType<typeof buildTemplate>,
): readonly DesiredObject[] {
  const { name, role, spec } = program;
  const { count = 1, cluster, worker } = spec;
  if (role === "run") return [buildObject("Pod", { ...template.metadata, name }, { spec: template.spec })];
  const metadata = {
    name,
    labels: { ...buildLabels(site, spec.deployment), [LABELS.program]: name, [LABELS.role]: role },
  };
  const documents = (kind: PatchDocument["kind"]): readonly PatchDocument[] =>
    selectPatches(cluster?.patch ?? [], kind, role === "release" ? undefined : (worker ?? "web"));
  const patched = (kind: PatchDocument["kind"], content: object): DesiredObject =>
    documents(kind).reduce(
      (object, each) =>
        selectMerger(program)(object, {
          metadata: { ...each.metadata, name },
          spec: { ...each.spec, template: undefined },
        }) as DesiredObject,
      buildObject(kind, metadata, { spec: content }),
    );
  // A failed pod is not retried, because the command may have done part of its work.
  if (role === "release") return [patched("Job", { backoffLimit: 0, template: withStopDelay(template) })];
  const selector = { matchLabels: { [LABELS.program]: name } };
  const ifNeeded = (kind: PatchDocument["kind"], content: object): readonly DesiredObject[] =>
    documents(kind).length > 0 && count > 0 ? [patched(kind, content)] : [];
  const strategy = role === "worker" ? { type: "Recreate" } : { rollingUpdate: { maxUnavailable: 0 } };
  return [
    patched("Deployment", { replicas: count, selector, strategy, revisionHistoryLimit: 0, template }),
    ...ifNeeded("HorizontalPodAutoscaler", {
      scaleTargetRef: { apiVersion: RESOURCE_KINDS.Deployment[0], kind: "Deployment", name },
      minReplicas: count,
    }),
    ...ifNeeded("PodDisruptionBudget", { selector }),
  ];
}

/**
 * Returns the recommended Kubernetes labels for a program's pods. Omits every label that the patch sets for any process,
 * because a user's Service may select that label to reach only the web process.
 */
function standardLabels(role: string, spec: InstanceSpec): Readonly<Record<string, string>> {
  const { place = "", patch = [] } = spec.cluster ?? {};
  const [project = ""] = place.split("/");
  const labels = {
    "app.kubernetes.io/name": hostLabel(project),
    "app.kubernetes.io/instance": hostLabel(place),
    "app.kubernetes.io/version": spec.deployment,
    "app.kubernetes.io/component": hostLabel(spec.worker ?? role),
  };
  const patched = new Set(patch.flatMap((each) => Object.keys(each.spec?.template?.metadata?.labels ?? {})));
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !patched.has(name)));
}
