/** An index derived from the limit rules, so that a call to which no rule applies costs only one comparison. */
import { HANDLER_RULE_PREFIX, serviceOfRule } from "@holdfast/protocol";

import type { LimitRule, LimitRulesRow } from "../rows.ts";

export type LimitRuleIndex = {
  /** Increases with every change of any rule. */
  readonly version: number;
  /** By pattern. */
  readonly rules: ReadonlyMap<string, LimitRule>;
  /** The services that handler rules refer to. */
  readonly services: ReadonlySet<string>;
  readonly hasPauses: boolean;
  readonly hasRates: boolean;
  /** True if any rule provides default call options. */
  readonly hasQueueing: boolean;
};

export function indexLimitRules(
  { version, rules }: Readonly<LimitRulesRow> = { version: 0, rules: new Map() },
): LimitRuleIndex {
  const applied = [...rules.values()].filter(({ disabled }) => !disabled);
  const ofHandlers = applied.filter(({ pattern }) => pattern.startsWith(HANDLER_RULE_PREFIX));
  return {
    version,
    rules,
    services: new Set(ofHandlers.map(({ pattern }) => serviceOfRule(pattern))),
    hasPauses: applied.some(({ concurrency }) => concurrency === 0),
    hasRates: applied.some(({ rate }) => rate !== undefined),
    hasQueueing: applied.some(({ queueing }) => queueing !== undefined),
  };
}
