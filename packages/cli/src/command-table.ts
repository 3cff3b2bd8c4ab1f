/** The table of all commands. Each command is loaded on demand, so that the CLI does not load commands that it will not run. */
import { ACTION_HELP, ACTION_NAMES } from "@holdfast/protocol";

import type { Command, Subcommand } from "./command.ts";

// The subcommands for lists, streams and events. See `command-table.ts`.

const listCommands: readonly Subcommand[] = [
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

const streamCommands: readonly Subcommand[] = [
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

const eventCommands: readonly Subcommand[] = [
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

// The subcommands for the webhook queue. See `command-table.ts`.

const webhookQueue: readonly Subcommand[] = [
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

export type CommandEntry = {
  readonly name: string;
  readonly summary: string;
  /** True for internal commands that the CLI starts itself. They are not shown in the help. */
  readonly isHidden?: boolean;
  /** True if the command runs when its group is given without a subcommand. */
  readonly isDefault?: boolean;
} & ({ readonly load: () => Promise<Command> } | { readonly subcommands: readonly CommandEntry[] });

export type CommandGroup = { readonly title: string; readonly entries: readonly CommandEntry[] };

const deployments: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list deployments, newest first, and whether invocations still use them",
    load: async () => (await import("./commands/deployments/list.ts")).list,
  },
  {
    name: "register",
    summary: "register the services at a URL so that they can be called",
    load: async () => (await import("./commands/deployments/register.ts")).register,
  },
  {
    name: "describe",
    summary: "show a deployment and its services",
    load: async () => (await import("./commands/deployments/describe.ts")).describe,
  },
  {
    name: "activate",
    summary: "route new calls to an earlier deployment",
    load: async () => (await import("./commands/deployments/activate.ts")).activate,
  },
  {
    name: "unserved",
    summary: "list invocations that are waiting for an unavailable code version",
    load: async () => (await import("./commands/deployments/unserved.ts")).unserved,
  },
  {
    name: "since",
    summary: "list the ctx.since names and show which can be deleted",
    load: async () => (await import("./commands/deployments/since.ts")).since,
  },
  {
    name: "move",
    summary: "change the URL of a deployment",
    load: async () => (await import("./commands/deployments/move.ts")).move,
  },
  {
    name: "remove",
    summary: "remove a deployment that is no longer in use",
    load: async () => (await import("./commands/deployments/remove.ts")).remove,
  },
];

const incidents: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list open incidents, their impact and suggested fixes (default)",
    isDefault: true,
    load: async () => (await import("./commands/incidents/list.ts")).list,
  },
  {
    name: "describe",
    summary: "show the details of an incident",
    load: async () => (await import("./commands/incidents/describe.ts")).describe,
  },
  {
    name: "acknowledge",
    summary: "record that you are handling an incident",
    load: async () => (await import("./commands/incidents/acknowledge.ts")).acknowledge,
  },
  {
    name: "unacknowledge",
    summary: "remove the acknowledgement of an incident",
    load: async () => (await import("./commands/incidents/acknowledge.ts")).unacknowledge,
  },
];

const services: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list registered services",
    load: async () => (await import("./commands/services/list.ts")).list,
  },
  {
    name: "describe",
    summary: "show a service, its handlers and options, and example calls",
    load: async () => (await import("./commands/services/describe.ts")).describe,
  },
  {
    name: "releases",
    summary: "list the releases of a service and their health",
    load: async () => (await import("./commands/services/releases.ts")).releases,
  },
  {
    name: "rollback",
    summary: "move new calls and in-flight invocations to the last healthy release",
    load: async () => (await import("./commands/services/rollback.ts")).rollBack,
  },
  {
    name: "roll-back",
    summary: "alias of rollback",
    isHidden: true,
    load: async () => (await import("./commands/services/rollback.ts")).rollBack,
  },
  {
    name: "pause",
    summary: "pause a service, handler, key or scope",
    load: async () => (await import("./commands/services/pause.ts")).pause,
  },
  {
    name: "resume",
    summary: "resume a paused service, handler, key or scope",
    load: async () => (await import("./commands/services/resume.ts")).resume,
  },
];

