import { Argument, type Command } from "commander";

import { databaseRejection } from "../../database/database-error.ts";
import { formatMysqlAddress } from "../../database/mysql/address.ts";
import { readDatabaseConfig, UsageError, type SettingFlags } from "../../platform/config.ts";
import { DataLockedError } from "../../platform/data-lock.ts";
import type { CommandContext, CommandRunner } from "../command-context.ts";
import { explicitServerUrl } from "../connection.ts";

export function addMoveRowsCommand(program: Command, run: CommandRunner): void {
  program
    .command("move-rows")
    .addArgument(new Argument("<to>", "destination database").choices(["mysql", "sqlite"]))
    .summary("migrate Slipway's data between SQLite and MySQL or MariaDB")
    .description(
      "Move Slipway's data to the database specified by --database, or from that database back to the data directory. Slipway must be stopped. Every value is verified. If the command is interrupted, run it again.",
    )
    .action(run(move));
}

async function move(context: CommandContext, to: "mysql" | "sqlite"): Promise<void> {
  const { options, caller } = context;
  if (explicitServerUrl(options, caller.environment) !== undefined)
    throw new UsageError(
      "move-rows works only on the local machine. Specify the data directory: --data FOLDER",
    );
  const config = readDatabaseConfig(options as SettingFlags, caller.environment, caller.folder);
  const { moveRows } = await import("../../platform/database/move-rows.ts");
  const rows = await moveRows(config, to).catch((error: unknown) => {
    if (!(error instanceof DataLockedError)) throw error;
    throw databaseRejection(
      error.message,
      "Stop Slipway first. If it was started with --keep-apps, traffic is not interrupted.",
    );
  });
  const { database, dataDirectory } = config;
  const place = to === "mysql" && database !== undefined ? formatMysqlAddress(database) : dataDirectory;
  context.result({ to, place, rows: rows ?? 0 }, () =>
    [
      rows === undefined
        ? `The rows are already in ${place}.`
        : `Moved ${rows} rows to ${place} and verified them.`,
      to === "mysql"
        ? "Slipway now requires this database to start."
        : "From now on, start Slipway without --database.",
    ].join("\n"),
  );
}
