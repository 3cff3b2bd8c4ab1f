import { setTimeout as sleep } from "node:timers/promises";

import { sql } from "kysely";

import { DbAvailability } from "../../database/availability.ts";
import { DatabaseError } from "../../database/database-error.ts";
import { BASE_DATA_FORMAT, migrationsOfFormat } from "../../database/migrations.ts";
import type { AutocommitClient } from "../../database/mysql/autocommit-client.ts";
import { LeaderFence, type LeaderFenceOptions } from "../../database/mysql/leader-fence.ts";
import type { MysqlRow } from "../../database/mysql/session.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { openMysql, outageReporter, type DbOutageOptions } from "../database/open-database.ts";
import type { LeaderParts } from "../platform-dependencies.ts";
import { recordChangeCount } from "./installation.ts";
import type { ReplicaConfig } from "./settings.ts";

const RETRY_MS = 250;

/** Takes the database over from the previous leader. `log` is a client of the shared log's database, for this use only. */
export async function openLeaderDatabase(
  config: Pick<ReplicaConfig, "database" | "sharedLog">,
  log: AutocommitClient,
  options: LeaderFenceOptions & DbOutageOptions,
): Promise<Pick<LeaderParts, "database" | "leadership">> {
  const fence = new LeaderFence(options);
  const availability = new DbAvailability();
  const onLogWait = outageReporter(config.sharedLog, availability, options);
  // The next transaction waits for this record, so the two counts never differ by more than one.
  const record = async (changes: number): Promise<void> => {
    for (let attempts = 1; ; attempts++) {
      try {
        await recordChangeCount(log, changes);
        return onLogWait();
      } catch (error) {
        if (attempts === 1) continue; // A closed session is not an outage.
        onLogWait(
          new DatabaseError(
            "database_away",
            "The database of the shared log is unavailable.",
            errorSummary(error),
          ),
        );
        await sleep(RETRY_MS);
      }
    }
  };
  const database = await openMysql(
    {
      address: config.database,
      owner: { id: options.installation, place: options.address, mayClaim: false },
      fence,
      onOpen: record,
      onCommit: record,
      onWait: outageReporter(config.database, availability, options),
    },
    // `ReplicaUpgrade` applies the later migrations.
    { availability, migrations: migrationsOfFormat(BASE_DATA_FORMAT) },
  );
  const confirm = (): Promise<void> =>
    fence.confirm(async (text) => (await sql.raw<MysqlRow>(text).execute(database.read)).rows[0]);
  return { database, leadership: { epoch: fence.epoch, confirm } };
}