const invocations: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list invocations, newest first",
    load: async () => (await import("./commands/invocations/list.ts")).list,
  },
  {
    name: "count",
    summary: "count invocations by status, service, handler or deployment",
    load: async () => (await import("./commands/invocations/count.ts")).count,
  },
  {
    name: "failures",
    summary: "group failures by cause, and show which started with a deployment",
    load: async () => (await import("./commands/invocations/failures.ts")).failures,
  },
  {
    name: "describe",
    summary: "show the status, journal and last failure of an invocation",
    load: async () => (await import("./commands/invocations/describe.ts")).describe,
  },
  {
    name: "compare",
    summary: "compare the steps of two invocations side by side",
    load: async () => (await import("./commands/invocations/compare.ts")).compare,
  },
  {
    name: "attach",
    summary: "wait for the outcome of an invocation",
    load: async () => (await import("./commands/invocations/attach.ts")).attach,
  },
  ...ACTION_NAMES.map((name) => ({
    name,
    summary: ACTION_HELP[name].summary,
    load: async () => (await import("./commands/invocations/action.ts")).actionCommand(name),
  })),
];

const jobs: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list bulk jobs, newest first",
    load: async () => (await import("./commands/jobs/list.ts")).list,
  },
  {
    name: "describe",
    summary: "show the progress and failures of a bulk job",
    load: async () => (await import("./commands/jobs/describe.ts")).describe,
  },
  {
    name: "stop",
    summary: "stop a bulk job",
    load: async () => (await import("./commands/jobs/stop.ts")).stop,
  },
];

const journals: readonly CommandEntry[] = [
  {
    name: "export",
    summary: "export the journals of in-flight invocations to a file",
    load: async () => (await import("./commands/journals/export.ts")).exportJournals,
  },
];

const log: readonly CommandEntry[] = [
  {
    name: "copy",
    summary: "move a server's data from a data directory to a shared log, or back",
    load: async () => (await import("./commands/log/copy.ts")).copy,
  },
];

const partitions: readonly CommandEntry[] = [
  {
    name: "grow",
    summary: "spread the data of a stopped server over more partitions",
    load: async () => (await import("./commands/partitions/grow.ts")).grow,
  },
];

const state: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list the keys with the longest queues, or all keys of a service",
    load: async () => (await import("./commands/state/list.ts")).list,
  },
  {
    name: "queue",
    summary: "show the invocation that holds a key's lock, and those waiting for it",
    load: async () => (await import("./commands/state/queue.ts")).queue,
  },
  {
    name: "get",
    summary: "show the state of a key, or a single entry",
    load: async () => (await import("./commands/state/get.ts")).get,
  },
  {
    name: "set",
    summary: "set individual state entries",
    load: async () => (await import("./commands/state/set.ts")).set,
  },
  {
    name: "patch",
    summary: "update state entries from a JSON object",
    load: async () => (await import("./commands/state/patch.ts")).patch,
  },
  {
    name: "clear",
    summary: "remove some or all state entries",
    load: async () => (await import("./commands/state/clear.ts")).clear,
  },
];

const promises: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list pending promises and awakeables, or the promises of a workflow run",
    load: async () => (await import("./commands/promises/list.ts")).list,
  },
  {
    name: "peek",
    summary: "show whether a promise is pending, resolved or rejected",
    load: async () => (await import("./commands/promises/peek.ts")).peek,
  },
  {
    name: "resolve",
    summary: "resolve a promise with a value",
    load: async () => (await import("./commands/promises/resolve.ts")).resolve,
  },
  {
    name: "reject",
    summary: "reject a promise with an error message",
    load: async () => (await import("./commands/promises/reject.ts")).reject,
  },
];

const cluster: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "show the leader and the lag of each follower (default)",
    isDefault: true,
    load: async () => (await import("./commands/cluster/list.ts")).list,
  },
  {
    name: "hand-over",
    summary: "transfer leadership to another server",
    load: async () => (await import("./commands/cluster/hand-over.ts")).handOver,
  },
];

const alerts: readonly CommandEntry[] = [
  {
    name: "test",
    summary: "send a test alert to each receiver, and show the responses",
    load: async () => (await import("./commands/alerts.ts")).test,
  },
];

