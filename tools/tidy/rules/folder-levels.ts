// Enforces the layers inside packages. A directory may import only from lower layers, so it can be understood without the
// higher ones. docs/architecture.md shows the same tables.

import { posix } from "node:path";

import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type ImportedModule, type SourceFile } from "../source-file.ts";

/** The name of a directory or single file, and a description of its contents. */
type Level = readonly [name: string, contents: string];

/**
 * The layers of each package, from top to bottom. Unlisted files directly under src are entry points, which may import any
 * layer.
 */
export const LEVELS: Readonly<Record<string, readonly Level[]>> = {
  "packages/server": [
    ["embedded", "`Holdfast.open` and `createTestEngine`: the engine inside a program"],
    ["server", "`startServer`: the settings, and the layers below combined behind two ports"],
    [
      "cluster",
      "several servers on one shared log: who leads, and how the others follow and pass requests on",
    ],
    ["incidents", "finds what needs someone, keeps it with its times, and has it sent"],
    [
      "admin",
      "the HTTP API for operators, with a folder for each large subject; `restate/` answers the tools of Restate",
    ],
    ["alerts", "stores alerts about incidents and delivers them to chat, PagerDuty and webhooks"],
    ["history", "numbers of the last 30 days, for plots, and what can be read from them"],
    ["backup", "backups of a running engine, on a schedule, in directories and S3-compatible stores"],
    ["outbox", "starts invocations from the rows of a table in the user's database"],
    ["query", "operators' SQL over documented views, in a process of its own"],
    ["ingress", "the HTTP API for callers; `auth/` checks their tokens"],
    ["engine", "`Engine`: log, partition and invoker combined, and the interface that the APIs use"],
    ["invoker", "attempts: discovery, and the connections to handlers; `restate/` serves Restate's SDKs"],
    ["schedules", "the calendar, the check of a schedule's settings, and the times that its records carry"],
    ["tracing", "spans for an OpenTelemetry collector"],
    [
      "partition",
      "applies records, writes them to the log, and performs their effects once they are durable; checkpoints, timers",
    ],
    ["http", "the HTTP server of both APIs, with its limits"],
    [
      "metrics",
      "what is measured (`families.ts`), counters for the layers above, and the text of `/metrics`",
    ],
    ["logging", "the server's log for people: its lines, and how repeats are counted"],
    ["base", "clocks, byte sockets, strict JSON"],
  ],
  "packages/engine": [
    ["apply.ts", "`Partition`: applies one record, and returns its effects"],
    ["check", "checks that the tables agree with each other"],
    ["records", "one file for each kind of record; `attempt-messages/` has the commands of handlers"],
    [
      "rules",
      "what several records need: attempts, locks, limit buckets, timers, journals; `restate.ts` has what differs for Restate's SDKs",
    ],
    ["tables", "the state of a partition: rows in memory on top of a checkpoint"],
    ["codec", "records and rows as bytes, in every released format"],
    ["effect.ts", "the fold's output"],
    ["record.ts", "the fold's input"],
    ["rows.ts", "the stored rows"],
    ["schedule-rows.ts", "those of schedules, and what their records carry"],
    ["release-rows.ts", "the release history of a service"],
    ["limits.ts", "settings and limits of the fold"],
    ["json-hash.ts", "the hash by which an idempotency key recognizes its input"],
    ["hash.ts", "hashes that are the same on every machine"],
    ["assert.ts", "assertions; one that fails ends the process"],
  ],
  "packages/storage": [
    ["backup", "a data directory as one stream, and a directory from such a stream"],
    ["doctor.ts", "checks a data directory, and reports what is damaged or lost"],
    ["store", "the checkpoint store: the tables at one position of the log, in SQLite"],
    ["shared", "the log that several servers share: one leads, the others can take over"],
    ["log-position.ts", "records how far the log has been durable, in a file outside of it"],
    ["log", "the log: one write and one sync for each batch, in a thread of its own"],
    ["moved-directory.ts", "marks a data directory whose work goes on elsewhere"],
    ["directory-lock.ts", "allows one process in a data directory"],
    ["directory-obstacles.ts", "names what is in the way in a data directory"],
    ["worker-source.ts", "starting a thread"],
  ],
  "packages/sdk": [
    [
      "node",
      "what needs Node: `serve`, `aesGcmCodec`, `toNodeHandler`; `index.ts` is the package's entry there",
    ],
    ["portable-exports.ts", "the list of names that both entry points export"],
    ["node-options.ts", "the types of `node`, which the portable entry exports too"],
    ["services", "`service`, `object` and `workflow`, which make definitions"],
    ["endpoint", "serves definitions: in the same process, over the native wire, or by request and response"],
    ["transactions", "`transaction`: a step that commits its result in the user's database"],
    ["context", "the functions of `ctx`"],
    ["replay", "one attempt of a handler: journal, steps, the order of notifications, suspension, undo"],
    [
      "definition",
      "handlers with their options, schemas, durations and retries, and the manifest made from them",
    ],
    ["context.ts", "the types of `ctx`"],
    ["durable.ts", "the type of values that can be stored"],
    ["standard-schema.ts", "the types of schemas, and how one is run"],
    ["errors.ts", "errors that handlers throw and catch"],
  ],
  "packages/client": [
    ["client.ts", "`connect`: calls, sends, and the handles below"],
    ["invocation-handle.ts", "handles of invocations and workflows"],
    ["admin", "operators' requests: deployments, invocations, state, limits, SQL"],
    ["promise-handle.ts", "reads and settles the promises of a workflow"],
    ["transport.ts", "requests and their answers as values and errors"],
    ["servers.ts", "`fetch` from the server that answers, of one or several"],
    ["address.ts", "paths and headers of calls"],
    ["errors.ts", "errors of the client"],
    ["default-fetch.ts", "the default `fetch` outside of Node"],
    ["node", "the default `fetch` on Node, which waits as long as a call takes"],
  ],
  "packages/cli": [
    ["commands", "a file for each command"],
    ["init", "`init`: writes a project, and installs what it needs"],
    ["check", "`check`: reads journals, and judges them in a process with the services of a file"],
    ["dev", "`dev`: runs a server and the services of a file, and starts them again when it changes"],
    ["loader", "lets Node import a TypeScript project: tsconfig, module resolution, compilation"],
    ["invocations", "selects invocations, and acts on many of them"],
    [
      "server",
      "what commands that run a server share: its options, why it did not start, signals that stop it",
    ],
    ["calling", "reads the address and options of a call, and prints examples of calls"],
    ["shared", "what several commands read or print: connections, options, JSON, addresses, deployments"],
    ["command.ts", "the type of commands, and the options that many of them have"],
    ["failure.ts", "errors as text and exit code"],
    ["output", "text, tables and JSON on the terminal"],
    ["cli-error.ts", "errors of the command line, with hints"],
    ["exit-code.ts", "exit codes"],
    ["environment.ts", "the parts of the process that commands use"],
    ["program-version.ts", "the program's version"],
  ],
  "apps/slipway": [
    ["cli", "the commands; `foreground.ts` runs Slipway in a terminal"],
    [
      "web",
      "what the control port serves: the HTTP API with its client, the dashboard, `git push`, a registry for `docker push`",
    ],
    [
      "platform",
      "assembles the parts: settings, the lock on the data directory, startup; `backup/` creates and restores backups, `upgrade/` migrates old data",
    ],
    ["text", "deployments as text, for the terminal and for `git push`"],
    ["operations", "what people can do and see"],
    [
      "workflows",
      "the program on Holdfast; `desired-state.ts` computes from the rows what runs, and where visitors go",
    ],
    [
      "proxy",
      "the reverse proxy for application traffic (the edge): routing, TLS, gRPC, WebSockets; `certificates/` orders and renews certificates",
    ],
    [
      "runtimes",
      "runs instances: `local/` regions on this machine, `containers/` Docker and podman, `kubernetes/` clusters; `supervisor/` is the parent process of a local instance",
    ],
    ["sources", "where source code comes from: folders, uploads and Git repositories"],
    ["builders", "builds Node, Python, Go and static sites; `dockerfile/` builds images with buildah"],
    ["images", "container images: Slipway's own image store, remote registries and their logins"],
    ["app-files", "reads an application's `Procfile`, `package.json` and other text files"],
    ["storage", "stores sources, artifacts and image layers in a folder or in S3"],
    ["secrets", "encrypts variables"],
    ["processes", "starts child processes, reconnects to them, and finds orphans"],
    ["network", "listening ports, and outbound requests through HTTP and SOCKS proxies"],
    [
      "database",
      "tables, migrations, and the transactions that change a status or a route, in SQLite or MySQL",
    ],
    [
      "model",
      "plain rules: statuses, what may be done when, failures; `interfaces/` has the interfaces of the proxy, runtimes, builders and storage",
    ],
  ],
};

