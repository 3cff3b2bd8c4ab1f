import type { Tables } from "@holdfast/engine";
import { formatWith, type GatedBehavior } from "@holdfast/engine/versions";
import { HoldfastError } from "@holdfast/protocol";

/** Rejects a request that needs a newer data format than the cluster writes. `what` starts the error's sentence. */
export function requireBehavior(tables: Tables, name: GatedBehavior, what: string): void {
  if (!tables.hasBehavior(name))
    throw new HoldfastError("upgrade-unfinished", { what, format: formatWith(name) });
}
