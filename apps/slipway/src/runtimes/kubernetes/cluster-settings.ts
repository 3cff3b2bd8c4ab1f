/** The setting `kubernetes`: regions that are namespaces of clusters. */

import { homedir } from "node:os";
import { resolve } from "node:path";

import { closestName } from "../../model/closest-name.ts";

export interface ClusterSettings {
  /** Of the region. */
  readonly name: string;
  readonly namespace: string;
  /** Undefined: the cluster in which Slipway runs, with the service account of its pod. */
  readonly kubeconfig?: string;
  /** Undefined: the only one of the kubeconfig. */
  readonly context?: string;
  /** Seconds in which a pod has to find a node and get its image. */
  readonly rolloutTimeout?: number;
}

const KEYS = ["namespace", "kubeconfig", "context", "rolloutTimeout"];
const REGION_NAME = /^[a-z][a-z0-9-]{0,30}$/;
const NAMESPACE = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const ROLLOUT_S_MAX = 86_400;
const EXAMPLE = '{ "eu": { "kubeconfig": "eu.yaml", "namespace": "apps" } }';

/**
 * Paths are taken from the folder `from`, or with "~/" from the home folder: no shell does that inside JSON.
 *
 * @throws Error whose message follows the setting's name. It quotes no value: that may be a token in the wrong place.
 */
export function readClusters(value: unknown, from: string): readonly ClusterSettings[] {
  if (!isObject(value)) throw new Error(`has to be an object of regions, such as ${EXAMPLE}`);
  return Object.entries(value).map(([name, given]) => {
    const fault = (reason: string): Error => new Error(`has a region ${JSON.stringify(name)} that ${reason}`);
    if (!REGION_NAME.test(name) || name === "build")
      throw fault('needs another name, of lower-case letters, digits and hyphens, such as "eu-1"');
    if (!isObject(given)) throw fault(`has to be an object, as in ${EXAMPLE}`);
    const other = Object.keys(given).find((key) => !KEYS.includes(key));
    if (other !== undefined) {
      const known = closestName(other, KEYS) ?? KEYS.join(", ");
      throw fault(`has no setting ${JSON.stringify(other)}. There is: ${known}`);
    }
    const { namespace, kubeconfig, context, rolloutTimeout: seconds } = given;
    if (typeof namespace !== "string" || !NAMESPACE.test(namespace))
      throw fault('needs a "namespace" of lower-case letters, digits and hyphens');
    if (kubeconfig !== undefined && (typeof kubeconfig !== "string" || !/^.+$/.test(kubeconfig)))
      throw fault('needs the path of a file as its "kubeconfig"');
    if (context !== undefined && (typeof context !== "string" || kubeconfig === undefined))
      throw fault('needs a "kubeconfig", and a name in it as its "context"');
    if (seconds !== undefined && !(typeof seconds === "number" && seconds >= 1 && seconds <= ROLLOUT_S_MAX))
      throw fault(`needs seconds from 1 to ${ROLLOUT_S_MAX} as its "rolloutTimeout"`);
    return {
      name,
      namespace,
      ...(kubeconfig === undefined
        ? {}
        : { kubeconfig: resolve(from, kubeconfig.replace(/^~(?=\/)/, homedir)) }),
      ...(context === undefined ? {} : { context }),
      ...(seconds === undefined ? {} : { rolloutTimeout: seconds }),
    };
  });
}

/** As a flag or a variable has them. */
export function clustersText(clusters: readonly ClusterSettings[]): string {
  return JSON.stringify(Object.fromEntries(clusters.map(({ name, ...others }) => [name, others])));
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
