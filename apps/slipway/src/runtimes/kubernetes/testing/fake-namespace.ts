import type { ClusterObject, Kind } from "../kinds.ts";
import { Namespace, type NamespaceOptions } from "../namespace.ts";

/** A fake namespace. Tests set its objects and its connection state directly. */
export class FakeNamespace extends Namespace {
  objects: Partial<Record<Kind, readonly ClusterObject[]>> = {};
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

  override all(kind: Kind): readonly ClusterObject[] {
    return this.objects[kind] ?? [];
  }

  override get(kind: Kind, name: string): ClusterObject | undefined {
    return this.all(kind).find(({ metadata }) => metadata.name === name);
  }
}
