/**
 * Confirms commits in a single-primary group of MySQL Group Replication.
 *
 * A commit succeeds only after a majority of the group has received it. However, a group shrinks when members leave, and a
 * single member is its own majority. If another member is online after a commit, the commit has reached a second machine,
 * either as part of that majority or when the member joined.
 */

import { mysqlErrno, SetupError, TABLE_ACCESS_DENIED } from "./errors.ts";
import type { MysqlServerVariables } from "./replication.ts";
import type { RunSql } from "./session.ts";

/** Makes a new primary apply the commits of its predecessor before it runs a statement. MySQL 8.0 does not by default. */
export const PRIMARY_CATCH_UP_SQL =
  "SET SESSION group_replication_consistency = 'BEFORE_ON_PRIMARY_FAILOVER'";

const MEMBERS = "performance_schema.replication_group_members";

export function hasGroupReplication(settings: MysqlServerVariables): boolean {
  return (settings.get("group_replication_group_name") ?? "") !== "";
}

/**
 * Returns the number of online secondaries, or undefined unless the server is known to be the only primary of a running group.
 * A missing privilege is an error only if `isRequired` is true.
 */
export async function countMysqlSecondaries(query: RunSql, isRequired: boolean): Promise<number | undefined> {
  const members = await query(
    `SELECT member_role, member_id = @@global.server_uuid FROM ${MEMBERS}
     WHERE member_state = 'ONLINE' AND @@global.group_replication_single_primary_mode`,
  ).catch((error: unknown) => {
    if (mysqlErrno(error) !== TABLE_ACCESS_DENIED) throw error;
    if (!isRequired) return [];
    throw new SetupError(
      "the database user cannot read the members of the replication group",
      `Run: GRANT SELECT ON ${MEMBERS} TO user`,
    );
  });
  const isPrimary = members.some(([role, isSelf]) => role === "PRIMARY" && isSelf === 1);
  return isPrimary ? members.length - 1 : undefined;
}
