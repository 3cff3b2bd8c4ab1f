/**
 * Checks grants. A patch may use an object in the namespace only if the cluster administrator has granted that object to the
 * project. Anyone who can push a branch can write a pull request's patch, so such a patch needs a grant that includes it explicitly.
 */

import { shellQuote } from "@holdfast/ui/text";

import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { K8S_PATCH_FILE } from "../../model/patch/kubernetes-patch.ts";
import { k8sPatchRefs, type K8sObjectReference } from "../../model/patch/kubernetes-references.ts";
import { ignoreK8sNotFound } from "./cluster-api.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { k8sAnnotation, K8S_ANNOTATIONS, type K8sObject } from "./resource-kinds.ts";

/**
 * Matches any valid object name. A valid name cannot start with "-", so it is safe to include in a suggested kubectl
 * command.
 */
const OBJECT_NAME = /^[a-z0-9][a-z0-9.-]{0,252}$/;

export interface MissingK8sObjectGrant extends K8sObjectReference {
  /** The user-facing message. It has no final period, because it usually ends with a command. */
  readonly reason: string;
}

export interface K8sGrantCheckResult {
  readonly missing: readonly MissingK8sObjectGrant[];
  /** Optional objects that do not exist. They need no grant, provided that `maskMissingK8sRefs` is applied to the pods. */
  readonly absent: readonly K8sObjectReference[];
}

/**
 * Parses an object's grant annotation: a comma-separated list of projects, environments ("shop/production"), a project's pull
 * requests ("shop:pull-requests") or "*".
 */
function parseGrantees(grant: string | undefined): readonly string[] {
  return grant?.match(/[^\s,]+/g) ?? [];
}

/** No project or environment has a colon in its name, so this grantee cannot mean anything else. */
function pullRequestGrantee(target: string): string {
  return `${target.split("/")[0]}:pull-requests`;
}

export function grantListCoversEnvironment(
  grant: string | undefined,
  target: string,
  isPullRequest = false,
): boolean {
  const [project] = target.split("/");
  const accepted = isPullRequest ? [target, pullRequestGrantee(target)] : [target, project, "*"];
  return parseGrantees(grant).some((each) => accepted.includes(each));
}

function pullRequestAdvice(target: string): string {
  return ` Grants to a whole project or to "*" exclude code from pull requests. To include all pull requests, and thereby anyone who can push a branch, grant the object to ${pullRequestGrantee(target)}.`;
}

export async function checkPatchRefGrants(
  namespace: K8sNamespaceCache,
  { cluster }: InstanceSpec,
  signal?: AbortSignal,
): Promise<K8sGrantCheckResult> {
  const { patch = [], place = "", isPullRequest = false } = cluster ?? {};
  const missing: MissingK8sObjectGrant[] = [];
  const absent: K8sObjectReference[] = [];
  for (const { kind, name, isOptional } of k8sPatchRefs(patch)) {
    if (!OBJECT_NAME.test(name)) {
      const reason = `${K8S_PATCH_FILE} names the ${kind} ${JSON.stringify(name)}. Use a name that consists of lowercase letters, digits, "-" and "."`;
      missing.push({ kind, name, reason });
      continue;
    }
    const object = await namespace.api
      .call<K8sObject>(namespace.pathOf(kind, name), { ...(signal && { signal }) })
      .catch(ignoreK8sNotFound);
    if (object === undefined && isOptional === true) {
      absent.push({ kind, name });
      continue;
    }
    const grant = object && k8sAnnotation(object, "grant");
    if (grantListCoversEnvironment(grant, place, isPullRequest)) continue;
    // Suggest a value that keeps the existing grantees and adds only this environment, so that the project's previews do not
    // get access.
    const wider = `${K8S_ANNOTATIONS.grant}=${[...parseGrantees(grant), place].join(",")}`;
    const words = [
      "kubectl",
      "-n",
      namespace.name,
      "annotate",
      "--overwrite",
      kind.toLowerCase(),
      name,
      wider,
    ];
    const reason = `${K8S_PATCH_FILE} names the ${kind} ${name}, which does not exist or is not granted to ${place}.${isPullRequest ? pullRequestAdvice(place) : ""} Remove it from the patch, or ask the cluster's administrator to create it if necessary and to run: ${words.map(shellQuote).join(" ")}`;
    missing.push({ kind, name, reason });
  }
  return { missing, absent };
}
