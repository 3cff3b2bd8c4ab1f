/** Builds the objects that Slipway applies for each program of a deployment. This module makes no requests to the cluster. */

import { createHmac } from "node:crypto";

import { containerCommand } from "../../model/container-command.ts";
import { toDnsLabel } from "../../model/dns-label.ts";
import { parseStoredImageName } from "../../model/image-name.ts";
import type { ImagePullSpec } from "../../model/interfaces/images.ts";
import type { InstanceSpec, ScheduledRun } from "../../model/interfaces/region.ts";
import { APP_PORT_NAME, selectPatches, type K8sPatch } from "../../model/patch/kubernetes-patch.ts";
import { k8sPatchRefs } from "../../model/patch/kubernetes-references.ts";
import { encodePullSecretLogin } from "../../model/registry-credentials.ts";
import { usesServiceDiscovery, withK8sServiceUrls } from "../../model/service-discovery.ts";
import { withDefaultRequests } from "./default-resources.ts";
import { withLivenessProbe } from "./liveness-probe.ts";
import { podUserFields, withPreStopDelay } from "./pod-fields-from-image.ts";
import { selectPatchMerger, patchedTemplate, podPatches } from "./pod-patch.ts";
import {
  K8S_ANNOTATIONS,
  type K8sObject,
  CONTAINER,
  FIELD_MANAGER,
  type JsonRecord,
  isJobRole,
  K8S_LABELS,
  type K8sProgramRole,
  MANAGED_K8S_RESOURCES,
  type ManagedK8sKind,
} from "./resource-kinds.ts";

/** The SIGTERM delay, in seconds. It must exceed the one second that the Job controller takes to react to a pod change. */
const DELAY_S = 3;

/**
 * Delays SIGTERM for a Job's command, without shortening its grace period. If the pod is deleted, the Job controller then
 * sees the deletion while the command is still running, and fails the Job.
 *
 * Without the delay, a command that quickly exits with 0 on SIGTERM would complete its Job. If Slipway were down at that
 * time, it would later find no trace of the interruption.
 */
function withStopDelay<Template extends { readonly spec: JsonRecord }>(template: Template): Template {
  const { spec } = template;
  const containers = (spec["containers"] as readonly JsonRecord[]).map((container) => {
    if (container["name"] !== CONTAINER) return container;
    const lifecycle = container["lifecycle"] as JsonRecord | undefined;
    const preStop = withPreStopDelay(lifecycle?.["preStop"] ?? { sleep: { seconds: DELAY_S } }, DELAY_S);
    return { ...container, lifecycle: { ...lifecycle, preStop } };
  });
  const terminationGracePeriodSeconds = Number(spec["terminationGracePeriodSeconds"]) + DELAY_S;
  return { ...template, spec: { ...spec, containers, terminationGracePeriodSeconds } };
}

/**
 * A scheduled command's Job enforces the timeout this many seconds after Slipway would. The Job deletes its pod, whose status
 * Slipway needs to explain why a command never started.
 */
const DEADLINE_MARGIN_S = 3;
/** A pod on a lost node is replaced after this many seconds. The Kubernetes default is five minutes. */
const LOST_NODE_S = 30;
/**
 * The maximum length of a name prefix. It leaves room for suffixes, because a Job's name is used as a label value and the
 * names of the Job's pods are a few characters longer.
 */
const NAME_LETTERS = 44;
/** A command is never retried, so its pod asks Karpenter and the Cluster Autoscaler not to evict it. A patch can override these. */
const NO_EVICTION_ANNOTATIONS = {
  "karpenter.sh/do-not-disrupt": "true",
  "cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
};
const PORTS = { from: 20_000, count: 10_000 };

export interface K8sRegionConfig {
  readonly region: string;
  /**
   * A stable secret of this Slipway installation. It is the HMAC key for all digests, so that they reveal nothing about
   * variables.
   */
  readonly identity: string;
  readonly graceMs: number;
}

/** A runnable part of a deployment. */
export interface K8sWorkload {
  readonly name: string;
  readonly role: K8sProgramRole;
  /** `spec.start` is this program's command line. */
  readonly spec: InstanceSpec;
  /** Set if the role is "scheduled". */
  readonly scheduled?: Pick<ScheduledRun, "name" | "variables"> & {
    readonly secondsLeft: number;
    readonly keepsFiles: boolean;
  };
}

export interface DesiredK8sObject extends K8sObject {
  readonly kind: ManagedK8sKind;
}

export function regionScopedHash(
  { identity, region }: K8sRegionConfig,
  ...parts: readonly unknown[]
): string {
  return createHmac("sha256", identity)
    .update(JSON.stringify([region, ...parts]))
    .digest("hex")
    .slice(0, 16);
}

export function k8sOwnerLabelValue(site: K8sRegionConfig): string {
  return regionScopedHash(site);
}

