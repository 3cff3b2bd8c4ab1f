/** Limit rules and pauses match the name that was called, so they do not follow a rename. */

import type { DeploymentRow, Tables } from "@holdfast/engine";
import {
  HANDLER_RULE_PREFIX,
  toRuleOptions,
  formatLimitRule,
  type ServiceManifest,
  type TriggerChange,
} from "@holdfast/protocol";

import { handlerLabel } from "./list-triggers.ts";
import { planRouting } from "./plan-routing.ts";

/** Both names have the form "service/handler". */
type Rename = readonly [from: string, to: string];

export function handlerRenames({ name: service, handlers }: ServiceManifest): Rename[] {
  return handlers.flatMap(({ name, renamedFrom = [] }) =>
    renamedFrom.map((former): Rename => [former, `${service}/${name}`]),
  );
}

export function triggerRenames(triggers: readonly TriggerChange[]): Rename[] {
  return triggers.flatMap((trigger): Rename[] =>
    trigger.renamedFrom === undefined ? [] : [[handlerLabel(trigger.renamedFrom), handlerLabel(trigger)]],
  );
}

/** Returns a warning for each rule that the new name lacks. Any rule replaces a limit, but only a pause replaces a pause. */
export function limitRuleRenameWarnings({ limits }: Tables, renames: readonly Rename[]): string[] {
  const enabledRule = (pattern: string) => {
    const rule = limits.rules.get(HANDLER_RULE_PREFIX + pattern);
    return rule?.disabled === false ? rule : undefined;
  };
  const warnings = renames
    .flatMap(([from, to]): Rename[] => [
      [servicePattern(from), servicePattern(to)],
      [from, to],
    ])
    .flatMap(([from, to]) => {
      const [former, current] = [enabledRule(from), enabledRule(to)];
      if (former === undefined) return [];
      const isPause = former.concurrency === 0;
      if (isPause ? current?.concurrency === 0 : current !== undefined) return [];
      // Unlike services pause, rules set accepts a name that is not registered yet.
      const advice = isPause
        ? `To pause it, run: holdfast rules set --handler '${to}' --concurrency 0`
        : `To create a rule for it, use: holdfast rules set --handler '${to}'`;
      return `The rule for ${from} (${formatLimitRule(toRuleOptions(former))}) does not apply to ${to}. ${advice}`;
    });
  return [...new Set(warnings)];
}

function servicePattern(handler: string): string {
  return `${handler.slice(0, handler.indexOf("/"))}/*`;
}

// Finds the triggers that the removal of a deployment would activate again under a former name.

/** Returns the reason why the removal would run work under both the former and the new name, if it would. */
export function formerNameConflictReason(
  tables: Tables,
  { id, manifest }: Readonly<DeploymentRow>,
): string | undefined {
  const { before, after } = planRouting(tables, { services: [], deployment: id });
  // A new name that this deployment still serves ends with the removal, which undoes the rename.
  const renames = new Map(
    manifest.services.filter(({ name }) => tables.service(name)?.deployment !== id).flatMap(handlerRenames),
  );
  for (const trigger of after.triggers.filter((each) => !before.has(each))) {
    const former = handlerLabel(trigger);
    const renamed = after.doubles(trigger).find((other) => after.isRenamed(trigger, other));
    const current = renamed === undefined ? renames.get(former) : handlerLabel(renamed);
    if (current !== undefined)
      return (
        `${id} cannot be removed yet: an older deployment would serve ${trigger.service} again, so ${former} would run ` +
        `in addition to ${current}. First run: holdfast services retire ${trigger.service}`
      );
  }
  return undefined;
}
