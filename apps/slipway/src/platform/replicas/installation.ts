/**
 * Ties the database, the shared log and the secrets key of a replicated installation together.
 *
 * The database belongs to replicas if its owner row has the ID of its replicas row. The log's database has a row with the same
 * ID and the number of committed transactions, which can be one less than the database's. Restoring only one of the two
 * databases therefore makes them disagree.
 */

import { randomBytes, randomUUID } from "node:crypto";

import { DatabaseError, dbRejectedError } from "../../database/database-error.ts";
import type { MysqlAddress } from "../../database/mysql/address.ts";
import { AutocommitClient } from "../../database/mysql/autocommit-client.ts";
import {
  CREATE_OWNER_TABLE,
  DB_OWNER_TABLE,
  DB_REPLICAS_TABLE,
  NO_DATABASE_OWNER,
  type DatabaseOwner,
} from "../../database/mysql/ownership.ts";
import { isDdlAlreadyApplied } from "../../database/mysql/server-errors.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { keyFingerprint, SecretsKeyError, type SecretsEncryptionKey } from "../../secrets/key-file.ts";
import type { Config } from "../config.ts";
import { requireReplicaConfig, type ReplicaConfig } from "./settings.ts";

export const LOG_TABLE = "slipway_installation";
const SALT_BYTES = 16;
const RESTORE_HINT = "Specify the matching database, or restore a Slipway backup, which contains both.";

type Databases = Pick<ReplicaConfig, "database" | "sharedLog">;
type InstallationConfig = Databases & Pick<ReplicaConfig, "secretsKey">;

export interface Installation {
  readonly id: string;
  readonly fingerprint: string;
  readonly salt: string;
  /** The ID of the data directory that the installation was moved from. Empty for a new installation. */
  readonly formerOwner: string;
  /** The engine's ID of the shared log. Empty until the first election. */
  readonly logId: string;
  /** The number of the latest election whose winner has reached the database. */
  readonly term: number;
}

/** Returns undefined unless the database belongs to replicas. */
export async function readInstallation(address: MysqlAddress): Promise<Installation | undefined> {
  await using database = new AutocommitClient(address);
  return (await readOwnership(database)).installation;
}

async function readOwnership(database: AutocommitClient) {
  const owner = await database.onlyRow(DB_OWNER_TABLE);
  const row = await database.onlyRow(DB_REPLICAS_TABLE);
  if (row === undefined || row["id"] !== owner?.["id"]) return { owner, installation: undefined };
  const { id, fingerprint, salt, former_owner: formerOwner, log_id: logId, term } = row;
  return { owner, installation: { id, fingerprint, salt, formerOwner, logId, term } as Installation };
}

/**
 * Verifies that the settings name the parts of one installation, from one point in time. Returns undefined if the installation
 * has yet to be created. Changes nothing, and is correct while other replicas start or work.
 *
 * @throws DatabaseError "database_away" if waiting can help.
 */
export async function verifyInstallation(config: InstallationConfig): Promise<Installation | undefined> {
  await using database = new AutocommitClient(config.database);
  await using log = new AutocommitClient(config.sharedLog);
  // Writers change the database first. Reading the log before and after the database gives both bounds for its state.
  const isLogUsed = (await log.tables()).some((table) => table !== LOG_TABLE);
  const before = await log.onlyRow(LOG_TABLE);
  const isUsed = (await database.tables()).some(
    (table) => table !== DB_OWNER_TABLE && table !== DB_REPLICAS_TABLE,
  );
  const { owner, installation } = await readOwnership(database);
  const after = await log.onlyRow(LOG_TABLE);
  if (installation === undefined) {
    if (owner !== undefined && owner["id"] !== NO_DATABASE_OWNER)
      throw new DatabaseError(
        "database_away",
        `The database still belongs to the data directory ${String(owner["place"])}.`,
        "To move that installation, run: slipway move-to-replicas",
      );
    if (isUsed || owner !== undefined)
      throw dbRejectedError(
        "The database contains other data.",
        "A new installation requires two empty databases.",
      );
    if (isLogUsed || before !== undefined)
      throw dbRejectedError(
        "The database is empty, but the database of the shared log is not.",
        RESTORE_HINT,
      );
    return undefined;
  }
  if (installation.fingerprint !== keyFingerprint(config.secretsKey))
    throw new SecretsKeyError(
      "--secrets-key-file is not the key that this installation was encrypted with. Supply the original key.",
    );
  if (after === undefined && !isUsed && !isLogUsed) return undefined;
  if (after?.["id"] !== installation.id) throw foreignLogError();
  const changes = Number(owner?.["changes"]);
  const [least, most] = [Number(before?.["changes"] ?? 0), Number(after["changes"] ?? changes)];
  if (changes < least)
    throw mismatchError(`The database is older than the shared log: it has ${changes} of ${least} changes.`);
  if (changes > most + 1)
    throw mismatchError(
      `The shared log is older than the database: it has recorded ${most} of ${changes} changes.`,
    );
  return installation;
}