/** `mark` distinguishes the program from others with the same deployment and role. */
export function toK8sWorkload(
  site: K8sRegionConfig,
  spec: InstanceSpec,
  role: K8sWorkload["role"],
  mark = "",
): K8sWorkload {
  return { name: objectName(site, spec.deployment, spec.worker ?? role, role, mark), role, spec };
}

export function scheduledJobName(site: K8sRegionConfig, deployment: string, runId: string): string {
  return objectName(site, deployment, "scheduled", runId);
}

export function toScheduledWorkload(
  site: K8sRegionConfig,
  spec: InstanceSpec,
  run: ScheduledRun,
  now: number,
): K8sWorkload {
  const { id, name, command, variables, deadline, keepsFiles = usesVolumeClaim(spec) } = run;
  const secondsLeft = Math.max(0, Math.ceil((deadline - now) / 1_000));
  return {
    name: scheduledJobName(site, spec.deployment, id),
    role: "scheduled",
    spec: { ...spec, start: command },
    scheduled: { name, variables, secondsLeft, keepsFiles },
  };
}

export function usesVolumeClaim(spec: InstanceSpec | undefined): boolean {
  return k8sPatchRefs(spec?.cluster?.patch ?? []).some(({ kind }) => kind === "PersistentVolumeClaim");
}

/**
 * Returns an object name. The digest suffix keeps names unique after truncation and sanitizing, and across Slipway
 * installations that share a namespace.
 */
function objectName(
  site: K8sRegionConfig,
  deployment: string,
  what: string,
  ...more: readonly unknown[]
): string {
  const words = `${deployment}-${what}`.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
  const digest = regionScopedHash(site, deployment, what, ...more).slice(0, 8);
  return `${words.slice(0, NAME_LETTERS).replace(/-$/, "")}-${digest}`;
}

