/**
 * Operator actions that are applied directly to the engine. Their HTTP requests use methods other than POST, which the
 * simulated listener's plain-request parser does not handle.
 */

import { objectRowKey } from "@holdfast/engine";
import { encodeValue, type LimitRuleOptions } from "@holdfast/protocol";
import { changeRules, validateLimitRule, type Engine } from "@holdfast/server/internals";

/** Adds an entry to the state of an object, if the object has state. */
export function patchState(engine: Engine | undefined, key: string): void {
  const state = engine?.tables.objects.get(objectRowKey("thing", key))?.state;
  if (engine === undefined || state === undefined) return;
  const entries = [...new Map([...state, ["patched", encodeValue(1)] as const])];
  // The engine rejects this while the disk is full, which is valid behavior.
  engine
    .propose({ kind: "patch-state", service: "thing", key, expectedVersion: -1, entries })
    .catch(() => undefined);
}

/** Sets the rule for a pattern, or removes it if `concurrency` is 0. Returns true on success. */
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

/** Sets a rule in the same way as the admin API. Returns true on success. */
export async function setRule(
  engine: Engine | undefined,
  pattern: string,
  options: LimitRuleOptions,
): Promise<boolean> {
  if (engine === undefined) return false;
  const changes = [{ pattern, rule: validateLimitRule(pattern, options), expectedVersion: -1 }];
  return (await changeRules(engine, changes).catch(() => undefined)) !== undefined;
}
