/** Starts the server and the handlers of a checkout, and sends requests to the application in `shop-services.ts`. */
import assert from "node:assert/strict";
import { join } from "node:path";

import { Child, type EngineOptions, EngineProcess, type Json, until } from "@holdfast/testkit";

/** A server, or an embedded replica with the routes of `shop-replica.ts`. */
export type ShopMember = Pick<
  EngineProcess,
  "ingressUrl" | "adminUrl" | "output" | "exit" | "stop" | typeof Symbol.asyncDispose
>;

export function programOf(checkout: string): string {
  return join(checkout, "packages/cli/bin/holdfast.mjs");
}

export function startServer(checkout: string, options: EngineOptions): Promise<EngineProcess> {
  return EngineProcess.start({ ...options, program: programOf(checkout) });
}

export async function startReplica(checkout: string, options: object): Promise<ShopMember> {
  const args = [join(import.meta.dirname, "shop-replica.ts"), checkout, JSON.stringify(options)];
  const child = new Child({ command: process.execPath, args });
  const [, ingressUrl = "", adminUrl = ""] = await child.says(/^listening (\S+) (\S+)\n/m);
  return {
    ingressUrl,
    adminUrl,
    get output() {
      return child.output;
    },
    get exit() {
      return child.exit;
    },
    stop: () => {
      child.signal("SIGTERM");
      return child.ended;
    },
    [Symbol.asyncDispose]: () => child.kill(),
  };
}

export interface Execution {
  /** The step and its request, such as "ship order-1". */
  readonly effect: string;
  readonly idempotencyKey: string;
}

export function executionsIn(output: string): Execution[] {
  return [...output.matchAll(/^executed (\S+ \S+) (\S+)\n/gm)].map(
    ([, effect = "", idempotencyKey = ""]) => ({
      effect,
      idempotencyKey,
    }),
  );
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
  return { url, executions: () => executionsIn(child.output), stop, [Symbol.asyncDispose]: stop };
}

export function post(url: string, body: unknown, idempotencyKey?: string): Promise<Response> {
  const key = idempotencyKey === undefined ? {} : { "idempotency-key": idempotencyKey };
  const headers = { "content-type": "application/json", ...key };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
}

/** Repeats a request while the server has no leader or a slow log. Repeating it must be safe. */
export function request(
  server: ShopMember,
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

export async function untilReady(server: ShopMember): Promise<void> {
  await until(
    async () => (await fetch(`${server.adminUrl}/readyz`)).ok,
    () => `/readyz\n${server.output}`,
    { pauseMs: 100 },
  );
}
