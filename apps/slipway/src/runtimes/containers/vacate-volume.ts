/** Stops the containers that use a volume, so that files can move out of it. */

import { TerminalError } from "@holdfast/sdk";

import { SupervisedProcess } from "../supervisor/supervised-process.ts";
import type { ContainerEngine } from "./container-engine.ts";
import { COMMAND_LABEL, findContainers } from "./strays.ts";

/**
 * Stops the containers that mount `folder`. Each instance is stopped by its supervisor, which completes the graceful stop
 * even if Slipway is killed. The region then restarts the instance. `graceMs` is used if a supervisor does not report its
 * instance's grace period.
 *
 * @throws TerminalError "volume_in_use" if a command uses the volume, because a command cannot be restarted. Nothing is
 * stopped in that case.
 */
export async function stopVolumeUsers(
  engine: ContainerEngine,
  dataDirectory: string,
  folder: string,
  graceMs: number,
): Promise<void> {
  const users = await findContainers(engine, dataDirectory, ({ Mounts }) =>
    (Mounts ?? []).some(({ Source }) => Source === folder),
  );
  if (users.some(({ Labels, State }) => COMMAND_LABEL in Labels && State === "running"))
    throw new TerminalError(
      "The new image changes a VOLUME path to a subdirectory, but a running command is using that volume. Retry when the command has finished.",
      { code: "volume_in_use", status: 409 },
    );
  await Promise.all(
    users.map(async ({ Id, home, Labels }) => {
      const program = COMMAND_LABEL in Labels ? undefined : await SupervisedProcess.takeOver(home);
      program?.stop(program.graceMs ?? graceMs);
      await program?.exited;
      // A supervisor that was killed leaves its container behind.
      await engine.remove(Id);
    }),
  );
}
