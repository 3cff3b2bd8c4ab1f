/** The table of all commands. Each command is loaded on demand, so that the CLI does not load commands that it will not run. */
import { ACTION_HELP, ACTION_NAMES } from "@holdfast/protocol";

import type { Command } from "./command.ts";

export type CommandEntry = {
  readonly name: string;
  readonly summary: string;
  /** True for internal commands that the CLI starts itself. They are not shown in the help. */
  readonly isHidden?: boolean;
  /** True if the command runs when its group is given without a subcommand. */
  readonly isDefault?: boolean;
} & ({ readonly load: () => Promise<Command> } | { readonly subcommands: readonly CommandEntry[] });

export type CommandGroup = { readonly title: string; readonly entries: readonly CommandEntry[] };

/** Returns the entry of a command that its module exports under the command's name. */
function command<Name extends string>(
  name: Name,
  summary: string,
  loadModule: () => Promise<Record<NoInfer<Name>, Command>>,
): CommandEntry {
  return { name, summary, load: async () => (await loadModule())[name] };
}

const listCommands: readonly CommandEntry[] = [
  command("list", "list the lists and their sizes", () => import("./commands/lists/list.ts")),
  command("read", "print the items of a list", () => import("./commands/lists/read.ts")),
  {
    name: "delete",
    summary: "delete a list",
    load: async () => (await import("./commands/lists/delete.ts")).remove,
  },
];

const streamCommands: readonly CommandEntry[] = [
  command("list", "list streams and their sizes", () => import("./commands/streams/list.ts")),
  {
    name: "delete",
    summary: "delete the items of streams",
    load: async () => (await import("./commands/streams/delete.ts")).remove,
  },
  command(
    "read",
    "print the items of a stream as they are written",
    () => import("./commands/streams/read.ts"),
  ),
];

const eventCommands: readonly CommandEntry[] = [
  command(
    "send",
    "send an event to its subscribers and to the invocations that are waiting for it",
    () => import("./commands/events/send.ts"),
  ),
  command(
    "list",
    "list retained events and the handlers that received them",
    () => import("./commands/events/list.ts"),
  ),
  command(
    "redeliver",
    "deliver retained events to one subscriber",
    () => import("./commands/events/redeliver.ts"),
  ),
  {
    name: "delete",
    summary: "delete retained events, also from batches that have not started",
    load: async () => (await import("./commands/events/delete.ts")).remove,
  },
];

const webhookQueue: readonly CommandEntry[] = [
  command(
    "list",
    "list the deliveries that are waiting for verification or were rejected",
    () => import("./commands/webhook-queue.ts"),
  ),
  command("retry", "verify rejected deliveries again", () => import("./commands/webhook-queue.ts")),
  {
    name: "delete",
    summary: "delete queued deliveries",
    load: async () => (await import("./commands/webhook-queue.ts")).remove,
  },
];

const deployments: readonly CommandEntry[] = [
  command(
    "list",
    "list deployments, newest first, and whether invocations still use them",
    () => import("./commands/deployments/list.ts"),
  ),
  command(
    "register",
    "register the services at a URL so that they can be called",
    () => import("./commands/deployments/register.ts"),
  ),
  command(
    "describe",
    "show a deployment and its services",
    () => import("./commands/deployments/describe.ts"),
  ),
  command(
    "activate",
    "route new calls to an earlier deployment",
    () => import("./commands/deployments/activate.ts"),
  ),
  command(
    "unserved",
    "list invocations that are waiting for an unavailable code version",
    () => import("./commands/deployments/unserved.ts"),
  ),
  command(
    "since",
    "list the ctx.since names and show which can be deleted",
    () => import("./commands/deployments/since.ts"),
  ),
  command("move", "change the URL of a deployment", () => import("./commands/deployments/move.ts")),
  command(
    "remove",
    "remove a deployment that is no longer in use",
    () => import("./commands/deployments/remove.ts"),
  ),
];

const incidents: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list open incidents, their impact and suggested fixes (default)",
    isDefault: true,
    load: async () => (await import("./commands/incidents/list.ts")).list,
  },
  command("describe", "show the details of an incident", () => import("./commands/incidents/describe.ts")),
  command(
    "acknowledge",
    "record that you are handling an incident",
    () => import("./commands/incidents/acknowledge.ts"),
  ),
  command(
    "unacknowledge",
    "remove the acknowledgement of an incident",
    () => import("./commands/incidents/acknowledge.ts"),
  ),
];