/** Checks whether a replica would start with these settings. */
export async function checkInstallation(
  config: Config,
): Promise<{ readonly isFine: boolean; readonly text: string }> {
  try {
    const found = await verifyInstallation(requireReplicaConfig(config));
    return {
      isFine: true,
      text: found ? "matches the shared log and the secrets key" : "and the shared log are unused",
    };
  } catch (error) {
    const text = error instanceof Error ? error.message : errorSummary(error);
    return { isFine: false, text: text.replaceAll(/\n */g, " ") };
  }
}

export function foreignLogError(): DatabaseError {
  return dbRejectedError(
    "The database is in use, but the shared log is empty or belongs to another installation.",
    RESTORE_HINT,
  );
}

export function mismatchError(reason: string): DatabaseError {
  return dbRejectedError(
    reason,
    `It may be a restored dump or a lagging replica. ${RESTORE_HINT}`,
    `To continue anyway, stop all replicas. Then run "UPDATE ${LOG_TABLE} SET changes = NULL" in the log's database, and "UPDATE ${DB_REPLICAS_TABLE} SET term = 0" in the other. Applications that are not in the database are then stopped, and steps may run again.`,
  );
}

/** Like `verifyInstallation`, but creates a missing installation. The first insert wins, so replicas can race or crash here. */
export async function openInstallation(config: InstallationConfig): Promise<Installation> {
  const existing = await verifyInstallation(config);
  if (existing !== undefined) return existing;
  await using database = new AutocommitClient(config.database);
  await using log = new AutocommitClient(config.sharedLog);
  await createTables(database, log);
  await database.run(
    `insert ignore into ${DB_REPLICAS_TABLE} (one, id, fingerprint, salt) values (1, ?, ?, ?)`,
    [randomUUID(), keyFingerprint(config.secretsKey), randomBytes(SALT_BYTES).toString("hex")],
  );
  const { id } = (await database.onlyRow(DB_REPLICAS_TABLE)) ?? {};
  await database.run(`insert ignore into ${DB_OWNER_TABLE} values (1, ?, '', 0, '', 0)`, [id]);
  if ((await readOwnership(database)).installation !== undefined)
    await log.run(`insert ignore into ${LOG_TABLE} values (1, ?, 0)`, [id]);
  return await openInstallation(config);
}

/**
 * Transfers a data directory's database to replicas. The caller must have filled the shared log and closed the database. Only
 * the last statement takes effect, and a call after that statement changes nothing.
 */
export async function assignToReplicas(
  config: Databases,
  { id: formerOwner }: Pick<DatabaseOwner, "id">,
  { key, salt }: SecretsEncryptionKey,
): Promise<void> {
  await using database = new AutocommitClient(config.database);
  await using log = new AutocommitClient(config.sharedLog);
  const { owner, installation } = await readOwnership(database);
  if (installation?.formerOwner === formerOwner) return;
  if (owner?.["id"] !== formerOwner)
    throw dbRejectedError("The database does not belong to this data directory.");
  const id = `replicas-${formerOwner}`;
  if (((await log.onlyRow(LOG_TABLE))?.["id"] ?? id) !== id) throw foreignLogError();
  await createTables(database, log);
  await database.run(
    `replace into ${DB_REPLICAS_TABLE} (one, id, fingerprint, salt, former_owner) values (1, ?, ?, ?, ?)`,
    [id, keyFingerprint(key), salt, formerOwner],
  );
  await log.run(`replace into ${LOG_TABLE} values (1, ?, ?)`, [id, owner["changes"]]);
  await database.run(`update ${DB_OWNER_TABLE} set id = ? where id = ?`, [id, formerOwner]);
}

/** Records the database's transaction count beside the log. A former leader's late write cannot lower it. */
export async function recordChangeCount(log: AutocommitClient, changes: number): Promise<void> {
  await log.run(`update ${LOG_TABLE} set changes = greatest(coalesce(changes, 0), ?)`, [changes]);
}

async function createTables(database: AutocommitClient, log: AutocommitClient): Promise<void> {
  const options = "engine = InnoDB character set utf8mb4";
  await database.run(CREATE_OWNER_TABLE);
  await database
    .run(`alter table ${DB_OWNER_TABLE} add column epoch bigint not null default 0`)
    .catch((error: unknown) => {
      if (!isDdlAlreadyApplied(error)) throw error;
    });
  await database.run(
    `create table if not exists ${DB_REPLICAS_TABLE} (one integer primary key, id varchar(80) not null,
      fingerprint varchar(80) not null, salt varchar(80) not null, former_owner varchar(80) not null default '',
      log_id varchar(200) not null default '', term bigint not null default 0, address varchar(300) not null default '') ${options}`,
  );
  await log.run(
    `create table if not exists ${LOG_TABLE} (one integer primary key, id varchar(80) not null, changes bigint) ${options}`,
  );
}