const schedules: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list schedules with their next occurrence and last outcome",
    load: async () => (await import("./commands/schedules/list.ts")).list,
  },
  {
    name: "describe",
    summary: "show a schedule, its next occurrences and its history",
    load: async () => (await import("./commands/schedules/describe.ts")).describe,
  },
  {
    name: "create",
    summary: "create a schedule from a cron expression or an interval",
    load: async () => (await import("./commands/schedules/create.ts")).create,
  },
  {
    name: "update",
    summary: "change the options of a schedule",
    load: async () => (await import("./commands/schedules/update.ts")).update,
  },
  {
    name: "pause",
    summary: "pause a schedule",
    load: async () => (await import("./commands/schedules/controls.ts")).pause,
  },
  {
    name: "resume",
    summary: "resume a paused schedule",
    load: async () => (await import("./commands/schedules/controls.ts")).resume,
  },
  {
    name: "run",
    summary: "run a schedule immediately",
    load: async () => (await import("./commands/schedules/controls.ts")).run,
  },
  {
    name: "backfill",
    summary: "run past occurrences of a schedule",
    load: async () => (await import("./commands/schedules/backfill.ts")).backfill,
  },
  {
    name: "delete",
    summary: "delete a schedule",
    load: async () => (await import("./commands/schedules/controls.ts")).deleteSchedule,
  },
];

const rules: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list limit rules and their current usage",
    load: async () => (await import("./commands/rules/list.ts")).list,
  },
  {
    name: "set",
    summary: "set a concurrency or rate limit for a scope or handler",
    load: async () => (await import("./commands/rules/set.ts")).set,
  },
  {
    name: "delete",
    summary: "delete a limit rule",
    load: async () => (await import("./commands/rules/delete.ts")).deleteRule,
  },
];

const tags: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list the tags that are added to new invocations",
    load: async () => (await import("./commands/tags/list.ts")).list,
  },
  {
    name: "set",
    summary: "define a tag from a field in a service's input",
    load: async () => (await import("./commands/tags/set.ts")).set,
  },
  {
    name: "delete",
    summary: "stop adding a tag to new invocations",
    load: async () => (await import("./commands/tags/delete.ts")).deleteTag,
  },
];

const subscriptions: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list subscriptions with their lag and last error",
    load: async () => (await import("./commands/kafka/subscriptions.ts")).list,
  },
  {
    name: "create",
    summary: "call a handler for each record of a Kafka topic",
    load: async () => (await import("./commands/kafka/subscriptions.ts")).create,
  },
  {
    name: "describe",
    summary: "show the offsets and failed records of a subscription",
    load: async () => (await import("./commands/kafka/subscriptions.ts")).describe,
  },
  {
    name: "update",
    summary: "change the handler or the options of a subscription",
    load: async () => (await import("./commands/kafka/subscriptions.ts")).update,
  },
  {
    name: "delete",
    summary: "stop reading a topic",
    load: async () => (await import("./commands/kafka/subscriptions.ts")).deleteSubscription,
  },
];

const kafkaClusters: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list the Kafka clusters",
    load: async () => (await import("./commands/kafka/clusters.ts")).list,
  },
  {
    name: "create",
    summary: "define the brokers and credentials of a Kafka cluster",
    load: async () => (await import("./commands/kafka/clusters.ts")).create,
  },
  {
    name: "update",
    summary: "replace the properties of a Kafka cluster",
    load: async () => (await import("./commands/kafka/clusters.ts")).update,
  },
  {
    name: "delete",
    summary: "delete a Kafka cluster",
    load: async () => (await import("./commands/kafka/clusters.ts")).deleteCluster,
  },
];

