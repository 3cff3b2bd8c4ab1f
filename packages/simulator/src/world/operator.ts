/** What an operator does by requests that are not plain, because they change state by other methods than POST. */

import { objectKey } from "@holdfast/engine";
import { encodeValue } from "@holdfast/protocol";
import type { Engine } from "@holdfast/server/internals";

/** Adds an entry to the state of an object, if that has any. */
export function patchState(engine: Engine | undefined, key: string): void {
  const state = engine?.tables.objects.get(objectKey("thing", key))?.state;
  if (engine === undefined || state === undefined) return;
  const entries = [...new Map([...state, ["patched", encodeValue(1)] as const])];
  // The engine refuses this while the disk is full, which is a valid answer.
  engine
    .propose({ kind: "patch-state", service: "thing", key, expectedVersion: -1, entries })
    .catch(() => undefined);
}

/** Sets the rule of a pattern. `concurrency`: 0 takes it away. Whether it was done. */
export async function setLimit(
  engine: Engine | undefined,
  pattern: string,
  concurrency: number,
): Promise<boolean> {
  const rule = concurrency === 0 ? undefined : { concurrency, description: "", disabled: false };
  const changes = [{ pattern, rule, expectedVersion: -1 }];
  const outcome = await engine?.propose({ kind: "change-limit-rules", changes }).catch(() => undefined);
  return outcome?.ok === true;
}
