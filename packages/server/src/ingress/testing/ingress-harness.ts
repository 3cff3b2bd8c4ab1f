/** A test ingress on a free port, backed by a fake engine with a few services. */

import assert from "node:assert/strict";

import type { ErrorSource, ErrorBody } from "@holdfast/protocol";

import type { HttpHandler } from "../../base/http/http-messages.ts";
import { HttpServer, type HttpServerOptions } from "../../base/http/http-server.ts";
import { ReceiveBudget } from "../../base/http/receive-budget.ts";
import { FakeEngine, manifestOf, value } from "../../runtime/engine/testing/fake-engine.ts";
import { registration } from "../../runtime/processor/testing/partition-harness.ts";
import type { IngressSettings } from "../ingress-settings.ts";
import { createIngress } from "../ingress.ts";

export type HarnessRequest = RequestInit & { readonly json?: unknown };

export type HarnessResponse = {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  readonly json: ReturnType<typeof JSON.parse>;
};

export const settings: IngressSettings = {
  bodyBytesMax: 64 * 1024,
  budget: new ReceiveBudget(1024 * 1024, "ingress.receivingBytesMax"),
  keyBytesMax: 8 * 1024,
  idempotencyKeyBytesMax: 256,
  jsonDepthMax: 64,
  waitingCallsMax: 3,
  storedHeaders: ["content-type", "traceparent", "x-*", "!x-api-key"],
  corsOrigins: [],
  hosts: ["localhost", "127.0.0.1"],
  refuseCrossSite: true,
  authenticate: undefined,
};

const GREETING = {
  type: "object",
  properties: { name: { type: "string" }, friends: { type: "array", items: { type: "string" } } },
  required: ["name"],
};
export const DEPLOYMENT = "dp_11nGQpCJkN4m8oJXsKRlVqT";
export const manifest = manifestOf([
  {
    name: "Greeter",
    kind: "service",
    handlers: [
      {
        name: "greet",
        kind: "plain",
        inputSchema: GREETING,
        certain: { input: { schema: GREETING, isRequired: false } },
      },
      { name: "echo", kind: "plain" },
      { name: "fail", kind: "plain" },
      { name: "hang", kind: "plain" },
      { name: "hidden", kind: "plain", ingressPrivate: true },
    ],
  },
  { name: "Secret", kind: "service", ingressPrivate: true, handlers: [{ name: "run", kind: "plain" }] },
  {
    name: "Counter",
    kind: "object",
    handlers: [
      { name: "add", kind: "exclusive" },
      { name: "get", kind: "shared" },
    ],
  },
  {
    name: "Deploy",
    kind: "workflow",
    handlers: [
      {
        name: "run",
        kind: "run",
        promises: { approval: true, anything: true },
        certain: {
          promises: { approval: { schema: { type: "object", required: ["by"] }, isRequired: false } },
        },
      },
      { name: "status", kind: "shared" },
    ],
  },
  { name: "Foreign", kind: "workflow", handlers: [{ name: "run", kind: "run" }] },
]);

export class IngressHarness {
  readonly engine: FakeEngine;
  readonly server: HttpServer;
  /** Errors that the server reported as its own defects. */
  readonly defects: readonly unknown[];

  private constructor(engine: FakeEngine, server: HttpServer, defects: readonly unknown[]) {
    this.engine = engine;
    this.server = server;
    this.defects = defects;
  }

  /**
   * Starts the harness. `change` returns the settings to override. It receives the engine, so that settings can use the
   * engine's clock. `listening` overrides the options of the HTTP server.
   */
  static async start(
    change: (engine: FakeEngine) => Partial<IngressSettings> = () => ({}),
    listening: Partial<HttpServerOptions> = {},
  ): Promise<IngressHarness> {
    const engine = await startEngine();
    const defects: unknown[] = [];
    const handler = createIngress(engine, { ...settings, ...change(engine) }, (error) => defects.push(error));
    return new IngressHarness(
      engine,
      await HttpServer.listen({ ...listenOptions(handler), ...listening }),
      defects,
    );
  }

