import { superviseQueries } from "@holdfast/server";

import { defineCommand, type Command } from "../command.ts";

export const queryProcess: Command = defineCommand({
  run() {
    superviseQueries();
    return new Promise<never>(() => undefined);
  },
});