export const commandGroups: readonly CommandGroup[] = [
  {
    title: "Run",
    entries: [
      {
        name: "init",
        summary: "create a starter project",
        load: async () => (await import("./commands/init.ts")).init,
      },
      {
        name: "dev",
        summary: "run a development server that reloads your services file on save",
        load: async () => (await import("./commands/dev.ts")).dev,
      },
      {
        name: "dev-services",
        summary: "run the services file for holdfast dev",
        isHidden: true,
        load: async () => (await import("./commands/dev-services.ts")).devServices,
      },
      {
        name: "check",
        summary: "check that your services file is compatible with in-flight invocations",
        load: async () => (await import("./commands/check.ts")).check,
      },
      {
        name: "check-services",
        summary: "run the services file for holdfast check",
        isHidden: true,
        load: async () => (await import("./commands/check-services.ts")).checkServices,
      },
      {
        name: "query-process",
        summary: "run SQL queries for a server",
        isHidden: true,
        load: async () => (await import("./commands/query-process.ts")).queryProcess,
      },
      {
        name: "partition-process",
        summary: "run one partition of a server",
        isHidden: true,
        load: async () => (await import("./commands/partition-process.ts")).partitionProcess,
      },
      {
        name: "serve",
        summary: "run the server",
        load: async () => (await import("./commands/serve.ts")).serve,
      },
      {
        name: "doctor",
        summary: "check a data directory for lost or corrupt data",
        load: async () => (await import("./commands/doctor.ts")).doctor,
      },
      {
        name: "backup",
        summary: "back up a running server to a file or S3-compatible storage",
        load: async () => (await import("./commands/backup.ts")).backup,
      },
      {
        name: "restore",
        summary: "create a data directory from a backup",
        load: async () => (await import("./commands/restore.ts")).restore,
      },
      { name: "log", summary: "move data to or from a shared log", subcommands: log },
      { name: "partitions", summary: "add partitions to existing data", subcommands: partitions },
    ],
  },
  {
    title: "Call",
    entries: [
      {
        name: "call",
        summary: "call a handler and print its result",
        load: async () => (await import("./commands/call.ts")).call,
      },
      {
        name: "send",
        summary: "send a call without waiting for the result, and print the invocation ID",
        load: async () => (await import("./commands/send.ts")).send,
      },
    ],
  },
  {
    title: "Operate",
    entries: [
      { name: "deployments", summary: "versions of your code that serve handlers", subcommands: deployments },
      { name: "services", summary: "services and their handlers", subcommands: services },
      { name: "invocations", summary: "running and completed calls", subcommands: invocations },
      {
        name: "journals",
        summary: "journals of in-flight invocations, for holdfast check",
        subcommands: journals,
      },
      { name: "jobs", summary: "bulk actions on invocations", subcommands: jobs },
      { name: "state", summary: "state of objects and workflows", subcommands: state },
      { name: "lists", summary: "lists in the state of objects and workflows", subcommands: listCommands },
      { name: "promises", summary: "durable promises of workflows", subcommands: promises },
      { name: "streams", summary: "live output of invocations", subcommands: streamCommands },
      { name: "events", summary: "events that start and wake invocations", subcommands: eventCommands },
      {
        name: "rules",
        summary: "concurrency and rate limits for scopes and handlers",
        subcommands: rules,
      },
      { name: "schedules", summary: "recurring calls", subcommands: schedules },
      { name: "subscriptions", summary: "handlers that consume Kafka topics", subcommands: subscriptions },
      { name: "kafka-clusters", summary: "Kafka brokers and their credentials", subcommands: kafkaClusters },
      { name: "webhook-queue", summary: "unverified webhook deliveries", subcommands: webhookQueue },
      { name: "tags", summary: "searchable fields of invocation inputs", subcommands: tags },
      { name: "cluster", summary: "servers that share a log", subcommands: cluster },
      {
        name: "sql",
        summary: "query invocations, state and journals with SQL",
        load: async () => (await import("./commands/sql.ts")).sql,
      },
      {
        name: "incidents",
        summary: "open incidents, their impact and suggested fixes",
        subcommands: incidents,
      },
      { name: "alerts", summary: "notifications about incidents", subcommands: alerts },
      {
        name: "health",
        summary: "show the health and activity of a server",
        load: async () => (await import("./commands/health.ts")).health,
      },
      {
        name: "audit",
        summary: "show the audit log",
        load: async () => (await import("./commands/audit.ts")).audit,
      },
      {
        name: "whoami",
        summary: "show the name and role of the admin token",
        load: async () => (await import("./commands/whoami.ts")).whoami,
      },
      {
        name: "limits",
        summary: "list the server's size and capacity limits",
        load: async () => (await import("./commands/limits.ts")).limits,
      },
      {
        name: "config",
        summary: "list the server's settings and their sources",
        load: async () => (await import("./commands/config.ts")).config,
      },
    ],
  },
  {
    title: "Other",
    entries: [
      {
        name: "version",
        summary: "print the CLI version, and with --server the server version",
        load: async () => (await import("./commands/version.ts")).version,
      },
      {
        name: "help",
        summary: "show help for a command",
        load: async () => (await import("./commands/help.ts")).help,
      },
    ],
  },
];

export const commandTable: readonly CommandEntry[] = commandGroups.flatMap(({ entries }) => entries);
