import { HoldfastClientError, type Client } from "@holdfast/client";
import { formatLine } from "@holdfast/protocol";

import { confirmOption, changeOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const remove: Command = defineCommand({
  description:
    "Fails with exit code 4 if the deployment receives new calls or has pinned invocations. With --force, new calls are " +
    "rejected, and pinned invocations pause at their next attempt. Resume them on another deployment.",
  args: [{ name: "deployment", help: "deployment ID or ID prefix (dp_1…)" }],
  options: {
    force: {
      type: "boolean",
      short: "f",
      help: "remove the deployment even if it is in use, after confirmation",
    },
    ...confirmOption,
    ...changeOptions,
  },
  examples: [
    { line: "holdfast deployments remove dp_1cPQ", help: "remove a drained deployment" },
    {
      line: "holdfast deployments remove dp_1cPQ --force -y",
      help: "remove a deployment that is permanently offline",
    },
  ],
  async run({ args, options, out, environment }) {
    const { deployments } = connectClient(options, environment).admin;
    const { id, activeInvocations } = await deployments.get(args[0] ?? "");
    // Scripts need --yes if invocations are still pinned to the deployment. If the deployment is in use only because it
    // receives new calls, --force is enough.
    const asks = options.force && !options.yes && (activeInvocations > 0 || out.isInteractive);
    const inUse = asks ? await removeUnforced(deployments, id) : undefined;
    if (inUse !== undefined && !(await out.confirm(`${formatLine(inUse)}. Remove it anyway?`)))
      return ExitCode.failed;
    if (!asks || inUse !== undefined) await deployments.remove(id, options.force ? { force: true } : {});
    out.result({ id, removed: true, invocationsLeft: activeInvocations }, () => out.print(`${id} removed`));
    return ExitCode.ok;
  },
});

/**
 * Tries to remove the deployment without force. Returns the server's error message if the deployment is in use, or
 * `undefined` if it was removed.
 */
async function removeUnforced(
  deployments: Client["admin"]["deployments"],
  id: string,
): Promise<string | undefined> {
  try {
    await deployments.remove(id);
    return undefined;
  } catch (error) {
    if (error instanceof HoldfastClientError && error.code === "deployment-in-use") return error.message;
    throw error;
  }
}
