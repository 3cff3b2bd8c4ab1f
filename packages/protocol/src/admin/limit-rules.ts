/** Bodies of the admin API about limit rules. */

import type { LimitRuleOptions } from "../limit-rule.ts";

/**
 * A limit rule: how many invocations may run at the same time, and how fast they start. It holds for each scope, or part of a scope by
 * limit key, that the pattern matches; or for all callers of a service, handler or key together.
 */
export type LimitRuleInfo = LimitRuleOptions & {
  /** "s", "s/a" or "s/a/b", where "*" matches any single part. Or "handler:" and `handler`. */
  readonly pattern: string;
  /** "mail/*", "mail/send" or "cart/ada/*". */
  readonly handler?: string;
  /** In a pause: the limits that apply after it; `null` if the rule goes then. */
  readonly afterPause?: LimitRuleOptions | null;
  readonly description?: string;
  /** A disabled rule is ignored: the next less specific one applies. */
  readonly disabled: boolean;
  /** Changes whenever the limit changes. */
  readonly version: number;
  readonly modifiedAt: string;
  /** Present if the pattern is probably a mistake, for example because it matches no registered handler. */
  readonly warning?: string;
};

/** A rule with the invocations under it. Of several matching rules, only the most specific one applies. */
export type LimitRuleUse = LimitRuleInfo & {
  /** Number of scopes, or parts of scopes by limit key, that it limits and in which invocations run or wait. For a handler: that take turns. */
  readonly lanes: number;
  /** Number of invocations that run there, and of those that wait for a concurrency slot. */
  readonly running: number;
  readonly waiting: number;
};

/** Which rule: see `LimitRuleInfo`. */
export type RuleName =
  | { readonly pattern: string; readonly handler?: string }
  | { readonly pattern?: string; readonly handler: string };

/** `POST /limits/rules/pause` */
export type PauseRequest = RuleName & {
  /** Shown with everything that waits. */
  readonly because: string;
  /** Callers from outside get 503 with the reason. Default: their calls queue. */
  readonly refuse?: boolean;
};

/** `POST /limits/rules/resume`: the rule that applies now, if there is one. */
export type ResumeResponse = { readonly rule?: LimitRuleInfo };

/** `PUT /limits/rules`: replaces the rule with this pattern, or creates it. */
export type LimitRuleRequest = LimitRuleOptions &
  RuleName & {
    readonly description?: string;
    readonly disabled?: boolean;
    /** Refuse the change if the rule has another version; 0: if it exists. */
    readonly expectedVersion?: number;
  };

/** "billing/* is paused: gateway is down" */
export function pauseLine(rule: LimitRuleInfo): string {
  const what = rule.handler ?? `The scope ${rule.pattern}`;
  const answer = rule.refuse === true ? ", and callers get 503" : "";
  return `${what} is paused${answer}${rule.description === undefined ? "" : `: ${rule.description}`}`;
}
