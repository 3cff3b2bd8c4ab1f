/** A complete server on free ports for tests, with access to its admin API over HTTP. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";

import type { Servable } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { loadConfig } from "../../hosts/standalone/config.ts";
import type { RunningServer } from "../../hosts/standalone/running-server.ts";
import { startServer } from "../../hosts/standalone/server.ts";

/** A result row. It is untyped, because the tests assert on the values. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Row = Readonly<Record<string, any>>;

export class QueryHarness {
  readonly server: RunningServer;
  readonly directory: string;

  private constructor(server: RunningServer, directory: string) {
    this.server = server;
    this.directory = directory;
  }

  static async start(
    t: Pick<TestContext, "after">,
    services: readonly Servable[] = [],
    settings: Readonly<Record<string, unknown>> = {},
  ): Promise<QueryHarness> {
    const directory = new TemporaryDirectory().path;
    const config = loadConfig({
      arguments: { data: directory, "ingress.port": 0, "admin.port": 0, ...settings },
    });
    const server = await startServer({ config, services, onWarning: () => undefined });
    t.after(async () => {
      await server.close();
    });
    return new QueryHarness(server, directory);
  }

  post(body: unknown, headers: Readonly<Record<string, string>> = {}, path = "/query"): Promise<Response> {
    return fetch(this.server.adminUrl + path, {
      method: "POST",
      headers: { "content-type": "application/json", accept: "application/json", ...headers },
      body: JSON.stringify(body),
    });
  }

  async rows(query: string, parameters: ReadonlyArray<string | number | null> = []): Promise<Row[]> {
    const response = await this.post({ query, parameters });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return (JSON.parse(text) as { rows: Row[] }).rows;
  }

  /** Runs a query that must be rejected, and returns the problem document. */
  async refusal(query: string): Promise<Row> {
    const response = await this.post({ query });
    assert.notEqual(response.status, 200, `${query} was answered`);
    return (await response.json()) as Row;
  }

  /** Calls a handler through the ingress and returns the response. */
  async call(
    path: string,
    input: unknown = null,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<unknown> {
    const response = await fetch(this.server.ingressUrl + path, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(input),
    });
    return (await response.json()) as unknown;
  }

  /** Sends a one-way call through the ingress and returns the invocation id. */
  async send(path: string, input: unknown = null, options = ""): Promise<string> {
    const { invocationId } = (await this.call(`${path}/send${options}`, input)) as { invocationId: string };
    assert.equal(typeof invocationId, "string");
    return invocationId;
  }

  /** Waits until an invocation reaches a status. */
  async until(id: string, status: string): Promise<void> {
    const now = () => this.server.engine.tables.invocations.get(id)?.status;
    await until(
      () => now() === status,
      () => `${id} is ${now()}, and not ${status}`,
    );
  }
}
