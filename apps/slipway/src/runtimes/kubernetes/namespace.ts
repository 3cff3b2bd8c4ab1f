import { hasStatus, type ClusterApi } from "./cluster-api.ts";
import { ALL_KINDS, labelOf, pathOf, type AnyKind, type ClusterObject, type Kind } from "./kinds.ts";
import { Mirror } from "./mirror.ts";

export interface NamespaceOptions {
  readonly api: ClusterApi;
  readonly name: string;
  /** The label selector of the objects. */
  readonly selector: string;
  /** The kinds to watch. Default: all. */
  readonly kinds?: readonly Kind[];
  /** The pods that Slipway last saw before it restarted. */
  readonly pods: readonly ClusterObject[];
  readonly onChange: () => void;
}

/** A region's cached view of its objects in the namespace. */
export class Namespace {
  readonly api: ClusterApi;
  readonly name: string;
  readonly selector: string;
  /** Pods whose Deployment Slipway has started to delete. The cluster reflects the deletion slightly later. */
  readonly doomed = new WeakSet<ClusterObject>();
  readonly #mirrors: ReadonlyMap<Kind, Mirror>;

  constructor({ api, name, selector, kinds = ALL_KINDS, pods, onChange }: NamespaceOptions) {
    this.api = api;
    this.name = name;
    this.selector = selector;
    const shared = { api, labelSelector: this.selector, onChange };
    this.#mirrors = new Map(
      kinds.map((kind) => [
        kind,
        new Mirror({ ...shared, path: this.pathOf(kind), known: kind === "Pod" ? pods : [] }),
      ]),
    );
  }

  /** Keeps the view up to date until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([...this.#mirrors.values()].map((mirror) => mirror.run(signal)));
  }

  get isCurrent(): boolean {
    return [...this.#mirrors.values()].every(({ isCurrent }) => isCurrent);
  }

  /** The reason the cluster's state cannot be read, if any. */
  get failure(): string | undefined {
    return [...this.#mirrors.values()].find(({ failure }) => failure !== undefined)?.failure;
  }

  pathOf(kind: AnyKind, name?: string): string {
    return pathOf(this.name, kind, name);
  }

  /** If the request fails because the namespace does not exist, creates the namespace and repeats the request. */
  async creatingIfMissing<Result>(
    send: () => Promise<Result>,
    onCreated: (message: string) => void,
  ): Promise<Result> {
    try {
      return await send();
    } catch (error) {
      if (!hasStatus(error, 404)) throw error;
      const body = { apiVersion: "v1", kind: "Namespace", metadata: { name: this.name } };
      await this.api.call("/api/v1/namespaces", { method: "POST", body }).catch(() => Promise.reject(error));
      onCreated(`the namespace ${this.name} did not exist, so Slipway created it.`);
      return send();
    }
  }

  get(kind: Kind, name: string): ClusterObject | undefined {
    return this.#mirrors.get(kind)?.objects.get(name);
  }

  all(kind: Kind): readonly ClusterObject[] {
    return [...(this.#mirrors.get(kind)?.objects.values() ?? [])];
  }

  podsOf(program: string): readonly ClusterObject[] {
    return this.all("Pod").filter((pod) => labelOf(pod, "program") === program);
  }

  /** Returns true if the pod has not terminated and is not being deleted. */
  isStaying(pod: ClusterObject): boolean {
    const objects = [pod, this.get("Deployment", labelOf(pod, "program"))];
    return (
      !this.doomed.has(pod) &&
      !hasEnded(pod) &&
      objects.every((each) => each?.metadata.deletionTimestamp === undefined)
    );
  }
}

export function hasEnded({ status }: ClusterObject): boolean {
  return status?.phase === "Failed" || status?.phase === "Succeeded";
}
