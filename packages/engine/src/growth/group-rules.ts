/** Rejects the rules under which `rejectSplitGroup` would fail calls that work with one partition. */
import type { HandlerTarget } from "../rows.ts";
import { callGroupKey } from "../rules/call-groups.ts";
import { resolveQueueing } from "../rules/limit-rules.ts";
import type { Tables } from "../tables/tables.ts";
import { GrowthError } from "./growth-error.ts";

export function requireNoGroupRules(tables: Tables): void {
  const names: string[] = [];
  for (const { manifest } of tables.services.values())
    for (const { name: handler, kind } of manifest.handlers) {
      const target: HandlerTarget = { service: manifest.name, handler, kind, key: "" };
      const queueing = kind === "plain" ? resolveQueueing(tables, target, undefined) : undefined;
      if (queueing !== undefined && callGroupKey({ target, extras: { queueing } }) !== undefined)
        names.push(`${manifest.name}/${handler}`);
    }
  if (names.length === 0) return;
  throw new GrowthError(
    `A debounce or singleton rule applies to ${names.join(", ")}. With several partitions, calls under such a rule are rejected if they have an idempotency key but no scope`,
    "Start the server, remove these rules, and repeat the command. Set them again afterwards if every call with an idempotency key also has a scope.",
  );
}
