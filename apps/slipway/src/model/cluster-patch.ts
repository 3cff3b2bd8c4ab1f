/** What an application adds to the objects that Slipway applies in a cluster. */

import { TerminalError } from "@holdfast/sdk";
import { z } from "zod";

/** Beside slipway.json. Its documents become the setting "kubernetes". */
export const PATCH_FILE = "slipway.kubernetes.yaml";

const KINDS = ["Deployment", "Job", "HorizontalPodAutoscaler", "PodDisruptionBudget"] as const;
const LETTERS_MAX = 100_000;

const texts = z.record(
  z.string().regex(/^(?!slipway\/)/),
  z.string('has to be a text: write "1" for 1'),
  'is for texts whose names do not begin with "slipway/"',
);
/** The older way to say `appArmorProfile`, which nodes still obey. */
const annotations = texts.refine(
  (all) =>
    !Object.keys(all).some((name) => name.startsWith("container.apparmor.security.beta.kubernetes.io/")),
  'may not choose a profile of AppArmor: use "appArmorProfile"',
);
const metadata = z.strictObject({ labels: texts.optional(), annotations: annotations.optional() });
const free = z.unknown().optional();

/** An object with the fields `checked`, those of `names` with any value, and no others. */
function only<Checked extends z.ZodRawShape>(names: string, checked: Checked) {
  const others = Object.fromEntries(names.split(/\s+/).map((name) => [name, free]));
  return z.strictObject({ ...(others as object), ...z.object(checked).partial().shape });
}

const never = (value: boolean | string, what: string) => z.literal(value, `would ${what}`);
const profile = z.looseObject({ type: z.enum(["RuntimeDefault", "Localhost"]) });
const user = {
  runAsUser: z.int().min(1, "would be root"),
  seccompProfile: profile,
  appArmorProfile: profile,
};
const named = z.looseObject({ name: z.string() });
/** With a host, the node would send the request wherever it is told. */
const request = z.looseObject({ host: z.never("would let the node ask another host").optional() });
const action = z.looseObject({ httpGet: request.optional(), tcpSocket: request.optional() });

const container = only(
  "image imagePullPolicy command args workingDir resources resizePolicy restartPolicy volumeMounts",
  {
    name: z.string(),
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
      privileged: never(false, "give it the node"),
      allowPrivilegeEscalation: never(false, "let it become root"),
      capabilities: only("drop", { add: z.array(never("NET_BIND_SERVICE", "give it rights on the node")) }),
    }),
  },
)
  .refine(({ name }) => name !== undefined, 'needs a "name". That of the application is "app"')
  .refine((each) => each.name !== "app" || !("image" in each), "may not change the image of the application");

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

/** Only what is listed is taken, so a field that Kubernetes gets later opens nothing. */
const pod = only(
  `nodeSelector affinity tolerations topologySpreadConstraints priorityClassName runtimeClassName schedulerName
   dnsPolicy dnsConfig hostAliases shareProcessNamespace hostUsers`,
  {
    serviceAccountName: z.string(),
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
const document = z.discriminatedUnion(
  "kind",
  [
    z.strictObject({
      ...head,
      kind: z.literal("Deployment"),
      spec: only("minReadySeconds", { template }).optional(),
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
      spec: only("minReplicas metrics behavior", {}).extend({ maxReplicas: z.int("has to be a number") }),
    }),
    z.strictObject({
      ...head,
      kind: z.literal("PodDisruptionBudget"),
      spec: only("minAvailable maxUnavailable unhealthyPodEvictionPolicy", {}),
    }),
  ],
  `has to be one of ${KINDS.join(", ")}`,
);

export type PatchedPod = z.infer<typeof pod>;

export interface PatchDocument {
  readonly kind: (typeof KINDS)[number];
  /** Its `name` is that of a process: "web", or a worker's. */
  readonly metadata?: { readonly name?: string; readonly labels?: object; readonly annotations?: object };
  readonly spec?: { readonly template?: { readonly metadata?: object; readonly spec?: PatchedPod } };
}

/** @throws TerminalError "settings_invalid" with the path of the first field that a patch may not have. It quotes no value. */
export function readPatch(documents: unknown): readonly PatchDocument[] {
  if (!Array.isArray(documents)) throw invalidPatch("it has to be a list of documents");
  if (JSON.stringify(documents).length > LETTERS_MAX)
    throw invalidPatch(`it has more than ${LETTERS_MAX} letters`);
  for (const [index, each] of documents.entries()) {
    const [issue] = document.safeParse(each).error?.issues ?? [];
    if (issue === undefined) continue;
    const isUnknown = issue.code === "unrecognized_keys";
    const path = z.core.toDotPath([...issue.path, ...(isUnknown ? issue.keys.slice(0, 1) : [])]);
    const reason = isUnknown ? " is no field that a patch may set" : `: ${issue.message}`;
    throw invalidPatch(`in document ${index + 1}, ${path || "the whole"}${reason}`);
  }
  return documents as readonly PatchDocument[];
}

/** A document for a process that does not exist would be left out without a word, and with it a limit or a node selector. */
export function requireProcesses(patch: readonly PatchDocument[], processes: readonly string[]): void {
  const index = patch.findIndex(({ metadata: { name = "web" } = {} }) => !processes.includes(name));
  if (index >= 0)
    throw invalidPatch(
      `in document ${index + 1}, metadata.name has to be left out, or to be that of a process: ${processes.join(", ")}`,
    );
}

export function invalidPatch(reason: string): TerminalError {
  return new TerminalError(`${PATCH_FILE}: ${reason}.`, { code: "settings_invalid", status: 400 });
}
