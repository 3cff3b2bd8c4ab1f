/** One entry of the `kubernetes` setting: a region that is a namespace in a cluster. */

import { homedir } from "node:os";
import { resolve } from "node:path";

import { isRecordLike } from "../../model/as-record.ts";
import { closestKnownName } from "../../model/closest-name.ts";
import type { ResourceRequests } from "../../model/interfaces/region.ts";

export interface K8sClusterSettings {
  readonly name: string;
  readonly namespace: string;
  /** If undefined, Slipway uses the cluster that it runs in, with its pod's service account. */
  readonly kubeconfig?: string;
  /** Defaults to the kubeconfig's only context. */
  readonly context?: string;
  /** The time a pod has to be scheduled and pull its image, in seconds. */
  readonly rolloutTimeout?: number;
  /** Set if the region has edge replicas. With "both", Slipway's own edge proxy also serves the region's pods. */
  readonly edge?: "replicated" | "both";
  /** Replaces the default resource requests of new deployments. An empty object disables them. */
  readonly requests?: ResourceRequests;
}

const KEYS = ["namespace", "kubeconfig", "context", "rolloutTimeout", "edge", "requests"];
const QUANTITIES = new Map([
  ["cpu", /^(?:\d+m|\d+(?:\.\d{1,3})?)$/],
  ["memory", /^\d+(?:\.\d+)?(?:[kMGT]|[KMGT]i)$/],
]);
export const REGION_NAME_PATTERN = /^[a-z][a-z0-9-]{0,30}$/;
export const K8S_NAMESPACE_PATTERN = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const ROLLOUT_S_MAX = 86_400;
const EXAMPLE = '{ "eu": { "kubeconfig": "eu.yaml", "namespace": "apps" } }';

/**
 * Parses the `kubernetes` setting. Relative paths are resolved against `from`. A leading "~/" is expanded here, because a
 * shell does not expand it inside JSON.
 *
 * @throws Error whose message is meant to follow the setting's name. It never quotes a value, which could be a misplaced
 * token.
 */
export function parseK8sClusterSettings(value: unknown, from: string): readonly K8sClusterSettings[] {
  if (!isRecordLike(value)) throw new Error(`must be an object keyed by region name, such as ${EXAMPLE}`);
  return Object.entries(value).map(([name, input]) => {
    const fault = (reason: string): Error =>
      new Error(`has an invalid region ${JSON.stringify(name)}: ${reason}`);
    if (!REGION_NAME_PATTERN.test(name) || name === "build")
      throw fault(
        'the name must consist of lowercase letters, digits and hyphens, such as "eu-1", and cannot be "build"',
      );
    if (!isRecordLike(input)) throw fault(`the region must be an object, as in ${EXAMPLE}`);
    const other = Object.keys(input).find((key) => !KEYS.includes(key));
    if (other !== undefined) {
      const known = closestKnownName(other, KEYS) ?? KEYS.join(", ");
      throw fault(`unknown setting ${JSON.stringify(other)}. Expected: ${known}`);
    }
    const { namespace, kubeconfig, context, rolloutTimeout: seconds, edge, requests } = input;
    if (typeof namespace !== "string" || !K8S_NAMESPACE_PATTERN.test(namespace))
      throw fault('"namespace" is required and must consist of lowercase letters, digits and hyphens');
    if (kubeconfig !== undefined && (typeof kubeconfig !== "string" || !/^.+$/.test(kubeconfig)))
      throw fault('"kubeconfig" must be a file path');
    if (context !== undefined && (typeof context !== "string" || kubeconfig === undefined))
      throw fault('"context" requires a "kubeconfig" and must name one of its contexts');
    if (seconds !== undefined && !(typeof seconds === "number" && seconds >= 1 && seconds <= ROLLOUT_S_MAX))
      throw fault(`"rolloutTimeout" must be from 1 to ${ROLLOUT_S_MAX} seconds`);
    if (edge !== undefined && edge !== "replicated" && edge !== "both")
      throw fault('"edge" must be "replicated" or "both"');
    if (requests !== undefined && !isRequests(requests))
      throw fault(
        '"requests" must have the form { "cpu": "100m", "memory": "128Mi" }, in which both are optional',
      );
    return {
      name,
      namespace,
      ...(kubeconfig === undefined
        ? {}
        : { kubeconfig: resolve(from, kubeconfig.replace(/^~(?=\/)/, homedir)) }),
      ...(context === undefined ? {} : { context }),
      ...(seconds === undefined ? {} : { rolloutTimeout: seconds }),
      ...(edge === undefined ? {} : { edge }),
      ...(requests === undefined ? {} : { requests }),
    };
  });
}

export function k8sClustersToJson(clusters: readonly K8sClusterSettings[]): string {
  return JSON.stringify(Object.fromEntries(clusters.map(({ name, ...others }) => [name, others])));
}

function isRequests(value: unknown): value is ResourceRequests {
  return (
    isRecordLike(value) &&
    Object.entries(value).every(
      ([name, text]) => typeof text === "string" && QUANTITIES.get(name)?.test(text) === true,
    )
  );
}
