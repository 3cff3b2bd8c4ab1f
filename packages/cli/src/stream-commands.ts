/** The subcommands for lists, streams and events. See `command-table.ts`. */
import type { Subcommand } from "./command.ts";

export const listCommands: readonly Subcommand[] = [
  {
    name: "list",
    summary: "list the lists and their sizes",
    load: async () => (await import("./commands/lists/list.ts")).list,
  },
  {
    name: "read",
    summary: "print the items of a list",
    load: async () => (await import("./commands/lists/read.ts")).read,
  },
  {
    name: "delete",
    summary: "delete a list",
    load: async () => (await import("./commands/lists/delete.ts")).remove,
  },
];

export const streamCommands: readonly Subcommand[] = [
  {
    name: "list",
    summary: "list streams and their sizes",
    load: async () => (await import("./commands/streams/list.ts")).list,
  },
  {
    name: "delete",
    summary: "delete the items of streams",
    load: async () => (await import("./commands/streams/delete.ts")).remove,
  },
  {
    name: "read",
    summary: "print the items of a stream as they are written",
    load: async () => (await import("./commands/streams/read.ts")).read,
  },
];

export const eventCommands: readonly Subcommand[] = [
  {
    name: "send",
    summary: "send an event to its subscribers and to the invocations that are waiting for it",
    load: async () => (await import("./commands/events/send.ts")).send,
  },
  {
    name: "list",
    summary: "list retained events and the handlers that received them",
    load: async () => (await import("./commands/events/list.ts")).list,
  },
  {
    name: "redeliver",
    summary: "deliver retained events to one subscriber",
    load: async () => (await import("./commands/events/redeliver.ts")).redeliver,
  },
  {
    name: "delete",
    summary: "delete retained events, also from batches that have not started",
    load: async () => (await import("./commands/events/delete.ts")).remove,
  },
];
