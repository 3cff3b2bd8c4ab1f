import { sqlMigrations } from "../database/migrations.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";

/** Rejects a request while replicas have not applied the migration. `feature` is the subject of the message, such as "A label". */
export function requireMigration(
  { database, engine }: Pick<OperationDeps, "database" | "engine">,
  name: string,
  feature: string,
): void {
  if (database.hasMigration(name)) return;
  const format = sqlMigrations[name]?.format;
  if (format === undefined) throw new Error(`There is no migration ${name} with a data format.`);
  const reason = engine.cluster?.pendingUpgrade?.reason ?? "the database has not been migrated yet";
  throw new RefusedError(
    "upgrade_unfinished",
    `${feature} needs the upgrade to data format ${format}, which is pending: ${reason}.`,
    "Once every replica is upgraded, an administrator can run: slipway finish-upgrade",
  );
}
