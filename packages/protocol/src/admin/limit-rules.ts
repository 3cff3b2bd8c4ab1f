import type { LimitRuleOptions } from "../limit-rule.ts";

/**
 * A limit rule, which bounds the concurrency and the start rate of invocations. A scope rule applies separately to each
 * scope or limit key that its pattern matches. A rule for a service, handler or key applies to all callers together.
 */
export type LimitRuleInfo = LimitRuleOptions & {
  /** "s", "s/a" or "s/a/b", where "*" matches any single part. For a handler rule, "handler:" followed by `handler`. */
  readonly pattern: string;
  /** For a handler rule, its target, such as "mail/*", "mail/send" or "cart/ada/*". */
  readonly handler?: string;
  /** While the rule is paused, the limits that will apply when the pause ends. `null` if the rule will be removed instead. */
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

/** A rule with its current usage. If several rules match, only the most specific one applies. */
export type LimitRuleUse = LimitRuleInfo & {
  /**
   * The number of scopes or limit keys under this rule that have running or waiting invocations. For a handler rule, the
   * number of scopes that currently share the rule's capacity.
   */
  readonly lanes: number;
  /** The number of invocations under this rule that are running, and the number that are waiting for one of its limits. */
  readonly running: number;
  readonly waiting: number;
  /** If the rule sets `inFlight`, the number of invocations that hold one of its slots. */
  readonly inFlightCount?: number;
};

/** Identifies a rule. See `LimitRuleInfo`. */
export type LimitRuleSelector =
  | { readonly pattern: string; readonly handler?: string }
  | { readonly pattern?: string; readonly handler: string };

/** `POST /limits/rules/pause` */
export type PauseRequest = LimitRuleSelector & {
  /** The reason for the pause. It is shown with every waiting invocation. */
  readonly because: string;
  /** Rejects external calls with status 503 and the reason. By default they are queued. */
  readonly refuse?: boolean;
};

/** The response of `POST /limits/rules/resume`: the rule that now applies, if there is one. */
export type ResumeResponse = { readonly rule?: LimitRuleInfo };

/** `PUT /limits/rules`: replaces the rule with this pattern, or creates it. */
export type LimitRuleRequest = LimitRuleOptions &
  LimitRuleSelector & {
    readonly description?: string;
    readonly disabled?: boolean;
    /** Rejects the change if the rule has a different version. 0 requires that the rule does not exist. */
    readonly expectedVersion?: number;
  };

/** Describes a pause, for example "billing/* is paused: gateway is down". */
export function formatPause(rule: LimitRuleInfo): string {
  const what = rule.handler ?? `Scope ${rule.pattern}`;
  const answer = rule.refuse === true ? " and rejects calls with 503" : "";
  return `${what} is paused${answer}${rule.description === undefined ? "" : `: ${rule.description}`}`;
}
