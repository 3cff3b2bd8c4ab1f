import type { Command } from "commander";

import { readSlipwayConfig, UsageError, type SettingFlags } from "../../platform/config.ts";
import type { MoveState } from "../../platform/move/move-to-replicas.ts";
import { requireReplicaConfig } from "../../platform/replicas/settings.ts";
import type { CliActionWrapper, SlipwayCli } from "../command-context.ts";
import { explicitServerUrl } from "../connection.ts";

interface MoveOptions {
  readonly check?: boolean;
  readonly wait?: boolean;
}

const RESULTS: Readonly<Record<MoveState, string>> = {
  movable: "The installation can move to replicas.",
  committed: "The move is committed but unfinished. Run the command without --check.",
  moved: "The installation has moved. Start the replicas with these settings and empty data directories.",
};

export function addMoveToReplicasCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("move-to-replicas")
    .option("--check", "only check whether the installation can move; Slipway can be running")
    .option("--wait", "only wait until a move has finished, such as before starting a replica")
    .summary("move a single server's data to replicas")
    .description(
      "Move the data directory to the database, shared log and store of replicas. Use the replicas' settings. The command waits for Slipway to stop, and applications keep serving. If the command is interrupted, run it again.",
    )
    .action(run(move));
}

async function move(context: SlipwayCli, { check = false, wait = false }: MoveOptions): Promise<void> {
  const { options, caller } = context;
  if (check && wait) throw new UsageError("Specify either --check or --wait.");
  if (explicitServerUrl(options, caller.environment) !== undefined)
    throw new UsageError(
      "move-to-replicas works only on the local machine. Specify the data directory: --data FOLDER",
    );
  const settings = readSlipwayConfig(options as SettingFlags, caller.environment, caller.folder);
  if (settings.sharedLog === undefined)
    throw new UsageError("move-to-replicas requires the settings of the replicas, including --shared-log.");
  // The command does not listen, so it needs no address of its own.
  const config = requireReplicaConfig({ ...settings, advertiseHost: "localhost" });
  const { checkMove, moveToReplicas, waitForMove } = await import("../../platform/move/move-to-replicas.ts");
  const onProgress = (message: string): void => {
    if (options.json !== true) caller.printError(message);
  };
  if (!check) await (wait ? waitForMove : moveToReplicas)(config, onProgress);
  const state = check ? await checkMove(config) : "moved";
  context.result({ state }, () => RESULTS[state]);
}
