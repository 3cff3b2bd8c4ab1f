/** A real server, and a search for a marker in everything that must not contain a payload. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mock, type TestContext } from "node:test";

import { MINUTE, type Role } from "@holdfast/protocol";
import { BUSY_MACHINE_SETTINGS, TemporaryDirectory, until } from "@holdfast/testkit";
import { MockReceiver } from "@holdfast/testkit/alert-receiver";
import { SpanCollector } from "@holdfast/testkit/span-collector";

import { systemClock } from "../../base/index.ts";
import { loadConfig } from "../../hosts/standalone/config.ts";
import type { RunningServer } from "../../hosts/standalone/running-server.ts";
import { startServer } from "../../hosts/standalone/server.ts";
import { sqlViews } from "../../sql/views/views.ts";
import { adminRoutes } from "../admin-api.ts";
import { restateRoutes } from "../restate/routes.ts";
import { declarationOf } from "./admin-operations.ts";

/** Appears in payloads and nowhere else. It is short, because parsers quote only a few characters, and it is not an identifier. */
export const MARKER = "qz-mkr";
export const NUMBER_MARKER = "975318642097";
const ANY_MARKER = new RegExp(`${MARKER}|${NUMBER_MARKER}`);

/** The values for each parameter of a path, by the segment that precedes the parameter. */
export type PathValues = Readonly<Record<string, readonly string[]>>;

const VIEWER_ROUTES = [
  ...adminRoutes.operations.filter((each) => declarationOf(adminRoutes, each).role === "viewer"),
  ...restateRoutes.operations
    .filter((each) => declarationOf(restateRoutes, each).role === "viewer")
    .map((each) => each.replace(" /", " /v3/")),
  // This response is an endless stream that contains only numbers.
].filter((each) => each !== "GET /changes");

export class LeakSearch {
  readonly server: RunningServer;
  readonly #log: readonly object[];
  readonly #alerts: MockReceiver;
  readonly #traces: SpanCollector;

