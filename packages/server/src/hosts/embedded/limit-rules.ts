/** Converts limit rules from the form in which applications write them. */

import type { LimitRuleChange } from "@holdfast/engine";
import { HoldfastError, closestName, normalizeLimitRule, type LimitRuleOptions } from "@holdfast/protocol";

import { ANY_RULE_VERSION, requireLimitPattern, validateLimitRule } from "../../runtime/index.ts";

/** Limit rules by pattern. A number sets the concurrency, and `null` removes the rule. */
export type LimitRules = Readonly<
  Record<string, number | (LimitRuleOptions & { readonly description?: string }) | null>
>;

const NAMES = new Set(
  "concurrency inFlight rate burst weight unlimited refuse priority expireAfter debounce debounceMax singleton description".split(
    " ",
  ),
);

/** Converts the rules to changes for the engine. Throws `limit-rule-invalid`. */
export function toLimitRuleChanges(rules: LimitRules): readonly LimitRuleChange[] {
  return Object.entries(rules).map(([text, input]) => {
    const pattern = requireLimitPattern(text);
    const options = typeof input === "object" ? input : { concurrency: input ?? Number.NaN };
    // A misspelled option would otherwise create a rule without any limit.
    const unknown = Object.keys(options ?? {}).find((name) => !NAMES.has(name));
    if (unknown !== undefined) {
      const nearest = closestName(unknown, NAMES);
      const advice =
        nearest === undefined ? `expected one of ${[...NAMES].join(", ")}` : `did you mean "${nearest}"?`;
      const reason = `unknown option "${unknown}"; ${advice}`;
      throw new HoldfastError("limit-rule-invalid", { reason, pattern });
    }
    const rule = options === null ? undefined : validateLimitRule(pattern, normalizeLimitRule(options));
    return { pattern, rule, expectedVersion: ANY_RULE_VERSION };
  });
}
