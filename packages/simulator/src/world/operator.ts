/** What an operator does by requests that are not plain, because they change state by other methods than POST. */

import { objectKey } from "@holdfast/engine";
import { encodeValue, type LimitRuleOptions } from "@holdfast/protocol";
import { changeRules, requireRule, type Engine } from "@holdfast/server/internals";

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

/** Sets a rule as the admin API does. Whether it was done. */
export async function setRule(
  engine: Engine | undefined,
  pattern: string,
  options: LimitRuleOptions,
): Promise<boolean> {
  if (engine === undefined) return false;
  const changes = [{ pattern, rule: requireRule(pattern, options), expectedVersion: -1 }];
  return (await changeRules(engine, changes).catch(() => undefined)) !== undefined;
}
