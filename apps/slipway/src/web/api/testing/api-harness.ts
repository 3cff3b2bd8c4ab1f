import assert from "node:assert/strict";
import { join } from "node:path";

import { TemporaryDirectory } from "@holdfast/testkit";

import { TrafficHistory } from "../../../database/traffic-history.ts";
import { Logs } from "../../../operations/logs.ts";
import { viewMachine } from "../../../operations/machine-view.ts";
import { Operations } from "../../../operations/operations.ts";
import { TrafficStats } from "../../../operations/traffic.ts";
import { systemClock } from "../../../platform/system-clock.ts";
import { TestSlipway } from "../../../testing/test-slipway.ts";
import { ApiServer, type ApiOptions } from "../api-server.ts";
import { SlipwayClient } from "../client.ts";
import type { ApiBackend } from "../route.ts";

/** Serves the API of an in-process Slipway on its own port. */
export class ApiHarness implements AsyncDisposable {
  readonly world: TestSlipway;
  readonly url: string;
  readonly client: SlipwayClient;
  readonly #server: ApiServer;

  /** The log directory, with a subdirectory for each deployment. */
  readonly logs: string;

  private constructor(world: TestSlipway, server: ApiServer, url: string, logs: string) {
    this.logs = logs;
    this.world = world;
    this.url = url;
    this.client = new SlipwayClient({ url });
    this.#server = server;
  }

  static async open(options: Partial<ApiOptions> = {}): Promise<ApiHarness> {
    const world = await TestSlipway.open();
    const logs = join(new TemporaryDirectory().path, "deployments");
    const server = new ApiServer({
      product: createBackend(world, logs),
      onWarning: (message) => {
        throw new Error(message);
      },
      git: (_, actor) => Promise.resolve(new Response(actor)),
      ...options,
    });
    return new ApiHarness(world, server, await server.listen(0), logs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.close();
    await this.world[Symbol.asyncDispose]();
  }
}

export function createBackend(world: TestSlipway, logs: string): ApiBackend {
  const operations = new Operations(world.core, logs);
  const urlOf = (host: string): string => `http://${host}`;
  const own: Omit<ApiBackend, keyof Operations> = {
    urlOf,
    traffic: new TrafficStats(world.core, new TrafficHistory(undefined, assert.fail)),
    acceptUpload: async (_upload, _pass, content) => {
      for await (const _ of content); // The test decides when a source has arrived.
    },
    machine: (scope) =>
      viewMachine(world.core, { dataDirectory: import.meta.dirname, program: "npx slipway", urlOf }, scope),
    deploy: ({ directory, ...requested }) =>
      operations.deployments.create({
        ...requested,
        name: "shop",
        origin: directory,
        source: { kind: "directory", directory },
      }),
  };
  // Logs are followed in real time.
  return Object.assign(operations, own, { logs: new Logs(logs, ["fra", "iad"], systemClock) });
}
