/** What is derived from the limit rules, so that calls without any pay only a comparison. */
import { HANDLER_RULE, serviceOfRule } from "@holdfast/protocol";

import type { LimitRule } from "../rows.ts";

export type LimitRuleIndex = {
  /** By pattern. */
  readonly rules: ReadonlyMap<string, LimitRule>;
  /** Those that rules for handlers name. */
  readonly services: ReadonlySet<string>;
  readonly hasPauses: boolean;
  readonly hasRates: boolean;
  /** True if a rule gives calls defaults for their options. */
  readonly hasQueueing: boolean;
};

export function indexOfRules(rules: ReadonlyMap<string, LimitRule>): LimitRuleIndex {
  const applied = [...rules.values()].filter(({ disabled }) => !disabled);
  const ofHandlers = applied.filter(({ pattern }) => pattern.startsWith(HANDLER_RULE));
  return {
    rules,
    services: new Set(ofHandlers.map(({ pattern }) => serviceOfRule(pattern))),
    hasPauses: applied.some(({ concurrency }) => concurrency === 0),
    hasRates: applied.some(({ rate }) => rate !== undefined),
    hasQueueing: applied.some(({ queueing }) => queueing !== undefined),
  };
}
