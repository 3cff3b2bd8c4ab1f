/** Validates the documents of a patch. The validation needs neither the image nor the cluster, so it runs before the build. */

import { isRecordLike } from "../as-record.ts";
import { closestKnownName } from "../closest-name.ts";
import { forbiddenPatchFieldErrors, PATCH_KINDS } from "./allowed-fields.ts";
import {
  objectAtPath,
  k8sPatchError,
  type JsonRecord,
  objectsInArray,
  type K8sPatch,
} from "./kubernetes-patch.ts";
import { k8sPatchRefs } from "./kubernetes-references.ts";
import {
  findAppContainer,
  isFullK8sManifest,
  k8sManifestToPatch,
  type K8sPatchFindings,
} from "./manifest-to-patch.ts";

/** The maximum size of the documents as JSON. */
const CHARACTERS_MAX = 100_000;
export const K8S_PATCH_DEPTH_MAX = 50;
const DOCUMENTS_MAX = 500;
const OTHER_WORKLOADS = new Set(["StatefulSet", "DaemonSet", "ReplicaSet", "Rollout", "DeploymentConfig"]);

/** A document that Slipway applies. */
export interface ParsedPatchDoc {
  /** Identifies the document in messages. */
  readonly label: string;
  readonly source: JsonRecord;
  /** The translated document. Its `metadata.name` is still the name in the source. */
  readonly document: K8sPatch;
  readonly appName: unknown;
  readonly warnings: readonly string[];
}

export interface ParsedK8sPatch {
  readonly documents: readonly ParsedPatchDoc[];
  /** Objects that Slipway does not apply. */
  readonly skipped: readonly JsonRecord[];
}

/**
 * Returns the value to store for the "kubernetes" setting. Objects that Slipway does not apply are stripped of their
 * content, so that Secret data is never stored.
 *
 * @throws TerminalError "settings_invalid" that lists all problems.
 */
export function toStoredK8sPatch(value: unknown): readonly K8sPatch[] {
  const sources = listSources(value);
  readSources(sources);
  return sources as readonly K8sPatch[];
}

/** Validates and translates the documents of a patch. Throws the same errors as `toStoredK8sPatch`. */
export function parseK8sPatch(value: unknown): ParsedK8sPatch {
  return readSources(listSources(value));
}

function listSources(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw k8sPatchError(["the patch must be a list of documents."]);
  if (isDeeperThan(value, K8S_PATCH_DEPTH_MAX))
    throw k8sPatchError([`the patch is nested more than ${K8S_PATCH_DEPTH_MAX} levels deep.`]);
  const all = value.flatMap((each: unknown) => {
    const { kind, items } = objectAtPath(each);
    return typeof kind === "string" && kind.endsWith("List") && Array.isArray(items)
      ? (items as unknown[])
      : [each];
  });
  if (all.length > DOCUMENTS_MAX)
    throw k8sPatchError([`the patch has more than ${DOCUMENTS_MAX} documents. Keep only the application's.`]);
  const sources = all.map((each: unknown) => (isSkipped(each) ? toOutline(each) : each));
  if (JSON.stringify(sources).length > CHARACTERS_MAX)
    throw k8sPatchError([`the patch has more than ${CHARACTERS_MAX} characters as JSON. Shorten it.`]);
  return sources;
}

function isDeeperThan(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levels === 0 || Object.values(value).some((each) => isDeeperThan(each, levels - 1));
}

/**
 * Returns whether to skip a document. Complete objects of other kinds and standalone Jobs are skipped. A kind that looks
 * misspelled is not skipped, so that it is reported as an error.
 */
function isSkipped(value: unknown): value is JsonRecord {
  const { apiVersion, kind, metadata } = objectAtPath(value);
  if (typeof apiVersion !== "string" || typeof kind !== "string") return false;
  if (typeof objectAtPath(metadata)["name"] !== "string") return false;
  const long = PATCH_KINDS.filter((each) => each !== "Job");
  return (
    kind === "Job" || OTHER_WORKLOADS.has(kind) || closestKnownName(kind.slice(0, 63), long) === undefined
  );
}

function toOutline({ apiVersion, kind, metadata, spec }: JsonRecord): JsonRecord {
  const { selector = {}, ports = [] } = objectAtPath(spec);
  const head = { apiVersion, kind, metadata: { name: objectAtPath(metadata)["name"] } };
  return kind === "Service" ? { ...head, spec: { selector, ports } } : head;
}

function readSources(sources: readonly unknown[]): ParsedK8sPatch {
  const sidecars = new Set(
    sources
      .flatMap((each) => objectsInArray(objectAtPath(each, "spec", "template", "spec")["containers"]))
      .filter(({ image }) => image !== undefined)
      .map(({ name }) => name),
  );
  const hasDeployment = sources.some((each) => objectAtPath(each)["kind"] === "Deployment");
  const problems: string[] = [];
  const documents: ParsedPatchDoc[] = [];
  for (const [index, source] of sources.entries()) {
    const label = formatLabel(source, index);
    const findings: K8sPatchFindings = { problems: [], warnings: [] };
    if (!isRecordLike(source)) findings.problems.push("the document must be an object with a kind.");
    else if (!isSkipped(source)) {
      const document = k8sManifestToPatch(source, sidecars, findings) as unknown as K8sPatch;
      findings.problems.push(...forbiddenPatchFieldErrors(document));
      const appName = findAppContainer(source, sidecars)?.["name"];
      documents.push({ label, source, document, appName, warnings: findings.warnings });
    } else if (!hasDeployment && OTHER_WORKLOADS.has(String(source["kind"])))
      findings.problems.push(
        "Slipway runs applications as Deployments. Convert this object to a Deployment.",
      );
    problems.push(...findings.problems.map((problem) => `${label}: ${problem}`));
  }
  if (problems.length > 0) throw k8sPatchError(problems, k8sPatchHints(documents));
  return { documents, skipped: sources.filter(isSkipped) };
}

function formatLabel(source: unknown, index: number): string {
  const { kind, metadata } = objectAtPath(source);
  const { name } = objectAtPath(metadata);
  return typeof kind === "string" && typeof name === "string"
    ? formatKindAndName({ kind, name })
    : `document ${index + 1}`;
}

/** Formats an object's kind and name for messages. Quotes text that is not a plain name. */
export function formatKindAndName({
  kind,
  name,
}: Readonly<Partial<Record<"kind" | "name", unknown>>>): string {
  return [kind, name]
    .map((word) => (typeof word === "string" && /^[\w.-]+$/.test(word) ? word : JSON.stringify(word)))
    .join(" ");
}

/** Returns notes about requirements that only later checks can verify, so that the user can fix everything in one round. */
export function k8sPatchHints(documents: readonly ParsedPatchDoc[]): readonly string[] {
  const references = k8sPatchRefs(documents.map(({ document }) => document)).map(formatKindAndName);
  const notes: string[] = [];
  if (documents.filter(({ source }) => isFullK8sManifest(source)).length > 1)
    notes.push(
      'Also check that each Deployment except the server has the name of a worker under "processes" in slipway.json.',
    );
  if (references.length > 0)
    notes.push(
      `Also check that these objects exist in the region's namespace, and that their annotation slipway/for includes this project: ${references.join(", ")}.`,
    );
  return notes;
}
