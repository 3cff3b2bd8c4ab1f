/** The table of all commands. Each command is loaded on demand, so that it does not slow down the others. */
import { ACTION_NAMES, actionInfo } from "@holdfast/protocol";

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

const deployments: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list deployments, newest first, and whether invocations still use them",
    load: async () => (await import("./commands/deployments/list.ts")).list,
  },
  {
    name: "register",
    summary: "register the services at an address, so that they can be called",
    load: async () => (await import("./commands/deployments/register.ts")).register,
  },
  {
    name: "describe",
    summary: "show a deployment with its services",
    load: async () => (await import("./commands/deployments/describe.ts")).describe,
  },
  {
    name: "activate",
    summary: "route new calls to an earlier deployment",
    load: async () => (await import("./commands/deployments/activate.ts")).activate,
  },
  {
    name: "unserved",
    summary: "list the invocations that wait for a version that nobody serves",
    load: async () => (await import("./commands/deployments/unserved.ts")).unserved,
  },
  {
    name: "since",
    summary: "list the names of ctx.since, and which of them can be deleted",
    load: async () => (await import("./commands/deployments/since.ts")).since,
  },
  {
    name: "move",
    summary: "change the address of a deployment",
    load: async () => (await import("./commands/deployments/move.ts")).move,
  },
  {
    name: "remove",
    summary: "remove a deployment that nothing uses any more",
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
    summary: "show one incident in full",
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
    summary: "list the services that can be called",
    load: async () => (await import("./commands/services/list.ts")).list,
  },
  {
    name: "describe",
    summary: "show a service with its handlers, their options and how to call them",
    load: async () => (await import("./commands/services/describe.ts")).describe,
  },
  {
    name: "releases",
    summary: "list the releases of a service and their health",
    load: async () => (await import("./commands/services/releases.ts")).releases,
  },
  {
    name: "rollback",
    summary: "move new calls and open invocations to the last healthy release",
    load: async () => (await import("./commands/services/roll-back.ts")).rollBack,
  },
  {
    name: "roll-back",
    summary: "alias of rollback",
    isHidden: true,
    load: async () => (await import("./commands/services/roll-back.ts")).rollBack,
  },
  {
    name: "pause",
    summary: "let no call of a service, handler, key or scope go on",
    load: async () => (await import("./commands/services/pause.ts")).pause,
  },
  {
    name: "resume",
    summary: "end such a pause",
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
    summary: "show what goes wrong, and which failures are new since a deployment",
    load: async () => (await import("./commands/invocations/failures.ts")).failures,
  },
  {
    name: "describe",
    summary: "show an invocation: what it waits for, its journal, its last failure",
    load: async () => (await import("./commands/invocations/describe.ts")).describe,
  },
  {
    name: "compare",
    summary: "show two runs side by side, step by step",
    load: async () => (await import("./commands/invocations/compare.ts")).compare,
  },
  {
    name: "attach",
    summary: "wait for the outcome of an invocation",
    load: async () => (await import("./commands/invocations/attach.ts")).attach,
  },
  ...ACTION_NAMES.map((name) => ({
    name,
    summary: actionInfo(name).summary,
    load: async () => (await import("./commands/invocations/action.ts")).actionCommand(name),
  })),
];

const jobs: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list actions on many invocations, the newest first",
    load: async () => (await import("./commands/jobs/list.ts")).list,
  },
  {
    name: "describe",
    summary: "show how far one is, and what failed",
    load: async () => (await import("./commands/jobs/describe.ts")).describe,
  },
  {
    name: "stop",
    summary: "stop one",
    load: async () => (await import("./commands/jobs/stop.ts")).stop,
  },
];

const journals: readonly CommandEntry[] = [
  {
    name: "export",
    summary: "write the journals of the open invocations to a file",
    load: async () => (await import("./commands/journals/export.ts")).exportJournals,
  },
];

const log: readonly CommandEntry[] = [
  {
    name: "copy",
    summary: "move the data of a server into a log that several servers share, or back",
    load: async () => (await import("./commands/log/copy.ts")).copy,
  },
];

const state: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list keys with their state: those with the longest queues, or all of a service",
    load: async () => (await import("./commands/state/list.ts")).list,
  },
  {
    name: "queue",
    summary: "show who holds a key and why it is not done, and who waits for it",
    load: async () => (await import("./commands/state/queue.ts")).queue,
  },
  {
    name: "get",
    summary: "show the state of a key, or one entry of it",
    load: async () => (await import("./commands/state/get.ts")).get,
  },
  {
    name: "set",
    summary: "set single entries",
    load: async () => (await import("./commands/state/set.ts")).set,
  },
  {
    name: "patch",
    summary: "set and remove entries from a JSON document",
    load: async () => (await import("./commands/state/patch.ts")).patch,
  },
  {
    name: "clear",
    summary: "remove entries, or all of them",
    load: async () => (await import("./commands/state/clear.ts")).clear,
  },
];

const promises: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list what waits for a decision, or the durable promises of a workflow run",
    load: async () => (await import("./commands/promises/list.ts")).list,
  },
  {
    name: "peek",
    summary: "show whether a promise is pending, resolved or rejected",
    load: async () => (await import("./commands/promises/peek.ts")).peek,
  },
  {
    name: "resolve",
    summary: "complete a promise with a value",
    load: async () => (await import("./commands/promises/resolve.ts")).resolve,
  },
  {
    name: "reject",
    summary: "complete a promise with a failure",
    load: async () => (await import("./commands/promises/reject.ts")).reject,
  },
];