export const folderLevels: Rule = {
  name: "folder-levels",
  applies: (file) => file.syntax !== undefined && !file.isTest && file.workspace in LEVELS,
  check: (files) =>
    files.flatMap((file) => (file.syntax?.imports ?? []).flatMap((imported) => judge(file, imported) ?? [])),
};

function judge(file: SourceFile, { specifier, offset }: ImportedModule): Finding | undefined {
  const levels = (LEVELS[file.workspace] ?? []).map(([name]) => name);
  const from = levelOf(file, file.path);
  // Skip package imports and files outside src.
  if (!specifier.startsWith(".") || from === undefined) return undefined;
  const to = levelOf(file, posix.join(posix.dirname(file.path), specifier));
  if (to === undefined || to === from) return undefined;
  const [above, below] = [levels.indexOf(from), levels.indexOf(to)];
  if (above === -1 && from.endsWith(".ts")) return undefined;
  if (above === -1)
    return findingAt(file, offset, `give ${from}/ a line in tools/tidy/rules/folder-levels.ts`);
  if (above < below) return undefined;
  return findingAt(file, offset, `${from} stands below ${to}: move what both need down`);
}

/** Returns the top-level directory under src, or the file name if the file is directly in src. */
function levelOf({ workspace }: SourceFile, path: string): string | undefined {
  const source = `${workspace}/src/`;
  return path.startsWith(source) ? path.slice(source.length).split("/", 1)[0] : undefined;
}

/** Renders the tables for docs/architecture.md. */
export function levelsDocument(): string {
  return Object.entries(LEVELS)
    .map(([workspace, levels]) => {
      const rows = levels.map(([name, contents]) => `| \`${name}\` | ${contents} |`);
      return [`| \`${workspace}/src/\` | |`, "|---|---|", ...rows].join("\n");
    })
    .join("\n\n");
}