  /** Closes the server and asserts that no request or defect is left. */
  async close(): Promise<void> {
    await this.server.close();
    assert.deepEqual(this.defects, []);
    assert.equal(this.engine.listenerCount, 0, "every waiter is freed");
  }

  async request(path: string, init: HarnessRequest = {}): Promise<HarnessResponse> {
    return send(this.server.url + path, init);
  }

  get(path: string): Promise<HarnessResponse> {
    return this.request(path, { method: "GET" });
  }

  lastInvoked(): string {
    const record = this.engine.proposed.findLast(({ kind }) => kind === "invoke");
    assert.ok(record?.kind === "invoke");
    return record.id;
  }
}

export async function send(url: string, init: HarnessRequest = {}): Promise<HarnessResponse> {
  const { json, ...rest } = init;
  const headers = new Headers(rest.headers);
  if (json !== undefined) headers.set("content-type", "application/json");
  const response = await fetch(url, {
    method: "POST",
    ...rest,
    headers,
    ...(json === undefined ? {} : { body: JSON.stringify(json) }),
  });
  const text = await response.text();
  const isJson = response.headers.get("content-type") === "application/json";
  return {
    status: response.status,
    headers: response.headers,
    text,
    json: (isJson ? JSON.parse(text) : undefined) as never,
  };
}

/** Asserts the format that all error responses share. */
export function assertProblem(
  response: HarnessResponse,
  status: number,
  error: string,
  source: ErrorSource = "ingress",
): ErrorBody {
  const problem = response.json as ErrorBody;
  assert.equal(response.headers.get("content-type"), "application/json");
  assert.equal(response.headers.get("x-restate-error-source"), source === "admin" ? null : source);
  assert.equal(problem?.error, error, response.text);
  assert.equal(response.status, status);
  assert.equal(problem.code, status);
  assert.equal(problem.source, source);
  assert.match(problem.docs, /^docs\/errors\.md#[a-z-]+$/);
  assert.ok(problem.message.length > 0 && problem.hint.length > 0);
  const said = new Set(phrasesOf(problem.message));
  assert.deepEqual(
    phrasesOf(problem.hint).filter((phrase) => said.has(phrase)),
    [],
    "the hint repeats the message",
  );
  assert.doesNotMatch(response.text, /\.ts:\d+|node:internal| at [\w.]+ \(/);
  return problem;
}

/** Returns every sequence of four consecutive words. */
function phrasesOf(text: string): string[] {
  const words = text.toLowerCase().match(/\w+/g) ?? [];
  return words.slice(3).map((_, at) => words.slice(at, at + 4).join(" "));
}

export function listenOptions(handler: HttpHandler): HttpServerOptions {
  return {
    handler,
    source: "ingress",
    host: "127.0.0.1",
    port: 0,
    headerBytesMax: 16 * 1024,
    urlBytesMax: 12 * 1024,
    headersMax: 60,
    connectionsMax: 50,
    bodyBytesMax: settings.bodyBytesMax,
    budget: settings.budget,
    requestTimeoutMs: 180_000,
    idleTimeoutMs: 180_000,
    onInternalError: (error) => {
      throw error;
    },
  };
}

/** Starts a fake engine with the harness's services registered. */
export async function startEngine(): Promise<FakeEngine> {
  const engine = await FakeEngine.open();
  addHandlers(engine);
  assert.ok((await engine.propose(registration(DEPLOYMENT, "http://localhost:9080", manifest))).ok);
  return engine;
}

function addHandlers({ handlers }: FakeEngine): void {
  handlers.set("Greeter/greet", ({ value: body }) => {
    const { name } = JSON.parse(Buffer.from(body).toString()) as { name: string };
    return value(`hello ${name}`);
  });
  handlers.set("Greeter/echo", ({ value: body, headers }) =>
    body.length === 0 ? { kind: "void" } : value({ body: Buffer.from(body).toString(), headers }),
  );
  handlers.set("Greeter/fail", ({ value: body }) => ({
    kind: "failure",
    failure: JSON.parse(Buffer.from(body).toString()) as { code: number; message: string },
  }));
  handlers.set("Counter/add", ({ start }) => value(start.key));
  handlers.set("Counter/get", ({ start }) => value(start.key));
  handlers.set("Deploy/status", () => value("ok"));
}