export function specHash(site: K8sRegionConfig, { image, start, variables }: InstanceSpec): string {
  return regionScopedHash(site, image, start, variables);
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
export function buildK8sManifests(
  site: K8sRegionConfig,
  program: K8sWorkload,
  pull: ImagePullSpec,
): readonly DesiredK8sObject[] {
  const secrets = buildSecrets(site, program.spec, pull);
  const template = buildTemplate(site, program, pull, secrets);
  const all = [
    secrets.variables,
    ...(secrets.pull ? [secrets.pull] : []),
    ...buildWorkload(site, program, template),
  ];
  return all.map((object) => {
    const annotations = {
      ...object.metadata.annotations,
      [K8S_ANNOTATIONS.digest]: regionScopedHash(site, object),
    };
    return { ...object, metadata: { ...object.metadata, annotations } };
  });
}

function buildLabels(site: K8sRegionConfig, deployment: string): Readonly<Record<string, string>> {
  return {
    "app.kubernetes.io/managed-by": FIELD_MANAGER,
    [K8S_LABELS.owner]: k8sOwnerLabelValue(site),
    [K8S_LABELS.deployment]: deployment,
  };
}

function buildObject(
  kind: ManagedK8sKind,
  metadata: K8sObject["metadata"],
  content: object,
): DesiredK8sObject {
  return { apiVersion: MANAGED_K8S_RESOURCES[kind][0], kind, metadata, ...content } as DesiredK8sObject;
}

/** Builds the Secrets, which all programs of a deployment share. */
function buildSecrets(site: K8sRegionConfig, spec: InstanceSpec, { reference, credentials }: ImagePullSpec) {
  const { deployment } = spec;
  const variables = withK8sServiceUrls(spec.variables ?? {}, spec.cluster?.discovery, site.region);
  const secret = (name: string, type: string, texts: Readonly<Record<string, string>>): DesiredK8sObject => {
    const data = Object.fromEntries(
      Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
    );
    return buildObject("Secret", { name, labels: buildLabels(site, deployment) }, { type, data });
  };
  const auth = encodePullSecretLogin(credentials);
  const auths =
    auth === undefined ? undefined : { [parseStoredImageName(reference).registry ?? ""]: { auth } };
  return {
    variables: secret(objectName(site, deployment, "variables", variables), "Opaque", {
      PYTHONUNBUFFERED: "1",
      HOST: "0.0.0.0",
      // The Secret's name does not depend on these, so a change updates the Secret in place and restarts no pod.
      ...spec.identity?.current(),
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
  site: K8sRegionConfig,
  program: K8sWorkload,
  pull: ImagePullSpec,
  secrets: ReturnType<typeof buildSecrets>,
) {
  const { name, role, spec } = program;
  const isPersistent = role === "web" || role === "worker";
  const labels = {
    ...(usesServiceDiscovery(spec.cluster?.discovery, site.region) && standardLabels(role, spec)),
    ...buildLabels(site, spec.deployment),
    [K8S_LABELS.program]: name,
    [K8S_LABELS.role]: role,
  };
  const annotations = {
    [K8S_ANNOTATIONS.version]: specHash(site, spec),
    ...(spec.files !== undefined && { [K8S_ANNOTATIONS.environment]: spec.files }),
    ...(spec.worker !== undefined && { [K8S_ANNOTATIONS.worker]: spec.worker }),
    ...scheduleAnnotations(program),
    ...(isJobRole(role) && NO_EVICTION_ANNOTATIONS),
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
  const probed = role === "web" ? withLivenessProbe(patched, spec, appPort(spec)) : patched;
  return withDefaultRequests(probed, spec, site.region);
}

function scheduleAnnotations({ scheduled, spec: { files } }: K8sWorkload): Readonly<Record<string, string>> {
  if (scheduled === undefined) return {};
  return {
    [K8S_ANNOTATIONS.schedule]: scheduled.name,
    ...(scheduled.keepsFiles && files !== undefined && { [K8S_ANNOTATIONS.files]: files }),
  };
}

/** Kubernetes expands $(NAME) in commands and variables, and turns $$ into $. */
function escapeDollars(text: string): string {
  return text.split("$").join("$$");
}

function buildContainer({ region }: K8sRegionConfig, { role, spec, scheduled }: K8sWorkload): object {
  const { deployment, start, memoryBytes, cpus, health, protocol, host } = spec;
  const port = appPort(spec);
  const command = containerCommand(start, spec.cluster).map(escapeDollars);
  const limits = {
    ...(memoryBytes !== undefined && { memory: String(memoryBytes) }),
    ...(cpus !== undefined && { cpu: `${Math.round(cpus * 1_000)}m` }),
  };
  const variables = { ...scheduled?.variables, PORT: String(port), REGION: region, DEPLOYMENT: deployment };
  const question =
    health === undefined || protocol === "h2c"
      ? { tcpSocket: { port } }
      : { httpGet: { port, path: health, httpHeaders: [{ name: "Host", value: host }] } };
  return {
    name: CONTAINER,
    ...(command.length > 0 && { command }),
    env: Object.entries(variables).map(([name, value]) => ({ name, value: escapeDollars(value) })),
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
  site: K8sRegionConfig,
  program: K8sWorkload,
  template: ReturnType<typeof buildTemplate>,
): readonly DesiredK8sObject[] {
  const { name, role, spec, scheduled } = program;
  const { count = 1, cluster, worker } = spec;
  if (role === "run") return [buildObject("Pod", { ...template.metadata, name }, { spec: template.spec })];
  const metadata = {
    name,
    labels: { ...buildLabels(site, spec.deployment), [K8S_LABELS.program]: name, [K8S_LABELS.role]: role },
    ...(scheduled && { annotations: scheduleAnnotations(program) }),
  };
  const documents = (kind: K8sPatch["kind"]): readonly K8sPatch[] =>
    selectPatches(cluster?.patch ?? [], kind, isJobRole(role) ? undefined : (worker ?? "web"));
  const patched = (kind: K8sPatch["kind"], content: object): DesiredK8sObject =>
    documents(kind).reduce(
      (object, each) =>
        selectPatchMerger(program)(object, {
          metadata: { ...each.metadata, name },
          spec: { ...each.spec, template: undefined },
        }) as DesiredK8sObject,
      buildObject(kind, metadata, { spec: content }),
    );
  if (isJobRole(role)) {
    // A failed or deleted pod is not replaced, because the command may have done part of its work.
    const job = patched("Job", { backoffLimit: 0, template: withStopDelay(template) });
    if (scheduled === undefined) return [job];
    return [
      { ...job, spec: { ...job.spec, activeDeadlineSeconds: scheduled.secondsLeft + DEADLINE_MARGIN_S } },
    ];
  }
  const selector = { matchLabels: { [K8S_LABELS.program]: name } };
  const ifNeeded = (kind: K8sPatch["kind"], content: object): readonly DesiredK8sObject[] =>
    documents(kind).length > 0 && count > 0 ? [patched(kind, content)] : [];
  const strategy = role === "worker" ? { type: "Recreate" } : { rollingUpdate: { maxUnavailable: 0 } };
  return [
    patched("Deployment", { replicas: count, selector, strategy, revisionHistoryLimit: 0, template }),
    ...ifNeeded("HorizontalPodAutoscaler", {
      scaleTargetRef: { apiVersion: MANAGED_K8S_RESOURCES.Deployment[0], kind: "Deployment", name },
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
    "app.kubernetes.io/name": toDnsLabel(project),
    "app.kubernetes.io/instance": toDnsLabel(place),
    "app.kubernetes.io/version": spec.deployment,
    "app.kubernetes.io/component": toDnsLabel(spec.worker ?? role),
  };
  const patched = new Set(patch.flatMap((each) => Object.keys(each.spec?.template?.metadata?.labels ?? {})));
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !patched.has(name)));
}
