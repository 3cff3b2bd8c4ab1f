/** A complete in-process server with its data on disk. */
import assert from "node:assert/strict";
import { after, before } from "node:test";

import { loadConfig, startServer, type RunningServer } from "@holdfast/server";
import { TemporaryDirectory } from "@holdfast/testkit";

import type { ServedEndpoint } from "./restate-endpoint.ts";

export class WholeServer {
  server!: RunningServer;
  endpoint!: ServedEndpoint;
  readonly #data = new TemporaryDirectory();

  /** Starts the server and the endpoint before the tests of the suite that calls this, and closes both after them. */
  constructor(serve: () => Promise<ServedEndpoint>) {
    before(async () => {
      this.endpoint = await serve();
      await this.#start({});
    });
    after(async () => {
      await this.server.close();
      await this.endpoint.close();
    });
  }

  /** Restarts the server on the same data directory. */
  async restart(settings: Record<string, unknown> = {}): Promise<void> {
    await this.server.close();
    await this.#start(settings);
  }

  async register(): Promise<void> {
    await this.admin("deployments", { url: this.endpoint.url });
  }

  /** Posts JSON to the ingress and returns the response body. Asserts that the request succeeded. */
  async call(path: string, body: unknown = null, headers: Record<string, string> = {}): Promise<unknown> {
    return succeeded(await post(`${this.server.ingressUrl}/${path}`, body, headers));
  }

  /** Like `call`, but posts to the admin API. */
  async admin(path: string, body: unknown): Promise<unknown> {
    return succeeded(await post(`${this.server.adminUrl}/${path}`, body));
  }

  async #start(settings: Record<string, unknown>): Promise<void> {
    const given = { data: this.#data.path, "ingress.port": 0, "admin.port": 0, ...settings };
    this.server = await startServer({ config: loadConfig({ arguments: given }), onWarning: () => {} });
  }
}

type Answer = { readonly status: number; readonly json: unknown };

export async function post(
  url: string,
  body: unknown,
  headers: Record<string, string> = {},
): Promise<Answer> {
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", accept: "application/json", ...headers },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  return { status: response.status, json: text === "" ? undefined : JSON.parse(text) };
}

function succeeded({ status, json }: Answer): unknown {
  assert.ok(status < 300, `${status} ${JSON.stringify(json)}`);
  return json;
}
