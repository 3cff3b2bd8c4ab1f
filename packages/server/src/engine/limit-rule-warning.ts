/** Warns about limit rules that probably name the wrong thing. Such a rule is accepted, because it may precede its deployment. */

import type { Tables } from "@holdfast/engine";
import { HANDLER_RULE, serviceOfRule, shownPattern } from "@holdfast/protocol";

import { listed } from "../base/shown-length.ts";

/** Returns a warning if the pattern names a service, handler or key that no deployment serves. */
export function unmatchedRuleWarning(tables: Tables, pattern: string): string | undefined {
  if (!pattern.startsWith(HANDLER_RULE)) return undefined;
  const reason = mismatchOf(tables, pattern);
  return reason && `The rule for ${shownPattern(pattern)} matches no registered handler: ${reason}.`;
}

/** Returns the warning for a rule that is being set. It also covers a scope pattern that looks like a handler. */
export function newRuleWarning(tables: Tables, pattern: string): string | undefined {
  const [scope = "", ...limitKey] = pattern.split("/");
  if (limitKey.length !== 1 || tables.service(scope) === undefined)
    return unmatchedRuleWarning(tables, pattern);
  return `This rule is for a scope named ${scope}. For the service, use --handler '${pattern}' or the pattern "${HANDLER_RULE}${pattern}".`;
}

function mismatchOf(tables: Tables, pattern: string): string | undefined {
  const name = serviceOfRule(pattern);
  const service = tables.service(name);
  if (service === undefined) return `no deployment serves "${name}". Check the name, or register the service`;
  const [, handler = "", ...afterKey] = pattern.split("/");
  const isKeyed = service.manifest.kind !== "service";
  if (afterKey.length > 0)
    return isKeyed ? undefined : `"${name}" is a plain service and has no keys. Use ${name}/*`;
  if (handler === "*" || service.handlers.has(handler)) return undefined;
  const handlers = `"${name}" has no handler "${handler}". Use one of: ${listed([...service.handlers.keys()].join(", "))}`;
  return isKeyed ? `${handlers}. For a key, use ${name}/${handler}/*` : handlers;
}
