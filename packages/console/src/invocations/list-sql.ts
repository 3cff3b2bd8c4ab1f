import { parseDuration, parseTagFilter } from "@holdfast/protocol";

import { sqlLiteral } from "../components/format-value.ts";
import type { CallListQuery } from "./list-query.ts";

type Condition = (value: string) => string | undefined;

const equals =
  (column: string): Condition =>
  (value) =>
    `${column} = ${sqlLiteral(value)}`;

/** The SQL condition for each filter. A filter is absent if it has no column with the same meaning. */
const CONDITIONS: Readonly<Record<string, Condition>> = {
  ids: (value) => `id IN (${value.split(",").map(sqlLiteral).join(", ")})`,
  idPrefix: (value) => `substr(id, 1, ${value.length}) = ${sqlLiteral(value)}`,
  service: equals("target_service_name"),
  handler: equals("target_handler_name"),
  key: equals("target_service_key"),
  scope: equals("scope"),
  tags: tagsCondition,
  status: (value) => statusCondition(value.split(",")),
  reason: (value) => reasonCondition(value.split(",")),
  deployment: equals("pinned_deployment_id"),
  result: equals("completion_result"),
  createdBefore: (value) => `created_at < ${sqlTime(value)}`,
  createdAfter: (value) => `created_at > ${sqlTime(value)}`,
  idempotencyKey: equals("idempotency_key"),
  failureGroup: equals("failure_group"),
  caller: equals("invoked_by_id"),
};

/** Returns the statement, or undefined if these filters or this sort order have no SQL equivalent. */
export function toInvocationListSql({ filters, sort, order }: CallListQuery): string | undefined {
  if (sort !== "created") return undefined;
  const conditions = Object.entries(filters).map(([name, value]) => CONDITIONS[name]?.(value));
  if (conditions.includes(undefined)) return undefined;
  const where = conditions.length === 0 ? "" : ` WHERE ${conditions.join(" AND ")}`;
  const direction = order === "desc" ? " DESC" : "";
  return `SELECT id, target, status, waiting_for, created_at FROM sys_invocation${where} ORDER BY created_at${direction} LIMIT 50`;
}

function tagsCondition(text: string): string | undefined {
  const tags = Object.entries(parseTagFilter(text) ?? {});
  return (
    tags.map(([name, value]) => `tags ->> ${sqlLiteral(name)} = ${sqlLiteral(value)}`).join(" AND ") ||
    undefined
  );
}

/**
 * Returns the condition for a status filter. In SQL, "pending" covers both "queued" and "ready", so the filter must include
 * both or neither.
 */
function statusCondition(statuses: readonly string[]): string | undefined {
  if (statuses.includes("queued") !== statuses.includes("ready")) return undefined;
  return `status IN (${statuses.map((status) => sqlLiteral(status === "queued" ? "pending" : status)).join(", ")})`;
}

/**
 * Returns the condition for a reason filter. Returns undefined for reasons that depend on deployment reachability, which is
 * not available in SQL.
 */
function reasonCondition(reasons: readonly string[]): string | undefined {
  if (reasons.some((reason) => ["no-process", "retry", "running"].includes(reason))) return undefined;
  return `reason IN (${reasons.map(sqlLiteral).join(", ")})`;
}

function sqlTime(value: string): string {
  return parseDuration(value) === undefined ? sqlLiteral(value) : `ago(${sqlLiteral(value)})`;
}
