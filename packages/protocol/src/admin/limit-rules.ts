/** Bodies of the admin API about limit rules. */

/**
 * A limit rule: how many invocations may run at the same time in each scope, or part of a scope by limit key, that the pattern
 * matches.
 */
export type LimitRuleInfo = {
  /** "s", "s/a" or "s/a/b"; "*" matches any single part. */
  readonly pattern: string;
  /** Absent: no limit. */
  readonly concurrency?: number;
  readonly description?: string;
  /** A disabled rule is ignored: the next less specific one applies. */
  readonly disabled: boolean;
  /** Changes whenever the limit changes. */
  readonly version: number;
  readonly modifiedAt: string;
};

/** A rule with the invocations under it. Of several matching rules, only the most specific one applies. */
export type LimitRuleUse = LimitRuleInfo & {
  /** Number of scopes, or parts of scopes by limit key, that it limits and in which invocations run or wait. */
  readonly lanes: number;
  /** Number of invocations that run there, and of those that wait for a concurrency slot. */
  readonly running: number;
  readonly waiting: number;
};

/** `PUT /limits/rules`: replaces the rule with this pattern, or creates it. */
export type LimitRuleRequest = Pick<LimitRuleInfo, "pattern" | "concurrency" | "description"> & {
  readonly disabled?: boolean;
  /** Refuse the change if the rule has another version; 0: if it exists. */
  readonly expectedVersion?: number;
};
