// The ingress and the health probes have no route table, so this file requests each of their routes from a real server.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { LIBRARY } from "../../package/entry-points.mjs";
import { importModule } from "./product-modules.ts";

type Server = { readonly ingressUrl: string; readonly adminUrl: string; close(): Promise<void> };
type ServerModule = { loadConfig(input: object): unknown; startServer(options: object): Promise<Server> };
type SdkModule = Record<"service" | "object" | "workflow", (name: string, handlers: object) => unknown>;

const RESULTS = ["attach", "output", "status"];
const VERBS = ["resolve", "reject"];
const TARGETS = ["{service}/{handler}", "{object}/{key}/{handler}"];

/** Add new ingress routes here. A request uses each parameter's name as its value. */
const INGRESS_ROUTES = [
  ...TARGETS.flatMap((target) => [
    `GET /${target}`,
    `POST /${target}`,
    `GET /${target}/send`,
    `POST /${target}/send`,
  ]),
  ...["/restate", "/restate/scope/{scope}"].flatMap((prefix) => [
    ...["GET", "POST"].flatMap((method) =>
      TARGETS.flatMap((target) => [
        `${method} ${prefix}/call/${target}`,
        `${method} ${prefix}/send/${target}`,
      ]),
    ),
    `POST ${prefix}/call/{workflow}/{key}/run`,
    ...RESULTS.map((result) => `GET ${prefix}/workflow/{workflow}/{key}/${result}`),
    `GET ${prefix}/promises/{workflow}/{key}/{name}`,
    ...VERBS.map((verb) => `POST ${prefix}/promises/{workflow}/{key}/{name}/${verb}`),
    `GET ${prefix}/streams/{name}`,
    `POST ${prefix}/streams/{name}/token`,
    `POST ${prefix}/streams/{name}/cancel`,
    `POST ${prefix}/events`,
    `POST ${prefix}/events/{name}`,
  ]),
  ...RESULTS.flatMap((result) => [
    `POST /restate/${result}`,
    `GET /restate/${result}/{id}`,
    `GET /restate/invocation/{id}/${result}`,
    ...TARGETS.map((target) => `GET /restate/invocation/${target}/{idempotencyKey}/${result}`),
  ]),
  ...VERBS.flatMap((verb) => [`POST /restate/awakeables/{id}/${verb}`, `POST /restate/a/{id}/${verb}`]),
  "POST /restate/lookup",
  "GET /restate/health",
];
const HEALTH_PROBES = ["GET /livez", "GET /readyz"];

/** These errors show that a request has reached its route, which has rejected a placeholder or the empty body. */
const ERRORS_AFTER_ROUTING = new Set([
  "awakeable-id-invalid",
  "event-invalid",
  "invocation-id-invalid",
  "invocation-not-found",
  "promise-not-found",
  "request-invalid",
]);

/** Returns the routes that the server recognizes. */
export async function probedRoutes(): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-routes-"));
  let server: Server | undefined;
  try {
    server = await startServer(directory);
    return [
      ...(await probe("ingress", server.ingressUrl, [...INGRESS_ROUTES, ...HEALTH_PROBES])),
      ...(await probe("admin", server.adminUrl, HEALTH_PROBES)),
    ];
  } finally {
    await server?.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function startServer(data: string): Promise<Server> {
  const { service, object, workflow } = await importModule<SdkModule>(LIBRARY.index);
  const library = await importModule<ServerModule>(LIBRARY.server);
  const handler = (): Promise<void> => Promise.resolve();
  return await library.startServer({
    config: library.loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0 }, environment: {} }),
    services: [service("service", { handler }), object("object", { handler }), workflow("workflow", handler)],
    onLog: () => undefined,
  });
}

async function probe(api: string, url: string, routes: readonly string[]): Promise<string[]> {
  const recognized: string[] = [];
  for (const route of routes) {
    const [method = "", path = ""] = route.replaceAll(/[{}]/g, "").split(" ");
    const response = await fetch(url + path, { method });
    if (response.ok) await response.body?.cancel();
    else if (!ERRORS_AFTER_ROUTING.has(((await response.json()) as { error: string }).error)) continue;
    recognized.push(`${api} ${route}`);
  }
  return recognized;
}
