/** The fields that a patch may set. The table in docs/slipway/kubernetes-manifests.md lists the same fields. */

import { z } from "zod";

export const PATCH_KINDS = ["Deployment", "Job", "HorizontalPodAutoscaler", "PodDisruptionBudget"] as const;
/** These maximums match those of "instances" and "grace" in slipway.json. */
const REPLICAS_MAX = 20;
const GRACE_S_MAX = 3_600;

const texts = z.record(
  z.string().regex(/^(?!slipway\/)/),
  z.string('must be a string. Write "1" instead of 1'),
  'must be a map of strings whose keys do not begin with "slipway/"',
);
/** Rejects the legacy AppArmor annotation. `appArmorProfile` has replaced it, but nodes still honor it. */
const annotations = texts.refine(
  (all) =>
    !Object.keys(all).some((name) => name.startsWith("container.apparmor.security.beta.kubernetes.io/")),
  'must not select an AppArmor profile. Use "appArmorProfile"',
);
const metadata = z.strictObject({ labels: texts.optional(), annotations: annotations.optional() });
const free = z.unknown().optional();

/**
 * Returns a schema for an object that allows the validated fields in `checked`, the fields in `names` with any value, and
 * nothing else.
 */
function only<Checked extends z.ZodRawShape>(names: string, checked: Checked) {
  const others = Object.fromEntries(names.split(/\s+/).map((name) => [name, free]));
  return z.strictObject({ ...(others as object), ...z.object(checked).partial().shape });
}

const never = (value: boolean | string, what: string) => z.literal(value, `would ${what}. Remove it`);
const profile = z.looseObject({
  type: z.enum(["RuntimeDefault", "Localhost"], "must be RuntimeDefault or Localhost"),
});
const user = {
  runAsUser: z.int().min(1, "would run the container as root. Remove it, or use another user ID"),
  seccompProfile: profile,
  appArmorProfile: profile,
};
const upTo = (max: number) => {
  const error = `must be a whole number from 0 to ${max}`;
  return z.int(error).min(0, error).max(max, error);
};
const named = z.looseObject({ name: z.string() });
/** Reject `host`, which would make the node send the request to an arbitrary host. */
const request = z.looseObject({
  host: z.never("would make the node contact another host. Remove it").optional(),
});
const action = z.looseObject({ httpGet: request.optional(), tcpSocket: request.optional() });

const container = only(
  "image imagePullPolicy command args workingDir resources resizePolicy restartPolicy volumeMounts terminationMessagePath",
  {
    env: z.array(
      only("value", {
        name: z.string(),
        valueFrom: only("fieldRef resourceFieldRef", { secretKeyRef: named, configMapKeyRef: named }),
      }),
    ),
    envFrom: z.array(only("prefix", { secretRef: named, configMapRef: named })),
    ports: z.array(only("name containerPort protocol", {})),
    livenessProbe: action,
    readinessProbe: action,
    startupProbe: action,
    lifecycle: only("stopSignal", { postStart: action, preStop: action }),
    securityContext: only("runAsGroup runAsNonRoot readOnlyRootFilesystem", {
      ...user,
      privileged: never(false, "give the container full access to the node"),
      allowPrivilegeEscalation: never(false, "let the container become root"),
      capabilities: only("drop", {
        add: z.array(never("NET_BIND_SERVICE", "give the container privileges on the node")),
      }),
    }),
  },
).extend({ name: z.string('is required. The application\'s container is named "app"') });

const volume = only("name emptyDir downwardAPI", {
  secret: z.looseObject({ secretName: z.string() }),
  configMap: named,
  persistentVolumeClaim: z.looseObject({ claimName: z.string() }),
  projected: only("defaultMode", {
    sources: z.array(
      only("downwardAPI", { secret: named, configMap: named, serviceAccountToken: z.looseObject({}) }),
    ),
  }),
});

/** The allowed pod fields. This is an allowlist, so that fields added in later Kubernetes releases are rejected by default. */
const pod = only(
  `nodeSelector affinity tolerations topologySpreadConstraints priorityClassName runtimeClassName schedulerName
   dnsPolicy dnsConfig hostAliases shareProcessNamespace hostUsers enableServiceLinks hostname os`,
  {
    serviceAccountName: z.string(),
    terminationGracePeriodSeconds: upTo(GRACE_S_MAX),
    automountServiceAccountToken: z.boolean(),
    imagePullSecrets: z.array(named),
    containers: z.array(container),
    initContainers: z.array(container),
    volumes: z.array(volume),
    securityContext: only("runAsGroup runAsNonRoot fsGroup fsGroupChangePolicy supplementalGroups", user),
  },
);

const template = z.strictObject({ metadata: metadata.optional(), spec: pod.optional() });
const head = {
  apiVersion: z.string().optional(),
  metadata: metadata.extend({ name: z.string().optional() }).optional(),
};
export const k8sPatchSchema = z.discriminatedUnion(
  "kind",
  [
    z.strictObject({
      ...head,
      kind: z.literal("Deployment"),
      spec: only("minReadySeconds", { template, replicas: upTo(REPLICAS_MAX) }).optional(),
    }),
    z.strictObject({
      ...head,
      kind: z.literal("Job"),
      metadata: metadata.optional(),
      spec: only("activeDeadlineSeconds", { template }).optional(),
    }),
    z.strictObject({
      ...head,
      kind: z.literal("HorizontalPodAutoscaler"),
      spec: only("minReplicas metrics behavior", {}).extend({ maxReplicas: z.int("must be a whole number") }),
    }),
    z.strictObject({
      ...head,
      kind: z.literal("PodDisruptionBudget"),
      spec: only("minAvailable maxUnavailable unhealthyPodEvictionPolicy", {}),
    }),
  ],
  `must be one of ${PATCH_KINDS.join(", ")}`,
);

export type PodTemplatePatch = z.infer<typeof pod>;

export type ContainerPatch = z.infer<typeof container>;

const NODE_ACCESS = "because it gives access to the node. Remove it";
const CLAIM_INSTEAD = "Use a persistentVolumeClaim or an emptyDir";
/** Advice for rejected fields that are common in manifests. Each value completes the sentence "… is not allowed, …". */
const ADVICE: ReadonlyMap<string, string> = new Map([
  ...["hostNetwork", "hostPID", "hostIPC", "hostPort", "hostIP"].map((name) => [name, NODE_ACCESS] as const),
  ["hostPath", `because it gives access to the node. ${CLAIM_INSTEAD}`],
  ...["csi", "nfs", "ephemeral"].map(
    (name) => [name, `because Slipway cannot check who may use the volume. ${CLAIM_INSTEAD}`] as const,
  ),
  ["nodeName", "because it bypasses the scheduler. Use nodeSelector"],
  ["priority", "because the cluster computes it. Use priorityClassName"],
  ["paused", "because a paused Deployment starts no pods. Remove it"],
]);

/** Returns one message for each field in the document that a patch may not set. The messages never quote values. */
export function forbiddenPatchFieldErrors(document: unknown): readonly string[] {
  return (k8sPatchSchema.safeParse(document).error?.issues ?? []).flatMap((issue) => {
    if (issue.code !== "unrecognized_keys")
      return [`${z.core.toDotPath(issue.path) || "the document"}: ${issue.message}.`];
    return issue.keys.map((key) => {
      const advice =
        ADVICE.get(key) ?? "because Slipway does not support it. Check its spelling, or remove it";
      return `${z.core.toDotPath([...issue.path, key])} is not allowed, ${advice}.`;
    });
  });
}
