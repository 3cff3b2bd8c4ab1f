/** The subcommands for the webhook queue. See `command-table.ts`. */
import type { Subcommand } from "./command.ts";

export const webhookQueue: readonly Subcommand[] = [
  {
    name: "list",
    summary: "list the deliveries that are waiting for verification or were rejected",
    load: async () => (await import("./commands/webhook-queue.ts")).list,
  },
  {
    name: "retry",
    summary: "verify rejected deliveries again",
    load: async () => (await import("./commands/webhook-queue.ts")).retry,
  },
  {
    name: "delete",
    summary: "delete queued deliveries",
    load: async () => (await import("./commands/webhook-queue.ts")).remove,
  },
];
