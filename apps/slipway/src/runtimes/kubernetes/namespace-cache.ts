import { isApiStatus, type ClusterApi } from "./cluster-api.ts";
import { Informer } from "./informer.ts";
import {
  MANAGED_KINDS,
  getLabel,
  resourcePath,
  type KubernetesKind,
  type ClusterObject,
  type ResourceKind,
} from "./resource-kinds.ts";

export interface NamespaceOptions {
  readonly api: ClusterApi;
  readonly name: string;
  readonly selector: string;
  /** The kinds to watch. Default: all. */
  readonly kinds?: readonly ResourceKind[];
  /** The pods that Slipway last saw before it restarted. */
  readonly pods: readonly ClusterObject[];
  readonly onChange: () => void;
}

export class NamespaceCache {
  readonly api: ClusterApi;
  readonly name: string;
  readonly selector: string;
  /** Pods whose Deployment Slipway has started to delete. The cluster reflects the deletion slightly later. */
  readonly doomed = new WeakSet<ClusterObject>();
  readonly #informers: ReadonlyMap<ResourceKind, Informer>;

  constructor({ api, name, selector, kinds = MANAGED_KINDS, pods, onChange }: NamespaceOptions) {
    this.api = api;
    this.name = name;
    this.selector = selector;
    const shared = { api, labelSelector: this.selector, onChange };
    this.#informers = new Map(
      kinds.map((kind) => [
        kind,
        new Informer({ ...shared, path: this.pathOf(kind), known: kind === "Pod" ? pods : [] }),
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
    return resourcePath(this.name, kind, name);
  }

  /** If the request fails because the namespace does not exist, creates the namespace and repeats the request. */
  async creatingIfMissing<Result>(
    send: () => Promise<Result>,
    onCreated: (message: string) => void,
  ): Promise<Result> {
    try {
      return await send();
    } catch (error) {
      if (!isApiStatus(error, 404)) throw error;
      const body = { apiVersion: "v1", kind: "Namespace", metadata: { name: this.name } };
      await this.api.call("/api/v1/namespaces", { method: "POST", body }).catch(() => Promise.reject(error));
      onCreated(`the namespace ${this.name} did not exist, so Slipway created it.`);
      return send();
    }
  }

  get(kind: ResourceKind, name: string): ClusterObject | undefined {
    return this.#informers.get(kind)?.objects.get(name);
  }

  all(kind: ResourceKind): readonly ClusterObject[] {
    return [...(this.#informers.get(kind)?.objects.values() ?? [])];
  }

  listPods(program: string): readonly ClusterObject[] {
    return this.all("Pod").filter((pod) => getLabel(pod, "program") === program);
  }

  /** Returns true if the pod has not terminated and is not being deleted. */
  isStaying(pod: ClusterObject): boolean {
    const objects = [pod, this.get("Deployment", getLabel(pod, "program"))];
    return (
      !this.doomed.has(pod) &&
      !hasPodEnded(pod) &&
      objects.every((each) => each?.metadata.deletionTimestamp === undefined)
    );
  }
}

export function hasPodEnded({ status }: ClusterObject): boolean {
  return status?.phase === "Failed" || status?.phase === "Succeeded";
}
