import { isK8sApiError, type K8sApiClient } from "./cluster-api.ts";
import { K8sInformer } from "./informer.ts";
import {
  MANAGED_K8S_KINDS,
  labelValue,
  k8sApiPath,
  type KubernetesKind,
  type K8sObject,
  type ManagedK8sKind,
} from "./resource-kinds.ts";

export interface K8sNamespaceCacheOptions {
  readonly api: K8sApiClient;
  readonly name: string;
  readonly selector: string;
  /** The kinds to watch. Default: all. */
  readonly kinds?: readonly ManagedK8sKind[];
  /** The pods that Slipway last saw before it restarted. */
  readonly pods: readonly K8sObject[];
  readonly onChange: () => void;
  readonly onWarning?: (message: string) => void;
}

export class K8sNamespaceCache {
  readonly api: K8sApiClient;
  readonly name: string;
  readonly selector: string;
  /** Pods whose Deployment Slipway has started to delete. The cluster reflects the deletion slightly later. */
  readonly doomed = new WeakSet<K8sObject>();
  readonly #informers: ReadonlyMap<ManagedK8sKind, K8sInformer>;

  constructor({
    api,
    name,
    selector,
    kinds = MANAGED_K8S_KINDS,
    pods,
    ...callbacks
  }: K8sNamespaceCacheOptions) {
    this.api = api;
    this.name = name;
    this.selector = selector;
    const shared = { api, labelSelector: this.selector, isOwned: true, ...callbacks };
    this.#informers = new Map(
      kinds.map((kind) => [
        kind,
        new K8sInformer({ ...shared, path: this.pathOf(kind), known: kind === "Pod" ? pods : [] }),
      ]),
    );
  }

  /** Keeps the view up to date until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([...this.#informers.values()].map((informer) => informer.run(signal)));
  }

  get isCurrent(): boolean {
    return [...this.#informers.values()].every(({ isCurrent }) => isCurrent);
  }

  /** The reason the cluster's state cannot be read, if any. */
  get failure(): string | undefined {
    return [...this.#informers.values()].find(({ failure }) => failure !== undefined)?.failure;
  }

  pathOf(kind: KubernetesKind, name?: string): string {
    return k8sApiPath(this.name, kind, name);
  }

  /** If the request fails because the namespace does not exist, creates the namespace and repeats the request. */
  async creatingIfMissing<Result>(
    send: () => Promise<Result>,
    onCreated: (message: string) => void,
  ): Promise<Result> {
    try {
      return await send();
    } catch (error) {
      if (!isK8sApiError(error, 404)) throw error;
      const body = { apiVersion: "v1", kind: "Namespace", metadata: { name: this.name } };
      await this.api.call("/api/v1/namespaces", { method: "POST", body }).catch(() => Promise.reject(error));
      onCreated(`the namespace ${this.name} did not exist, so Slipway created it.`);
      return send();
    }
  }

  get(kind: ManagedK8sKind, name: string): K8sObject | undefined {
    return this.#informers.get(kind)?.objects.get(name);
  }

  all(kind: ManagedK8sKind): readonly K8sObject[] {
    return [...(this.#informers.get(kind)?.objects.values() ?? [])];
  }

  listPods(program: string): readonly K8sObject[] {
    return this.all("Pod").filter((pod) => labelValue(pod, "program") === program);
  }

  /** Returns true if the pod has not terminated and is not being deleted. */
  isStaying(pod: K8sObject): boolean {
    const objects = [pod, this.get("Deployment", labelValue(pod, "program"))];
    return (
      !this.doomed.has(pod) &&
      !hasPodEnded(pod) &&
      objects.every((each) => each?.metadata.deletionTimestamp === undefined)
    );
  }
}

export function hasPodEnded({ status }: K8sObject): boolean {
  return status?.phase === "Failed" || status?.phase === "Succeeded";
}