const cluster: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "show which one leads, and how far behind the others are (default)",
    isDefault: true,
    load: async () => (await import("./commands/cluster/list.ts")).list,
  },
  {
    name: "hand-over",
    summary: "let another server lead",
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
    summary: "list schedules, with the next time and the last outcome",
    load: async () => (await import("./commands/schedules/list.ts")).list,
  },
  {
    name: "describe",
    summary: "show a schedule, its next times, and what became of past ones",
    load: async () => (await import("./commands/schedules/describe.ts")).describe,
  },
  {
    name: "create",
    summary: "call a handler by a cron expression or at an interval",
    load: async () => (await import("./commands/schedules/create.ts")).create,
  },
  {
    name: "update",
    summary: "change options of a schedule",
    load: async () => (await import("./commands/schedules/update.ts")).update,
  },
  {
    name: "pause",
    summary: "skip its times until it is resumed",
    load: async () => (await import("./commands/schedules/controls.ts")).pause,
  },
  {
    name: "resume",
    summary: "end a pause",
    load: async () => (await import("./commands/schedules/controls.ts")).resume,
  },
  {
    name: "run",
    summary: "run it now",
    load: async () => (await import("./commands/schedules/controls.ts")).run,
  },
  {
    name: "backfill",
    summary: "run past times",
    load: async () => (await import("./commands/schedules/backfill.ts")).backfill,
  },
  {
    name: "delete",
    summary: "remove a schedule",
    load: async () => (await import("./commands/schedules/controls.ts")).deleteSchedule,
  },
];

const rules: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list the limits, and how many invocations run under each",
    load: async () => (await import("./commands/rules/list.ts")).list,
  },
  {
    name: "set",
    summary: "limit how many invocations of a scope or handler run at once, and how fast they start",
    load: async () => (await import("./commands/rules/set.ts")).set,
  },
  {
    name: "delete",
    summary: "remove a limit",
    load: async () => (await import("./commands/rules/delete.ts")).deleteRule,
  },
];

const tags: readonly CommandEntry[] = [
  {
    name: "list",
    summary: "list the tags that new invocations get",
    load: async () => (await import("./commands/tags/list.ts")).list,
  },
  {
    name: "set",
    summary: "say where a tag is in the inputs of a service",
    load: async () => (await import("./commands/tags/set.ts")).set,
  },
  {
    name: "delete",
    summary: "stop giving a tag to new invocations",
    load: async () => (await import("./commands/tags/delete.ts")).deleteTag,
  },
];

export const commandGroups: readonly CommandGroup[] = [
  {
    title: "Run",
    entries: [
      {
        name: "init",
        summary: "write a small project to start from",
        load: async () => (await import("./commands/init.ts")).init,
      },
      {
        name: "dev",
        summary: "run a server and your services file, reloaded when you save",
        load: async () => (await import("./commands/dev.ts")).dev,
      },
      {
        name: "dev-services",
        summary: "the process that runs the services file of dev",
        isHidden: true,
        load: async () => (await import("./commands/dev-services.ts")).devServices,
      },
      {
        name: "check",
        summary: "tell whether the open invocations would go on with your services file",
        load: async () => (await import("./commands/check.ts")).check,
      },
      {
        name: "check-services",
        summary: "the process in which check runs the services file",
        isHidden: true,
        load: async () => (await import("./commands/check-services.ts")).checkServices,
      },
      {
        name: "query-process",
        summary: "the process in which a server runs queries",
        isHidden: true,
        load: async () => (await import("./commands/query-process.ts")).queryProcess,
      },
      {
        name: "serve",
        summary: "run the server",
        load: async () => (await import("./commands/serve.ts")).serve,
      },
      {
        name: "doctor",
        summary: "check a data directory: is anything lost or damaged?",
        load: async () => (await import("./commands/doctor.ts")).doctor,
      },
      {
        name: "backup",
        summary: "copy the data of a running server to a file or an S3-compatible store",
        load: async () => (await import("./commands/backup.ts")).backup,
      },
      {
        name: "restore",
        summary: "make a data directory from a backup",
        load: async () => (await import("./commands/restore.ts")).restore,
      },
      { name: "log", summary: "move data into a log that several servers share, or back", subcommands: log },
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
        summary: "call a handler without waiting, now or later, and print the invocation's id",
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
        summary: "journals of open invocations, for holdfast check",
        subcommands: journals,
      },
      { name: "jobs", summary: "actions on many invocations", subcommands: jobs },
      { name: "state", summary: "state of objects and workflows", subcommands: state },
      { name: "promises", summary: "durable promises of workflows", subcommands: promises },
      {
        name: "rules",
        summary: "limits and rates of scopes and handlers",
        subcommands: rules,
      },
      { name: "schedules", summary: "calls at regular times", subcommands: schedules },
      { name: "tags", summary: "fields of inputs by which invocations are found", subcommands: tags },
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
        summary: "show whether a server is healthy, and what it is doing",
        load: async () => (await import("./commands/health.ts")).health,
      },
      {
        name: "audit",
        summary: "show who changed what, and why",
        load: async () => (await import("./commands/audit.ts")).audit,
      },
      {
        name: "whoami",
        summary: "show the name and the role of the admin token",
        load: async () => (await import("./commands/whoami.ts")).whoami,
      },
      {
        name: "limits",
        summary: "list the limits of a server",
        load: async () => (await import("./commands/limits.ts")).limits,
      },
      {
        name: "config",
        summary: "list the settings of a server, and where each was set",
        load: async () => (await import("./commands/config.ts")).config,
      },
    ],
  },
  {
    title: "Other",
    entries: [
      {
        name: "version",
        summary: "print the version of this program, with --server also that of the server",
        load: async () => (await import("./commands/version.ts")).version,
      },
      {
        name: "help",
        summary: "explain a command",
        load: async () => (await import("./commands/help.ts")).help,
      },
    ],
  },
];

export const commandTable: readonly CommandEntry[] = commandGroups.flatMap(({ entries }) => entries);
