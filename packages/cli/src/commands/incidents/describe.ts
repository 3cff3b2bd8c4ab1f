import { errorCatalogue } from "@holdfast/protocol";

import { CliError } from "../../cli-error.ts";
import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { ID_ARGUMENT, showIncident } from "./incident-view.ts";

export const describe: Command = defineCommand({
  description:
    "Shows an open or resolved incident. For permanent failures and steps that were not undone, it lists the calls that need manual repair.",
  args: [ID_ARGUMENT],
  options: connectionOptions,
  examples: [
    { line: "holdfast incidents describe inc_1bcde", help: "show an incident and its affected calls" },
  ],
  async run({ args: [id], options, out, environment }) {
    const { open, healed } = await connectClient(options, environment).admin.incidents();
    const incident = [...open, ...healed].find((one) => one.id === id);
    if (incident === undefined) {
      throw new CliError("incident-not-found", `Incident "${id}" not found`, {
        exitCode: ExitCode.notFound,
        hint: errorCatalogue["incident-not-found"].hint,
      });
    }
    out.result(incident, () => showIncident(incident, out, true));
  },
});
