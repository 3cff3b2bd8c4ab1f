/** The kinds of objects that Slipway manages in a namespace, and the fields that it reads from them. */

import { APP_CONTAINER, type JsonObject } from "../../model/patch/cluster-patch.ts";

export { APP_CONTAINER as CONTAINER, type JsonObject } from "../../model/patch/cluster-patch.ts";

/** The API version and resource name of each kind, as used in URL paths. Objects are applied in this order. */
export const RESOURCE_KINDS = {
  Secret: ["v1", "secrets"],
  Deployment: ["apps/v1", "deployments"],
  HorizontalPodAutoscaler: ["autoscaling/v2", "horizontalpodautoscalers"],
  PodDisruptionBudget: ["policy/v1", "poddisruptionbudgets"],
  Job: ["batch/v1", "jobs"],
  Pod: ["v1", "pods"],
} as const;
export type ResourceKind = keyof typeof RESOURCE_KINDS;
export const MANAGED_KINDS = Object.keys(RESOURCE_KINDS) as readonly ResourceKind[];

/** The kinds that a patch may refer to. Slipway only reads these objects, except for the Secrets that it owns. */
export const GRANTED_KINDS = {
  Secret: RESOURCE_KINDS.Secret,
  ConfigMap: ["v1", "configmaps"],
  ServiceAccount: ["v1", "serviceaccounts"],
  PersistentVolumeClaim: ["v1", "persistentvolumeclaims"],
} as const;

const RESOURCES = {
  ...RESOURCE_KINDS,
  ...GRANTED_KINDS,
  Service: ["v1", "services"],
  LimitRange: ["v1", "limitranges"],
} as const;
export type KubernetesKind = keyof typeof RESOURCES;

export const FIELD_MANAGER = "slipway";

export const LABELS = {
  /** Identifies the Slipway installation and region. Objects without this label are never changed or deleted. */
  owner: "slipway/owner",
  deployment: "slipway/deployment",
  /** The name of the Deployment, Job or standalone pod that the object belongs to. */
  program: "slipway/program",
  /** "web", "worker", "release" or "run". */
  role: "slipway/role",
} as const;

export const ANNOTATIONS = {
  /** A digest of the object as Slipway applied it. */
  digest: "slipway/digest",
  /** A digest of the pod's image, command and variables. */
  version: "slipway/version",
  worker: "slipway/worker",
  environment: "slipway/environment",
  /** An autoscaler's temporarily raised minimum replica count. Set until its version receives traffic. */
  reserved: "slipway/reserved",
  /** The projects whose patches may refer to the object. Set by the cluster administrator. */
  grant: "slipway/for",
} as const;

export interface StatusCondition {
  readonly type: string;
  readonly status: string;
  readonly lastTransitionTime?: string;
  readonly reason?: string;
  readonly message?: string;
}

export interface TerminatedState {
  readonly exitCode: number;
  readonly reason?: string;
  /** The tail of the container's log, if the container failed. */
  readonly message?: string;
  readonly startedAt?: string;
  readonly finishedAt?: string;
}

export interface ContainerStatus {
  readonly name: string;
  readonly ready?: boolean;
  readonly started?: boolean;
  readonly restartCount: number;
  readonly state?: {
    readonly waiting?: { readonly reason?: string; readonly message?: string };
    readonly running?: { readonly startedAt?: string };
    readonly terminated?: TerminatedState;
  };
  readonly lastState?: { readonly terminated?: TerminatedState };
}

export interface ClusterObject {
  readonly metadata: {
    readonly name: string;
    readonly uid?: string;
    readonly resourceVersion?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    /** The time at which the deletion grace period ends. */
    readonly deletionTimestamp?: string;
    readonly deletionGracePeriodSeconds?: number;
    readonly ownerReferences?: readonly object[];
    readonly managedFields?: readonly {
      readonly manager: string;
      readonly operation?: string;
      readonly subresource?: string;
      readonly fieldsV1?: JsonObject;
    }[];
  };
  readonly spec?: JsonObject;
  readonly data?: JsonObject;
  readonly binaryData?: Readonly<Record<string, string>>;
  readonly status?: {
    readonly phase?: string;
    readonly reason?: string;
    readonly message?: string;
    readonly podIP?: string;
    readonly conditions?: readonly StatusCondition[];
    readonly containerStatuses?: readonly ContainerStatus[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
  };
}

export function resourcePath(namespace: string, kind: KubernetesKind, name?: string): string {
  const [version, plural] = RESOURCES[kind];
  const all = `/${version === "v1" ? "api" : "apis"}/${version}/namespaces/${namespace}/${plural}`;
  return name === undefined ? all : `${all}/${encodeURIComponent(name)}`;
}

export function getLabel({ metadata }: ClusterObject, label: keyof typeof LABELS): string {
  return metadata.labels?.[LABELS[label]] ?? "";
}

export function getAnnotation(
  { metadata }: ClusterObject,
  name: keyof typeof ANNOTATIONS,
): string | undefined {
  return metadata.annotations?.[ANNOTATIONS[name]];
}

export function getCondition(object: ClusterObject | undefined, type: string): StatusCondition | undefined {
  return object?.status?.conditions?.find((each) => each.type === type);
}

export function appContainerStatus(pod: ClusterObject | undefined): ContainerStatus | undefined {
  return pod?.status?.containerStatuses?.find(({ name }) => name === APP_CONTAINER);
}
