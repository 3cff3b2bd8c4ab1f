import { join } from "node:path";

import { killOrphans } from "../processes/orphans.ts";
import { KeyFileSecretCipher } from "../secrets/secret-encryption.ts";
import type { Config } from "./config.ts";
import { openSlipwayDb, type DbOutageOptions } from "./database/open-database.ts";
import { resumePausedApps } from "./detached-processes.ts";
import type { LeaderParts, StoredData } from "./platform-dependencies.ts";

/** The first step of every start. The caller must hold the data directory's lock. */
export async function openStoredData(
  config: Config,
  events: DbOutageOptions,
  leader: LeaderParts | undefined,
): Promise<StoredData> {
  const { dataDirectory, secretsKey } = config;
  // Kill processes left over from an earlier run, so that they cannot modify the files that the start reads.
  const leftovers = killOrphans(dataDirectory);
  resumePausedApps(dataDirectory);
  const database = leader?.database ?? (await openSlipwayDb(config, events));
  const secrets = leader?.secrets ?? KeyFileSecretCipher.open(join(dataDirectory, "secrets.key"), secretsKey);
  return { database, secrets, leader, leftovers };
}
