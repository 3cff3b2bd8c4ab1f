/** Helpers shared by the commands for limit rules and pauses. */
import { HANDLER_RULE_PREFIX, formatLimitRule, type LimitRuleInfo } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { type ArgumentSpec, type CliOptionSpecs, stringFlag } from "../command.ts";

export const limitRulePatternArgSpec: ArgumentSpec = {
  name: "pattern",
  help: 'a scope, optionally followed by a limit key (scope/a/b); "*" matches any segment',
  optional: true,
};

export const limitRuleHandlerOptionSpec = {
  handler: stringFlag(
    "NAME",
    "limit a service (mail/*), handler (mail/send) or key (cart/ada/*) across all callers, instead of a scope",
  ),
} as const satisfies CliOptionSpecs;

export function parseLimitRulePatternArgs(scope: string | undefined, handler: string | undefined): string {
  if (handler === undefined && scope !== undefined) return scope;
  if (handler !== undefined && scope === undefined) return HANDLER_RULE_PREFIX + handler;
  throw usageError("Specify either a scope pattern or --handler", {
    hint: "For example: '*' for each scope, or --handler 'mail/*' for a service",
  });
}

export const pauseTargetArg: ArgumentSpec = {
  name: "name",
  help: "a service (billing), a handler (billing/charge), or an object or workflow key (cart/ada/*)",
  optional: true,
};

export const pauseScopeOption = {
  scope: stringFlag("SCOPE", "select a scope or scope/limit-key instead of a name"),
} as const satisfies CliOptionSpecs;

export function readPauseTarget(name: string | undefined, scope: string | undefined): string {
  if ((name === undefined) !== (scope === undefined)) return parseLimitRulePatternArgs(scope, name);
  throw usageError("Specify either a service, handler or key, or --scope", {
    hint: "For example: billing, billing/charge, 'cart/ada/*', or --scope acme",
  });
}

export function formatRule(rule: LimitRuleInfo): string {
  if (rule.afterPause === undefined) return plainText(rule);
  const pause = formatLimitRule({ concurrency: 0, refuse: rule.refuse === true });
  return rule.afterPause === null ? pause : `${pause}; after resuming: ${formatLimitRule(rule.afterPause)}`;
}

/** Formats a rule. If the rule has only a concurrency limit, returns just that number. */
function plainText(rule: LimitRuleInfo): string {
  const { concurrency = 0 } = rule;
  const text = formatLimitRule(rule);
  return concurrency > 0 && text === formatLimitRule({ concurrency }) ? String(concurrency) : text;
}