const services: readonly CommandEntry[] = [
  command("list", "list registered services", () => import("./commands/services/list.ts")),
  command(
    "describe",
    "show a service, its handlers and options, and example calls",
    () => import("./commands/services/describe.ts"),
  ),
  command(
    "releases",
    "list the releases of a service and their health",
    () => import("./commands/services/releases.ts"),
  ),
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
  command("pause", "pause a service, handler, key or scope", () => import("./commands/services/pause.ts")),
  command(
    "resume",
    "resume a paused service, handler, key or scope",
    () => import("./commands/services/resume.ts"),
  ),
];

const invocations: readonly CommandEntry[] = [
  command("list", "list invocations, newest first", () => import("./commands/invocations/list.ts")),
  command(
    "count",
    "count invocations by status, service, handler or deployment",
    () => import("./commands/invocations/count.ts"),
  ),
  command(
    "failures",
    "group failures by cause, and show which started with a deployment",
    () => import("./commands/invocations/failures.ts"),
  ),
  command(
    "describe",
    "show the status, journal and last failure of an invocation",
    () => import("./commands/invocations/describe.ts"),
  ),
  command(
    "compare",
    "compare the steps of two invocations side by side",
    () => import("./commands/invocations/compare.ts"),
  ),
  command(
    "attach",
    "wait for the outcome of an invocation",
    () => import("./commands/invocations/attach.ts"),
  ),
  ...ACTION_NAMES.map((name) => ({
    name,
    summary: ACTION_HELP[name].summary,
    load: async () => (await import("./commands/invocations/action.ts")).actionCommand(name),
  })),
];

const jobs: readonly CommandEntry[] = [
  command("list", "list bulk jobs, newest first", () => import("./commands/jobs/list.ts")),
  command(
    "describe",
    "show the progress and failures of a bulk job",
    () => import("./commands/jobs/describe.ts"),
  ),
  command("stop", "stop a bulk job", () => import("./commands/jobs/stop.ts")),
];

const journals: readonly CommandEntry[] = [
  {
    name: "export",
    summary: "export the journals of in-flight invocations to a file",
    load: async () => (await import("./commands/journals/export.ts")).exportJournals,
  },
];

const log: readonly CommandEntry[] = [
  command(
    "copy",
    "move a server's data from a data directory to a shared log, or back",
    () => import("./commands/log/copy.ts"),
  ),
];

const partitions: readonly CommandEntry[] = [
  command(
    "grow",
    "spread the data of a stopped server over more partitions",
    () => import("./commands/partitions/grow.ts"),
  ),
];

const state: readonly CommandEntry[] = [
  command(
    "list",
    "list the keys with the longest queues, or all keys of a service",
    () => import("./commands/state/list.ts"),
  ),
  command(
    "queue",
    "show the invocation that holds a key's lock, and those waiting for it",
    () => import("./commands/state/queue.ts"),
  ),
  command("get", "show the state of a key, or a single entry", () => import("./commands/state/get.ts")),
  command("set", "set individual state entries", () => import("./commands/state/set.ts")),
  command("patch", "update state entries from a JSON object", () => import("./commands/state/patch.ts")),
  command("clear", "remove some or all state entries", () => import("./commands/state/clear.ts")),
];

const promises: readonly CommandEntry[] = [
  command(
    "list",
    "list pending promises and awakeables, or the promises of a workflow run",
    () => import("./commands/promises/list.ts"),
  ),
  command(
    "peek",
    "show whether a promise is pending, resolved or rejected",
    () => import("./commands/promises/peek.ts"),
  ),
  command("resolve", "resolve a promise with a value", () => import("./commands/promises/resolve.ts")),
  command("reject", "reject a promise with an error message", () => import("./commands/promises/reject.ts")),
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
  command(
    "test",
    "send a test alert to each receiver, and show the responses",
    () => import("./commands/alerts.ts"),
  ),
];

const schedules: readonly CommandEntry[] = [
  command(
    "list",
    "list schedules with their next occurrence and last outcome",
    () => import("./commands/schedules/list.ts"),
  ),
  command(
    "describe",
    "show a schedule, its next occurrences and its history",
    () => import("./commands/schedules/describe.ts"),
  ),
  command(
    "create",
    "create a schedule from a cron expression or an interval",
    () => import("./commands/schedules/create.ts"),
  ),
  command("update", "change the options of a schedule", () => import("./commands/schedules/update.ts")),
  command("pause", "pause a schedule", () => import("./commands/schedules/controls.ts")),
  command("resume", "resume a paused schedule", () => import("./commands/schedules/controls.ts")),
  command("run", "run a schedule immediately", () => import("./commands/schedules/controls.ts")),
  command("backfill", "run past occurrences of a schedule", () => import("./commands/schedules/backfill.ts")),
  {
    name: "delete",
    summary: "delete a schedule",
    load: async () => (await import("./commands/schedules/controls.ts")).deleteSchedule,
  },
];

