/**
 * Service discovery. Each environment has a Service that selects the edge replicas. The Service's target port identifies the
 * environment, so a caller can send any Host header.
 */

import { hash } from "node:crypto";

import { errorSummary } from "../../../model/error-messages.ts";
import { objectAtPath, objectsInArray } from "../../../model/patch/kubernetes-patch.ts";
import { K8S_SERVICE_PORT } from "../../../model/service-discovery.ts";
import { isK8sApiError } from "../cluster-api.ts";
import { K8sInformer } from "../informer.ts";
import type { K8sNamespaceCache } from "../namespace-cache.ts";
import { FIELD_MANAGER, K8S_LABELS } from "../resource-kinds.ts";
import { edgeReplicaLabels } from "./admin-protocol.ts";
import type { EdgeReplicaRoutes } from "./routes-document.ts";

/** The target ports. They are below the ephemeral range, so outbound connections do not occupy them. */
const PORTS = { from: 10_000, count: 22_768 };
const SYNC_MS = 500;
const RETRY_MS = 5_000;

/** Assigns a target port to each host name that has a Service. A host name keeps its port from `previous`. */
export function assignPortsToHostNames(
  hosts: EdgeReplicaRoutes["hosts"],
  services: ReadonlyMap<string, string>,
  previous: EdgeReplicaRoutes["hosts"],
): EdgeReplicaRoutes["hosts"] {
  if (services.size > PORTS.count / 2)
    throw new Error(`a region supports at most ${PORTS.count / 2} environments. Delete unused previews`);
  const known = new Map(previous.map(([host, { port }]) => [host, port]));
  // Includes the ports of removed Services, which may still receive calls for a moment.
  const taken = new Set(known.values());
  const freePort = (host: string): number => {
    for (let offset = hash("sha256", host, "buffer").readUInt32BE(); ; offset++) {
      const port = PORTS.from + (offset % PORTS.count);
      if (taken.has(port)) continue;
      taken.add(port);
      return port;
    }
  };
  return hosts.map(([host, input]) => {
    const { port: _, ...route } = input;
    return [host, services.has(host) ? { ...route, port: known.get(host) ?? freePort(host) } : route];
  });
}

/** Creates, repairs and deletes the Services of a region. Never changes a Service that Slipway does not own. */
export class K8sServiceReconciler {
  readonly mirror: K8sInformer;
  /** The reason a Service could not be updated, by the host name of its environment. */
  failures: ReadonlyMap<string, string> = new Map();
  readonly #namespace: K8sNamespaceCache;
  readonly #selector: Readonly<Record<string, string>>;
  readonly #owner: string;
  /** The time of the next pass. Infinity while a pass is running. */
  #syncAt = 0;

  constructor(namespace: K8sNamespaceCache, region: string, owner: string) {
    this.#namespace = namespace;
    this.#selector = edgeReplicaLabels(region);
    this.#owner = owner;
    const { api, selector: labelSelector } = namespace;
    const path = namespace.pathOf("Service");
    this.mirror = new K8sInformer({ api, path, labelSelector, isOwned: true, onChange: () => undefined });
  }

  /** Runs a pass if one is due. `names` has the Service name of each host name. Never rejects. */
  async sync({ hosts }: EdgeReplicaRoutes, names: ReadonlyMap<string, string>): Promise<void> {
    if (!this.mirror.isCurrent || performance.now() < this.#syncAt) return;
    this.#syncAt = Number.POSITIVE_INFINITY;
    const namespace = this.#namespace;
    const failures = new Map<string, string>();
    const used = new Set<string>();
    for (const [host, { port }] of hosts) {
      const name = names.get(host);
      if (name === undefined || port === undefined) continue;
      try {
        if (used.has(name)) throw new Error("another environment has a Service with that name");
        used.add(name);
        await this.#ensure(name, port);
      } catch (error) {
        const reason = isK8sApiError(error, 409)
          ? "Slipway does not own the existing Service with that name. Use another project name, or delete that Service if nothing depends on it"
          : errorSummary(error);
        failures.set(host, `the Service ${name} cannot be updated: ${reason}`);
      }
    }
    for (const [name, { metadata }] of this.mirror.objects) {
      if (used.has(name) || metadata.deletionTimestamp !== undefined) continue;
      const body = { preconditions: { uid: metadata.uid } };
      await namespace.api.call(namespace.pathOf("Service", name), { method: "DELETE", body }).catch(
        (error: unknown) => failures.set(name, errorSummary(error)), // The next pass retries.
      );
    }
    this.failures = failures;
    this.#syncAt = performance.now() + (failures.size === 0 ? SYNC_MS : RETRY_MS);
  }

  async #ensure(name: string, targetPort: number): Promise<void> {
    const namespace = this.#namespace;
    const existing = this.mirror.objects.get(name);
    const spec = { selector: this.#selector, ports: [{ name: "web", port: K8S_SERVICE_PORT, targetPort }] };
    if (existing === undefined) {
      const labels = { "app.kubernetes.io/managed-by": FIELD_MANAGER, [K8S_LABELS.owner]: this.#owner };
      const body = { apiVersion: "v1", kind: "Service", metadata: { name, labels }, spec };
      await namespace.api.call(namespace.pathOf("Service"), { method: "POST", body });
      return;
    }
    const selector = objectAtPath(existing.spec, "selector");
    const isCorrect =
      objectsInArray(existing.spec?.["ports"])[0]?.["targetPort"] === targetPort &&
      Object.entries(this.#selector).every(([label, value]) => selector[label] === value);
    if (isCorrect) return;
    const body = { metadata: { uid: existing.metadata.uid }, spec };
    await namespace.api.call(namespace.pathOf("Service", name), { method: "PATCH", isMerge: true, body });
  }
}
