import { superviseQueries } from "@holdfast/server";

import { defineCommand, type CliCommand } from "../command.ts";

export const queryProcess: CliCommand = defineCommand({
  run() {
    superviseQueries();
    return new Promise<never>(() => undefined);
  },
});