  private constructor(server: RunningServer, log: object[], alerts: MockReceiver, traces: SpanCollector) {
    [this.server, this.#log, this.#alerts, this.#traces] = [server, log, alerts, traces];
  }

  static async start(t: TestContext, settings: object = {}): Promise<LeakSearch> {
    const [alerts, traces] = [await MockReceiver.start(t), await SpanCollector.listen("http")];
    const folder = new TemporaryDirectory();
    const tokens = ["viewer", "admin"].map(
      (role) => `${role}:${role}=${createHash("sha256").update(role).digest("hex")}`,
    );
    const config = loadConfig({
      arguments: {
        ...BUSY_MACHINE_SETTINGS,
        data: folder.path,
        "ingress.port": 0,
        "admin.port": 0,
        "admin.tokens": tokens,
        "incidents.webhook": alerts.url,
        "tracing.endpoint": traces.endpoint,
        "retry.initialInterval": "10ms",
        "retry.maxAttempts": 3,
        ...settings,
      },
    });
    const log: object[] = [];
    const server = await startServer({ config, onLog: (line) => log.push(line) });
    t.after(async () => {
      await server.close();
      await traces.close();
      folder[Symbol.dispose]();
    });
    return new LeakSearch(server, log, alerts, traces);
  }

  async request(role: Role, operation: string, body?: unknown): Promise<Response> {
    const [method = "", path = ""] = operation.split(" ");
    const type = "application/json";
    return await fetch(this.server.adminUrl + path, {
      method,
      headers: { authorization: `Bearer ${role}`, "content-type": type, accept: type },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
  }

  /** Sends a request as an administrator. It must succeed. */
  // oxlint-disable-next-line typescript/no-explicit-any
  async admin(operation: string, body?: unknown): Promise<any> {
    const response = await this.request("admin", operation, body);
    const text = await response.text();
    assert.ok(response.ok, `${operation}: ${text}`);
    return JSON.parse(text);
  }

  async ingress(path: string, body: string): Promise<string> {
    const headers = { "content-type": "application/json", "x-note": MARKER };
    const response = await fetch(this.server.ingressUrl + path, { method: "POST", headers, body });
    return await response.text();
  }

  /** Sends the marker to a handler, and waits until the error that an operator sees quotes it. */
  async provoke(path: string, input: unknown = MARKER): Promise<void> {
    const { invocationId } = JSON.parse(await this.ingress(`${path}/send`, JSON.stringify(input)));
    let row;
    await until(
      () =>
        ["paused", "completed"].includes(
          (row = this.server.engine.tables.invocations.get(invocationId))?.status ?? "",
        ),
      () => `the end of ${path}: ${JSON.stringify(row?.events)}`,
    );
    const { failure, lastFailure } = await this.admin(`GET /invocations/${invocationId}`);
    assert.match(JSON.stringify(failure ?? lastFailure ?? {}), ANY_MARKER, path);
  }

  async untilFailed(handler: string, count: number): Promise<void> {
    const rows = () =>
      [...this.server.engine.tables.invocations.all()].filter(([, { target }]) => target.handler === handler);
    await until(
      () => rows().filter(([, { result }]) => result?.kind === "failure").length === count,
      () =>
        `${count} failures of ${handler}: ${JSON.stringify(rows().map(([, row]) => [row.status, row.events]))}`,
      { pauseMs: 50 },
    );
  }

  /** Waits for an incident and a failed span for each of the handlers, and for an alert about a mismatch. */
  async untilReported(...handlers: readonly string[]): Promise<void> {
    let missing = handlers;
    const isReported = async (): Promise<boolean> => {
      await this.server.engine.checkpoint();
      const incidents = JSON.stringify(await this.admin("GET /incidents"));
      const failed = this.#traces.spans.filter(({ status }) => status?.message);
      missing = handlers.filter(
        (name) => !incidents.includes(name) || !failed.some((span) => span.name.includes(name)),
      );
      if (missing.length > 0) return false;
      this.#skipMinute();
      return this.#alerts.accepted.some(({ text }) => text.includes("the journal"));
    };
    await until(isReported, () => `the reports of ${missing.join() || "a mismatch"}`, { pauseMs: 500 });
  }

  /** An incident is announced after a minute. The engine's clock follows the wall clock forward, and never goes back. */
  #skipMinute(): void {
    const later = this.server.engine.now() + MINUTE;
    const jump = mock.method(systemClock, "now", () => later);
    this.server.engine.now();
    jump.mock.restore();
  }

  /** Returns an excerpt for each place that contains a marker. */
  async leaks(handlerLog: string, values: PathValues = {}): Promise<string[]> {
    const places: Array<readonly [place: string, text: string]> = [
      ...(await this.#viewerResponses(values)),
      ...handlerLog.split("\n").map((line) => ["the handler's log", line] as const),
      ...this.#log.map((line) => ["the server's log", JSON.stringify(line)] as const),
      ...this.#alerts.requests.map(({ text }) => ["an alert", text] as const),
      ...this.#traces.spans.map(
        ({ status, attributes }) => ["a span", JSON.stringify([status, attributes])] as const,
      ),
    ];
    return places.flatMap(([place, text]) => {
      const index = text.search(ANY_MARKER);
      return index < 0 ? [] : `${place}: ${text.slice(Math.max(0, index - 150), index + 30)}`;
    });
  }

  async #viewerResponses(given: PathValues): Promise<Array<readonly [string, string]>> {
    await this.server.engine.checkpoint();
    const { tables } = this.server.engine;
    const { open } = await this.admin("GET /incidents");
    const values: PathValues = {
      invocations: [...tables.invocations.all()].map(([id]) => id),
      deployments: [...tables.deployments.loaded()].map(([id]) => id),
      incidents: open.map(({ id }: { id: string }) => id),
      ...given,
    };
    const responses: Array<readonly [string, string]> = [];
    for (const route of VIEWER_ROUTES) {
      assert.match(route, /^GET |^POST .*\/query$/, "the search must learn to call this route");
      const bodies = route.startsWith("GET")
        ? [undefined]
        : sqlViews.map(({ name }) => ({ query: `SELECT * FROM ${name}` }));
      // The versioned paths of the query route share its handler.
      if (/^POST \/v\d/.test(route)) continue;
      for (const operation of expand(route, values))
        for (const body of bodies) {
          const response = await this.request("viewer", operation, body);
          const text = await response.text();
          assert.ok(body === undefined ? response.status !== 403 : response.ok, `${operation}: ${text}`);
          responses.push([`${route} ${body?.query ?? ""}`, text]);
        }
    }
    const filtered = await this.request("viewer", `GET /invocations?failureContains=${MARKER}`);
    const { items } = (await filtered.json()) as { items: readonly unknown[] };
    return items.length === 0 ? responses : [...responses, ["a viewer's filter", `it matches ${MARKER}`]];
  }
}

/** Returns the route with every combination of values for its parameters. */
function expand(route: string, values: PathValues): string[] {
  const [parameter, before = ""] = /(?<=([\w-]+|\})\/)\{\w+\}/.exec(route) ?? [];
  if (parameter === undefined) return [route];
  return (values[before] ?? ["unknown"]).flatMap((value) =>
    expand(route.replace(parameter, encodeURIComponent(value)), values),
  );
}
