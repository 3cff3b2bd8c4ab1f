import { Argument, type Command } from "commander";

import { refused } from "../../database/database-error.ts";
import { shownAddress } from "../../database/mysql/address.ts";
import { readRowsConfig, UsageError, type GivenSettings } from "../../platform/config.ts";
import { DataLockedError } from "../../platform/data-lock.ts";
import type { CommandContext } from "../command-context.ts";
import { namedAddress } from "../connection.ts";
import type { Runner } from "../runner.ts";

export function addMoveRows(program: Command, run: Runner): void {
  program
    .command("move-rows")
    .addArgument(new Argument("<to>", "where they are to be").choices(["mysql", "sqlite"]))
    .summary("move the rows into MySQL or MariaDB, or back")
    .description(
      "Move the rows of a stopped Slipway into the database that --database names, or from there back into the data directory. Every value is compared. If it is interrupted, run it again.",
    )
    .action(run(move));
}

async function move(context: CommandContext, to: "mysql" | "sqlite"): Promise<void> {
  const { options, caller } = context;
  if (namedAddress(options, caller.environment) !== undefined)
    throw new UsageError("move-rows works on this machine only. Name the data directory: --data FOLDER");
  const config = readRowsConfig(options as GivenSettings, caller.environment, caller.folder);
  const { moveRows } = await import("../../platform/rows/move-rows.ts");
  const rows = await moveRows(config, to).catch((error: unknown) => {
    if (!(error instanceof DataLockedError)) throw error;
    throw refused(
      error.message,
      "Stop it first. If it was started with --keep-apps, visitors notice nothing.",
    );
  });
  const { database, dataDirectory } = config;
  const place = to === "mysql" && database !== undefined ? shownAddress(database) : dataDirectory;
  context.answer({ to, place, rows: rows ?? 0 }, () =>
    [
      rows === undefined
        ? `The rows are in ${place} already.`
        : `Moved ${rows} rows into ${place}, and compared them.`,
      to === "mysql"
        ? "From now on, every start needs this database."
        : "From now on, start without a database.",
    ].join("\n"),
  );
}
