import { NamespaceCache, type NamespaceOptions } from "../namespace-cache.ts";
import type { ClusterObject, ResourceKind } from "../resource-kinds.ts";

/** A fake namespace. Tests set its objects and its connection state directly. */
export class FakeNamespace extends NamespaceCache {
  objects: Partial<Record<ResourceKind, readonly ClusterObject[]>> = {};
  isAway = false;

  constructor() {
    super({ name: "apps", selector: "slipway/owner=test", pods: [] } as unknown as NamespaceOptions);
  }

  override get isCurrent(): boolean {
    return !this.isAway;
  }

  override get failure(): string | undefined {
    return this.isAway ? "the API server does not answer" : undefined;
  }

  override all(kind: ResourceKind): readonly ClusterObject[] {
    return this.objects[kind] ?? [];
  }

  override get(kind: ResourceKind, name: string): ClusterObject | undefined {
    return this.all(kind).find(({ metadata }) => metadata.name === name);
  }
}
