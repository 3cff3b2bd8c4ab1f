// Divides the server into parts. A part imports only the parts that it declares, and only through their index.ts.

import { posix } from "node:path";

import type { Rule } from "../rule.ts";
import { findingAt } from "../source-file.ts";

const SOURCE = "packages/server/src/";

const PARTS: Readonly<Record<string, readonly [contents: string, ...imports: string[]]>> = {
  base: ["Clocks, logging, metrics, the HTTP server and request bodies"],
  runtime: ["`Engine`: the commit pipeline (`processor/`), the invoker, schedules and tracing", "base"],
  ingress: ["Starts invocations from HTTP requests, Kafka topics and outbox tables", "base", "runtime"],
  sql: ["SQL queries over documented views, in a separate process", "base", "runtime"],
  cluster: ["Leader election, followers and request forwarding for a shared log", "base", "runtime"],
  admin: [
    "What operators can do (`operations/`), and its HTTP APIs (`routes/`, `restate/`)",
    "base",
    "runtime",
    "ingress",
    "sql",
  ],
  monitoring: ["Incidents, alerts and deadlock detection", "base", "runtime", "admin"],
  hosts: [
    "The standalone server, its supervisor, the embedded engine and restore rehearsals",
    "base",
    "runtime",
    "ingress",
    "sql",
    "cluster",
    "admin",
    "monitoring",
  ],
};

/** The query worker's code imports single files, because an entry file would add the whole engine to its bundle. */
const QUERY_WORKER_PATHS = [
  "sql/",
  "runtime/engine/audit-entry.ts",
  "runtime/engine/invocation-names.ts",
  "runtime/engine/wait-reasons.ts",
];

export const serverParts: Rule = {
  name: "server-parts",
  // The files directly in src are the package's entry points, which may import anything.
  applies: ({ path, isTest }) => !isTest && posix.dirname(path).startsWith(SOURCE),
  check: (files) =>
    files.flatMap((file) =>
      (file.syntax?.imports ?? []).flatMap(({ specifier, offset }) => {
        if (!specifier.startsWith(".") || specifier.endsWith(".json")) return [];
        const problem = checkImport(file.path, posix.join(posix.dirname(file.path), specifier));
        return problem === undefined ? [] : findingAt(file, offset, problem);
      }),
    ),
};

function checkImport(path: string, target: string): string | undefined {
  const [from, to] = [partOf(path), partOf(target)];
  const imports = PARTS[from]?.slice(1);
  if (imports === undefined) return `add ${from}/ to the parts in tools/tidy/rules/server-parts.ts`;
  if (to === from) return undefined;
  if (!imports.includes(to))
    return `${from} must not import ${to}: move the shared code to a part that both import`;
  if (QUERY_WORKER_PATHS.some((prefix) => path.startsWith(SOURCE + prefix))) return undefined;
  if (target === `${SOURCE}${to}/index.ts`) return undefined;
  return `import this name from ${to}/index.ts`;
}

function partOf(path: string): string {
  return path.slice(SOURCE.length).split("/", 1)[0] ?? "";
}

/** Renders the table for docs/internals/architecture.md. */
export function partsDocument(): string {
  const rows = Object.entries(PARTS).map(
    ([name, [contents, ...imports]]) => `| \`${name}\` | ${contents} | ${imports.join(", ")} |`,
  );
  return [`| \`${SOURCE}\` | Contents | Imports |`, "|---|---|---|", ...rows].join("\n");
}
