import { errorSummary } from "../../../model/error-messages.ts";
import { ignoreK8sNotFound } from "../cluster-api.ts";
import type { K8sInformer } from "../informer.ts";
import type { K8sNamespaceCache } from "../namespace-cache.ts";
import { FIELD_MANAGER, labelValue, K8S_LABELS, type K8sObject } from "../resource-kinds.ts";
import { assignPortsToHostNames } from "./environment-services.ts";
import {
  decodeRoutesConfigMap,
  encodeRoutesConfigMap,
  routesConfigMapInformer,
  routesConfigMapName,
  type EdgeReplicaRoutes,
  type EdgeRoutesDocument,
} from "./routes-document.ts";

const RETRY_MS = 1_000;

export interface DesiredRoutes extends EdgeReplicaRoutes {
  readonly services: ReadonlyMap<string, string>;
}

/** Keeps a region's routes ConfigMap equal to the wanted routes. Writes nothing before the first call to `want`. */
export class RoutesConfigMapWriter {
  readonly mirror: K8sInformer;
  /** The last document that the ConfigMap is known to have contained. */
  stored: EdgeRoutesDocument | undefined = undefined;
  wanted: DesiredRoutes | undefined = undefined;
  failure: string | undefined = undefined;
  readonly #namespace: K8sNamespaceCache;
  readonly #name: string;
  readonly #owner: string;
  /** The value of `wanted` that `stored` corresponds to. Undefined while the ConfigMap's content is uncertain. */
  #confirmed: DesiredRoutes | undefined = undefined;
  /** The deployments that the ConfigMap may contain. Undefined until the ConfigMap has been read. */
  #offered: ReadonlySet<string> | undefined = undefined;
  #desiredText = "";
  #isDue = false;
  /** The earliest time for the next attempt. Infinity while an attempt is in flight. */
  #attemptAt = 0;

  constructor(namespace: K8sNamespaceCache, region: string, owner: string) {
    this.#namespace = namespace;
    this.#name = routesConfigMapName(region);
    this.#owner = owner;
    // The watch only triggers a comparison, so that a deleted or edited ConfigMap is repaired.
    this.mirror = routesConfigMapInformer(namespace, region, () => (this.#isDue = true));
  }

  /** The stored document, if it contains the wanted routes. */
  get published(): EdgeRoutesDocument | undefined {
    return this.#confirmed !== undefined && this.#confirmed === this.wanted ? this.stored : undefined;
  }

  /** Returns true if a replica that reads the ConfigMap now might route requests to the deployment. */
  mayOffer(deployment: string): boolean {
    return this.#offered?.has(deployment) ?? true;
  }

  want(routes: DesiredRoutes): void {
    const text = JSON.stringify([routes, [...routes.services]]);
    if (text === this.#desiredText) return;
    this.#desiredText = text;
    this.wanted = routes;
    this.#isDue = true;
  }

  /** Updates the ConfigMap if an update is due. Never rejects. */
  async sync(): Promise<void> {
    const { wanted } = this;
    if (wanted === undefined || !this.#isDue || performance.now() < this.#attemptAt) return;
    this.#isDue = false;
    this.#attemptAt = Number.POSITIVE_INFINITY;
    try {
      this.stored = await this.#write(wanted);
      this.#offered = new Set(routedDeployments(this.stored));
      this.#confirmed = wanted;
      this.failure = undefined;
      this.#attemptAt = 0;
    } catch (error) {
      this.failure = errorSummary(error);
      this.#isDue = true;
      this.#attemptAt = performance.now() + RETRY_MS;
    }
  }

  async #write({ passHash, hosts, programs, services }: DesiredRoutes): Promise<EdgeRoutesDocument> {
    const namespace = this.#namespace;
    const name = this.#name;
    const path = namespace.pathOf("ConfigMap", name);
    const existing = await namespace.api.call<K8sObject>(path).catch(ignoreK8sNotFound);
    this.#confirmed = undefined;
    if (existing !== undefined && labelValue(existing, "owner") !== this.#owner)
      throw new Error(
        `the ConfigMap ${name} does not belong to this Slipway server. If this server has lost its data, restore a backup from before the loss (see slipway backup --list). ` +
          "To replace the other server's routes, delete the ConfigMap. That takes the other server's applications offline",
      );
    const found = existing && decodeRoutesConfigMap(existing);
    const previous = found ?? this.stored;
    const { leadership } = namespace.api;
    const routes = {
      // A new epoch forces a write, after which the predecessor's delayed writes fail.
      ...(leadership && { epoch: leadership.epoch }),
      passHash,
      hosts: assignPortsToHostNames(hosts, services, previous?.hosts ?? []),
      programs,
    };
    this.#offered = new Set([...(this.#offered ?? []), ...routedDeployments(found)]);
    if (found && JSON.stringify(found) === JSON.stringify({ version: found.version, ...routes }))
      return found;
    // The clock keeps the version increasing even if the ConfigMap was deleted while Slipway was down.
    const version = Math.max(Date.now(), 1 + (found?.version ?? 0), 1 + (this.stored?.version ?? 0));
    const document = { version, ...routes };
    const labels = { "app.kubernetes.io/managed-by": FIELD_MANAGER, [K8S_LABELS.owner]: this.#owner };
    // The resource version prevents a delayed request from overwriting newer routes.
    const metadata = { name, labels, resourceVersion: existing?.metadata.resourceVersion };
    const body = { apiVersion: "v1", kind: "ConfigMap", metadata, ...encodeRoutesConfigMap(document) };
    // A request that fails without a response may still take effect.
    this.#offered = new Set([...this.#offered, ...routedDeployments(document)]);
    if (existing !== undefined) await namespace.api.call(path, { method: "PATCH", isMerge: true, body });
    else await namespace.api.call(namespace.pathOf("ConfigMap"), { method: "POST", body });
    return document;
  }
}

function routedDeployments(routes: EdgeReplicaRoutes | undefined): readonly string[] {
  return routes?.programs.map(({ deployment }) => deployment) ?? [];
}
