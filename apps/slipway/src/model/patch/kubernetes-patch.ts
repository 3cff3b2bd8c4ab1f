/**
 * Types and helpers for an application's patch, which customizes the Kubernetes objects that Slipway applies. The patch
 * parser is in `patch/`.
 */

import { TerminalError } from "@holdfast/sdk/v1";

import { isRecordLike } from "../as-record.ts";
import type { PATCH_KINDS, ContainerPatch, PodTemplatePatch } from "./allowed-fields.ts";

/** The patch file, next to slipway.json. Its documents become the "kubernetes" setting. */
export const K8S_PATCH_FILE = "slipway.kubernetes.yaml";
/** Name of the application's container in each pod. */
export const APP_CONTAINER_NAME = "app";
/** The annotation that names the container which kubectl uses by default. */
export const CONTAINER_ANNOTATION = "kubectl.kubernetes.io/default-container";
/** A placeholder for the deployed image in a container other than the application's. It is not a valid image name. */
export const IMAGE_PLACEHOLDER = "<app>";
/** Name of the application's port. Probes and hooks can use it even if the patch renames the port. */
export const APP_PORT_NAME = "web";
export const K8S_PROBE_FIELDS = ["livenessProbe", "readinessProbe", "startupProbe"] as const;
/** Application container fields that apply only to the web server. They would break a worker or a one-off command. */
export const WEB_ONLY_K8S_FIELDS = [...K8S_PROBE_FIELDS, "ports", "command", "args", "lifecycle"] as const;

const PROBLEMS_MAX = 50;

export type JsonRecord = Readonly<Record<string, unknown>>;

export interface K8sPatch {
  readonly kind: (typeof PATCH_KINDS)[number];
  /** `name` is a process name: "web" or the name of a worker. */
  readonly metadata?: { readonly name?: string; readonly labels?: object; readonly annotations?: object };
  readonly spec?: {
    readonly replicas?: number;
    readonly template?: {
      readonly metadata?: { readonly labels?: JsonRecord; readonly annotations?: JsonRecord };
      readonly spec?: PodTemplatePatch;
    };
  };
  /**
   * The other processes that this document also applies to. They get all of its fields except `WEB_ONLY_K8S_FIELDS`. "release"
   * stands for all one-off commands. Only Slipway sets this field.
   */
  readonly sharedWith?: readonly string[];
  /** True if the process does not receive Slipway's PORT. Only Slipway sets it. */
  readonly omitsPort?: boolean;
}

/** Returns the object at `path` in unvalidated input, or an empty object if there is none. */
export function objectAtPath(value: unknown, ...path: readonly string[]): JsonRecord {
  const found = path.reduce((each, name) => (isRecordLike(each) ? each[name] : undefined), value);
  return isRecordLike(found) ? found : {};
}

/** Returns the elements of an unvalidated array that are objects. Returns an empty array if `value` is not an array. */
export function objectsInArray(value: unknown): readonly JsonRecord[] {
  return Array.isArray(value) ? value.filter(isRecordLike) : [];
}

export function omit<Value extends object>(value: Value, names: readonly string[]): Value {
  return Object.fromEntries(Object.entries(value).filter(([name]) => !names.includes(name))) as Value;
}

/** Returns the documents' entries for the application's container, in merge order. */
export function containerPatches(documents: readonly K8sPatch[]): readonly ContainerPatch[] {
  return documents
    .flatMap(({ spec }) => spec?.template?.spec?.containers ?? [])
    .filter(({ name }) => name === APP_CONTAINER_NAME);
}

/**
 * Returns the documents of one kind that apply to a process, in order. An unnamed Deployment applies to all processes. An
 * unnamed autoscaler or disruption budget applies to the web process.
 */
export function selectPatches(
  patch: readonly K8sPatch[],
  kind: K8sPatch["kind"],
  process: string | undefined,
): readonly K8sPatch[] {
  const standard = kind === "Deployment" || kind === "Job" ? process : "web";
  return patch.filter(
    (each) =>
      each.kind === kind &&
      ((each.metadata?.name ?? standard) === process || each.sharedWith?.includes(process ?? "release")),
  );
}

/**
 * Creates the error for an invalid patch. `problems` and `notes` are complete sentences. `notes` warn in advance about
 * issues that a later check would report.
 */
export function k8sPatchError(problems: readonly string[], notes: readonly string[] = []): TerminalError {
  const omitted = problems.length - PROBLEMS_MAX;
  const lines = [...problems.slice(0, PROBLEMS_MAX), ...(omitted > 0 ? [`${omitted} more.`] : [])];
  const head =
    problems.length === 1
      ? `${K8S_PATCH_FILE}: ${problems[0]}`
      : [`${K8S_PATCH_FILE} has ${problems.length} problems:`, ...lines].join("\n- ");
  return new TerminalError([head, ...notes].join("\n"), { code: "settings_invalid", status: 400 });
}