const rules: readonly CommandEntry[] = [
  command("list", "list limit rules and their current usage", () => import("./commands/rules/list.ts")),
  command(
    "set",
    "set a concurrency or rate limit for a scope or handler",
    () => import("./commands/rules/set.ts"),
  ),
  {
    name: "delete",
    summary: "delete a limit rule",
    load: async () => (await import("./commands/rules/delete.ts")).deleteRule,
  },
];

const tags: readonly CommandEntry[] = [
  command("list", "list the tags that are added to new invocations", () => import("./commands/tags/list.ts")),
  command("set", "define a tag from a field in a service's input", () => import("./commands/tags/set.ts")),
  {
    name: "delete",
    summary: "stop adding a tag to new invocations",
    load: async () => (await import("./commands/tags/delete.ts")).deleteTag,
  },
];

const subscriptions: readonly CommandEntry[] = [
  command(
    "list",
    "list subscriptions with their lag and last error",
    () => import("./commands/kafka/subscriptions.ts"),
  ),
  command(
    "create",
    "call a handler for each record of a Kafka topic",
    () => import("./commands/kafka/subscriptions.ts"),
  ),
  command(
    "describe",
    "show the offsets and failed records of a subscription",
    () => import("./commands/kafka/subscriptions.ts"),
  ),
  command(
    "update",
    "change the handler or the options of a subscription",
    () => import("./commands/kafka/subscriptions.ts"),
  ),
  {
    name: "delete",
    summary: "stop reading a topic",
    load: async () => (await import("./commands/kafka/subscriptions.ts")).deleteSubscription,
  },
];

const kafkaClusters: readonly CommandEntry[] = [
  command("list", "list the Kafka clusters", () => import("./commands/kafka/clusters.ts")),
  command(
    "create",
    "define the brokers and credentials of a Kafka cluster",
    () => import("./commands/kafka/clusters.ts"),
  ),
  command(
    "update",
    "replace the properties of a Kafka cluster",
    () => import("./commands/kafka/clusters.ts"),
  ),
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
      command("init", "create a starter project", () => import("./commands/init.ts")),
      command(
        "dev",
        "run a development server that reloads your services file on save",
        () => import("./commands/dev.ts"),
      ),
      {
        name: "dev-services",
        summary: "run the services file for holdfast dev",
        isHidden: true,
        load: async () => (await import("./commands/dev-services.ts")).devServices,
      },
      command(
        "check",
        "check that your services file is compatible with in-flight invocations",
        () => import("./commands/check.ts"),
      ),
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
      command("serve", "run the server", () => import("./commands/serve.ts")),
      command(
        "doctor",
        "check a data directory for lost or corrupt data",
        () => import("./commands/doctor.ts"),
      ),
      command(
        "backup",
        "back up a running server to a file or S3-compatible storage",
        () => import("./commands/backup.ts"),
      ),
      command("restore", "create a data directory from a backup", () => import("./commands/restore.ts")),
      { name: "log", summary: "move data to or from a shared log", subcommands: log },
      { name: "partitions", summary: "add partitions to existing data", subcommands: partitions },
    ],
  },
  {
    title: "Call",
    entries: [
      command("call", "call a handler and print its result", () => import("./commands/call.ts")),
      command(
        "send",
        "send a call without waiting for the result, and print the invocation ID",
        () => import("./commands/send.ts"),
      ),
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
      command("sql", "query invocations, state and journals with SQL", () => import("./commands/sql.ts")),
      {
        name: "incidents",
        summary: "open incidents, their impact and suggested fixes",
        subcommands: incidents,
      },
      { name: "alerts", summary: "notifications about incidents", subcommands: alerts },
      command("health", "show the health and activity of a server", () => import("./commands/health.ts")),
      command("audit", "show the audit log", () => import("./commands/audit.ts")),
      command("whoami", "show the name and role of the admin token", () => import("./commands/whoami.ts")),
      command("limits", "list the server's size and capacity limits", () => import("./commands/limits.ts")),
      command("config", "list the server's settings and their sources", () => import("./commands/config.ts")),
    ],
  },
  {
    title: "Other",
    entries: [
      command(
        "version",
        "print the CLI version, and with --server the server version",
        () => import("./commands/version.ts"),
      ),
      command("help", "show help for a command", () => import("./commands/help.ts")),
    ],
  },
];

export const commandTable: readonly CommandEntry[] = commandGroups.flatMap(({ entries }) => entries);
