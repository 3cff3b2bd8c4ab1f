/** Starts the server and the handlers of a checkout, and sends requests to the application in `shop-handlers.ts`. */
import assert from "node:assert/strict";
import { join } from "node:path";

import { Child, type EngineOptions, EngineProcess, type Json, until } from "@holdfast/testkit";

export function programOf(checkout: string): string {
  return join(checkout, "packages/cli/bin/holdfast.mjs");
}

export function startServer(checkout: string, options: EngineOptions): Promise<EngineProcess> {
  return EngineProcess.start({ ...options, program: programOf(checkout) });
}

export interface Execution {
  /** The step and its request, such as "ship order-1". */
  readonly effect: string;
  readonly idempotencyKey: string;
}

export interface ShopHandlers extends AsyncDisposable {
  readonly url: string;
  /** Returns the step executions whose output has arrived. */
  executions(): Execution[];
  /** Stops the process, and waits for the rest of its output. */
  stop(): Promise<void>;
}

export async function startHandlers(checkout: string): Promise<ShopHandlers> {
  const args = [join(import.meta.dirname, "shop-handlers.ts"), checkout];
  const child = new Child({ command: process.execPath, args });
  const [, url = ""] = await child.says(/^listening (\S+)\n/m);
  const stop = async (): Promise<void> => {
    await child.stop();
    await child.ended;
  };
  const executions = (): Execution[] =>
    [...child.output.matchAll(/^executed (\S+ \S+) (\S+)\n/gm)].map(
      ([, effect = "", idempotencyKey = ""]) => ({ effect, idempotencyKey }),
    );
  return { url, executions, stop, [Symbol.asyncDispose]: stop };
}

export function post(url: string, body: unknown, idempotencyKey?: string): Promise<Response> {
  const key = idempotencyKey === undefined ? {} : { "idempotency-key": idempotencyKey };
  const headers = { "content-type": "application/json", ...key };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
}

/** Repeats a request while the server has no leader or a slow log. Repeating it must be safe. */
export function request(
  server: EngineProcess,
  path: string,
  body?: unknown,
  idempotencyKey?: string,
): Promise<Json> {
  let text = "";
  const attempt = async (): Promise<Json> => {
    const url = server.ingressUrl + path;
    const response = await (path.endsWith("/attach") ? fetch(url) : post(url, body, idempotencyKey));
    text = await response.text();
    if (response.status === 503) return undefined;
    assert.ok(response.ok, `${path}: ${response.status} ${text}`);
    return JSON.parse(text);
  };
  return until(attempt, () => `${path}: ${text}`, { pauseMs: 100 });
}

export async function untilReady(server: EngineProcess): Promise<void> {
  await until(
    async () => (await fetch(`${server.adminUrl}/readyz`)).ok,
    () => `/readyz\n${server.output}`,
    { pauseMs: 100 },
  );
}
