/**
 * Warns about limit rules that probably have the wrong target. Such a rule is still accepted, because it may be set before
 * its deployment is registered.
 */

import type { ServiceEntry, Tables } from "@holdfast/engine";
import { HANDLER_RULE_PREFIX, serviceOfLimitPattern, formatLimitPattern } from "@holdfast/protocol";

import { truncateForList } from "../../base/index.ts";

/** Returns a warning if the pattern names a service, handler or key that no deployment serves. */
export function unmatchedRuleWarning(tables: Tables, pattern: string): string | undefined {
  const mismatch = unmatchedRuleReason(tables, pattern);
  return (
    mismatch &&
    `The rule for ${formatLimitPattern(pattern)} matches no registered handler: ${describe(mismatch)}.`
  );
}

/**
 * Returns the warning for a rule that is being set. In addition to `unmatchedRuleWarning`, it detects a scope pattern that
 * looks like "service/handler".
 */
export function newRuleWarning(tables: Tables, pattern: string): string | undefined {
  const [scope = "", ...limitKey] = pattern.split("/");
  if (limitKey.length !== 1 || tables.service(scope) === undefined)
    return unmatchedRuleWarning(tables, pattern);
  return `This rule is for a scope named ${scope}. For the service, use the pattern "${HANDLER_RULE_PREFIX}${pattern}".`;
}

export type UnmatchedRuleReason =
  | { readonly kind: "no service"; readonly name: string }
  | { readonly kind: "no keys"; readonly service: ServiceEntry }
  | { readonly kind: "no handler"; readonly service: ServiceEntry; readonly handler: string };

/**
 * Returns the reason why a pattern matches nothing. Returns undefined for a scope pattern, or if the pattern matches a
 * registered handler.
 */
export function unmatchedRuleReason(tables: Tables, pattern: string): UnmatchedRuleReason | undefined {
  if (!pattern.startsWith(HANDLER_RULE_PREFIX)) return undefined;
  const name = serviceOfLimitPattern(pattern);
  const service = tables.service(name);
  if (service === undefined) return { kind: "no service", name };
  const [, handler = "", ...afterKey] = pattern.split("/");
  if (afterKey.length > 0)
    return service.manifest.kind === "service" ? { kind: "no keys", service } : undefined;
  return handler === "*" || service.handlers.has(handler)
    ? undefined
    : { kind: "no handler", service, handler };
}

function describe(mismatch: UnmatchedRuleReason): string {
  if (mismatch.kind === "no service")
    return `no deployment serves "${mismatch.name}". Check the name, or register the service`;
  const { manifest, handlers } = mismatch.service;
  const { name, kind } = manifest;
  if (mismatch.kind === "no keys") return `"${name}" is a plain service and has no keys. Use ${name}/*`;
  const reason = `"${name}" has no handler "${mismatch.handler}". Use one of: ${truncateForList([...handlers.keys()].join(", "))}`;
  return kind === "service" ? reason : `${reason}. For a key, use ${name}/${mismatch.handler}/*`;
}
