/**
 * Loads a data directory and reports what a start would do. A rehearsal opens no platform, region, store or edge proxy, and
 * neither locks nor migrates the database.
 */

import { join } from "node:path";

import { DirectoryLockedError, loadConfig, rehearse, type Rehearsal } from "@holdfast/server";

import { sqlMigrations } from "../../database/migrations.ts";
import { formatMysqlAddress } from "../../database/mysql/address.ts";
import { MUST_RUN_STATUSES, DEPLOYING_STATUSES } from "../../model/deployment-status.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { checkSecretsKeyFile } from "../../secrets/key-file.ts";
import { openAlertReceivers } from "../alert-settings.ts";
import { BackupError } from "../backup-error.ts";
import type { Config, DatabaseConfig } from "../config.ts";
import { SLIPWAY_DB } from "../database/database-location.ts";
import { requireMatchingDbKind } from "../database/open-database.ts";
import { requireUsableDataDir } from "../database/usable-data-dir.ts";
import { openSqliteReadSnapshot } from "./sqlite-copy.ts";
import {
  isStoredDataPassive,
  readStoredAutomation,
  type SelectRows,
  type StoredAutomation,
} from "./stored-automation.ts";

export interface BackupStartupRehearsal extends Pick<Rehearsal, "lastRecordAt" | "invocations" | "problems"> {
  /** If true, a start does none of the reported work until the data is activated. */
  readonly isPassive: boolean;
  /** The deployments that are running or in flight. */
  readonly deployments: ReadonlyArray<{
    readonly project: string;
    readonly environment: string;
    readonly number: number;
    readonly status: string;
  }>;
  readonly deletions: ReadonlyArray<{ readonly project: string; readonly dueAt: string }>;
  readonly kubernetes: ReadonlyArray<{ readonly name: string; readonly namespace: string }>;
  readonly destinations: Rehearsal["destinations"];
  readonly automation: StoredAutomation & {
    readonly alertReceivers: readonly string[];
    readonly isPaused: boolean;
  };
}

/** These statements use only columns that every schema version has. */
const DEPLOYMENTS =
  "SELECT p.name AS project, e.name AS environment, d.number, d.status FROM deployment d " +
  "JOIN environment e ON e.id = d.environment_id JOIN project p ON p.id = e.project_id " +
  `WHERE d.status IN ('${[...MUST_RUN_STATUSES, ...DEPLOYING_STATUSES].join("', '")}') ORDER BY 1, 2, 3`;
const DELETIONS =
  "SELECT project_name, due_at FROM deletion WHERE state IN ('scheduled', 'purging') ORDER BY due_at";

export async function dryRunStartup(config: Config): Promise<BackupStartupRehearsal> {
  const { dataDirectory, database, store, backups, registry } = config;
  requireUsableDataDir(dataDirectory);
  if (config.sharedLog !== undefined)
    throw failed(
      "A rehearsal loads a data directory, and replicas keep no data there.\nTo check their settings, run doctor. To rehearse a backup, restore it, and omit --shared-log and --database.",
    );
  if (requireMatchingDbKind(config).kind === "nowhere")
    throw failed(`${dataDirectory} contains no Slipway data.`);
  const { lastRecordAt, invocations, problems } = await rehearseEngine(dataDirectory);
  checkSecretsKeyFile(join(dataDirectory, "secrets.key"), config.secretsKey);
  await using opened = new AsyncDisposableStack();
  const select = await openRowReader(config, opened, { mayBeRunning: false, toError: failed });
  const addresses = {
    database: database && formatMysqlAddress(database),
    store: store?.address,
    backupTo: backups?.to.address,
    registry,
  };
  return {
    lastRecordAt,
    invocations,
    problems,
    isPassive: await isStoredDataPassive(select),
    deployments: (await select(DEPLOYMENTS)).map(({ project, environment, number, status }) => ({
      project: String(project),
      environment: String(environment),
      number: Number(number),
      status: String(status),
    })),
    deletions: (await select(DELETIONS)).map((row) => ({
      project: String(row["project_name"]),
      dueAt: new Date(Number(row["due_at"])).toISOString(),
    })),
    automation: {
      ...(await readStoredAutomation(select)),
      alertReceivers: (await openAlertReceivers(config.alerts))?.receivers.map(({ name }) => name) ?? [],
      isPaused: config.isAutomationPaused,
    },
    kubernetes: config.kubernetes.map(({ name, namespace }) => ({ name, namespace })),
    destinations: Object.entries(addresses).flatMap(([setting, address]) =>
      address === undefined ? [] : [{ setting, address }],
    ),
  };
}

export async function rehearseEngine(directory: string): Promise<Rehearsal> {
  try {
    return await rehearse(loadConfig({ environment: {}, arguments: { data: join(directory, "engine") } }));
  } catch (error) {
    throw failed(
      error instanceof DirectoryLockedError
        ? `Slipway is running on ${directory}. Restore a backup into another directory, and rehearse that directory.`
        : errorSummary(error),
    );
  }
}

interface RowReaderOptions {
  readonly mayBeRunning: boolean;
  readonly toError: (message: string) => Error;
}

/** Opens a read-only snapshot of the rows. Their schema may be older than the current one. */
export async function openRowReader(
  config: DatabaseConfig,
  opened: AsyncDisposableStack,
  options: RowReaderOptions,
): Promise<SelectRows> {
  const select = await openSnapshot(config, opened, options);
  const applied = await select("SELECT name FROM kysely_migration");
  if (applied.some(({ name }) => !Object.hasOwn(sqlMigrations, String(name))))
    throw options.toError(
      `A newer version of Slipway wrote the data in ${config.dataDirectory}. Upgrade Slipway.`,
    );
  return select;
}

async function openSnapshot(
  config: DatabaseConfig,
  opened: AsyncDisposableStack,
  { mayBeRunning, toError }: RowReaderOptions,
): Promise<SelectRows> {
  if (config.database === undefined) {
    const file = opened.use(openSqliteReadSnapshot(join(config.dataDirectory, SLIPWAY_DB)));
    return (text) => Promise.resolve(file.prepare(text).all());
  }
  const { checkDatabase } = await import("../database/check-database.ts");
  const check = await checkDatabase(config, mayBeRunning);
  if (!check.isFine) throw toError(check.text);
  const { MysqlSession } = await import("../../database/mysql/session.ts");
  const session = opened.adopt(new MysqlSession(config.database), (each) => each.end());
  await session.begin();
  await session.run("START TRANSACTION READ ONLY");
  return async (text) => (await session.run(text)).rows;
}

function failed(message: string): BackupError {
  return new BackupError("rehearsal_failed", message);
}
