import type { ExpressionBuilder } from "kysely";

import type { SlipwayAuditEntry } from "../database/audit.ts";
import type { SlipwayTables } from "../database/tables.ts";
import { deploymentIdPrefix, DEPLOYMENT_ID_DIGITS } from "../model/deployment-id.ts";
import type { ProjectScope } from "../model/token-scope.ts";
import type { OperationDeps } from "./dependencies.ts";

export type AuditQuery = { readonly before?: number; readonly limit?: number; readonly scope?: ProjectScope };

export interface AuditEntryDto extends Required<SlipwayAuditEntry> {
  readonly id: string;
}

const LIMIT = 100;

/** Actions grouped by target type. A project-scoped token cannot see actions that are not listed here. */
const ON_PROJECT = ["delete", "restore", "postpone", "configure"];
const ON_DEPLOYMENT = [
  "deploy",
  "cancel",
  "promote",
  "rollback",
  "wake",
  "stop",
  "canary promote",
  "canary pause",
  "canary resume",
  "canary abort",
];
const ON_ENVIRONMENT = [
  "stop",
  "unpin",
  "delete preview",
  "run",
  "schedule run",
  "variable set",
  "variable remove",
  "domain add",
  "domain remove",
];

/** Returns audit log entries, newest first. */
export async function listAuditEntries(
  { database }: Pick<OperationDeps, "database">,
  { before, limit = LIMIT, scope }: AuditQuery = {},
): Promise<readonly AuditEntryDto[]> {
  let query = database.read.selectFrom("audit").selectAll().orderBy("at", "desc").orderBy("id").limit(limit);
  if (before !== undefined) query = query.where("at", "<", before);
  if (scope !== undefined) query = query.where((where) => concerns(where, scope));
  const rows = await query.execute();
  return rows.map((row) => ({ ...row, detail: JSON.parse(row.detail) as AuditEntryDto["detail"] }));
}

/** Matches entries by target name, because an entry outlives its target. Project names contain no LIKE wildcards. */
function concerns(where: ExpressionBuilder<SlipwayTables, "audit">, projects: readonly string[]) {
  const targetLike = (pattern: (project: string) => string) =>
    where.or(projects.map((project) => where("target", "like", pattern(project))));
  return where.or([
    where("action", "in", ON_PROJECT).and("target", "in", projects),
    where("action", "in", ON_ENVIRONMENT).and(targetLike((project) => `${project}/%`)),
    where("action", "in", ON_DEPLOYMENT)
      .and("target", "not like", "%/%")
      .and(targetLike((project) => deploymentIdPrefix(project) + "_".repeat(DEPLOYMENT_ID_DIGITS))),
  ]);
}
