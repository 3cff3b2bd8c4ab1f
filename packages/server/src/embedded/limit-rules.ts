/** Limit rules as programs write them. */

import type { LimitRuleChange } from "@holdfast/engine";
import { HoldfastError, type LimitRuleOptions } from "@holdfast/protocol";

import { ANY_VERSION, requirePattern, requireRule } from "../engine/limit-rule-changes.ts";

/** Rules by pattern. A number is the concurrency, and `null` removes the rule. */
export type LimitRules = Readonly<
  Record<string, number | (LimitRuleOptions & { readonly description?: string }) | null>
>;

const NAMES = new Set(
  "concurrency rate burst weight unlimited refuse priority expireAfter debounce debounceMax singleton description".split(
    " ",
  ),
);

/** Throws `limit-rule-invalid`. */
export function changesOf(rules: LimitRules): readonly LimitRuleChange[] {
  return Object.entries(rules).map(([text, given]) => {
    const pattern = requirePattern(text);
    const options = typeof given === "object" ? given : { concurrency: given ?? Number.NaN };
    // A misspelt limit would otherwise make a rule without any.
    const unknown = Object.keys(options ?? {}).find((name) => !NAMES.has(name));
    if (unknown !== undefined) {
      const reason = `"${unknown}" is none of ${[...NAMES].join(", ")}`;
      throw new HoldfastError("limit-rule-invalid", { reason, pattern });
    }
    const rule = options === null ? undefined : requireRule(pattern, options);
    return { pattern, rule, expectedVersion: ANY_VERSION };
  });
}
