import assert from "node:assert/strict";
import { join } from "node:path";

import { TemporaryDirectory } from "@holdfast/testkit";

import { TrafficHistory } from "../../../database/traffic-history.ts";
import { readSlipwayHostView } from "../../../operations/host-view.ts";
import { DeploymentLogReader } from "../../../operations/logs.ts";
import { SlipwayOperations } from "../../../operations/operations.ts";
import { TrafficStats } from "../../../operations/traffic.ts";
import { slipwaySystemClock } from "../../../platform/system-clock.ts";
import { TestSlipway } from "../../../testing/test-slipway.ts";
import { SlipwayApiServer, type SlipwayApiOptions } from "../api-server.ts";
import { SlipwayClient } from "../client.ts";
import type { ApiBackend } from "../route.ts";

/** Serves the API of an in-process Slipway on its own port. */
export class ApiHarness implements AsyncDisposable {
  readonly world: TestSlipway;
  readonly url: string;
  readonly client: SlipwayClient;
  readonly #server: SlipwayApiServer;

  /** The log directory, with a subdirectory for each deployment. */
  readonly logs: string;

  private constructor(world: TestSlipway, server: SlipwayApiServer, url: string, logs: string) {
    this.logs = logs;
    this.world = world;
    this.url = url;
    this.client = new SlipwayClient({ url });
    this.#server = server;
  }

  static async open(options: Partial<SlipwayApiOptions> = {}): Promise<ApiHarness> {
    const world = await TestSlipway.open();
    const logs = join(new TemporaryDirectory().path, "deployments");
    const server = new SlipwayApiServer({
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
  const operations = new SlipwayOperations(world.core, logs);
  const urlOf = (host: string): string => `http://${host}`;
  const own: Omit<ApiBackend, keyof SlipwayOperations> = {
    urlOf,
    traffic: new TrafficStats(world.core, new TrafficHistory(undefined, assert.fail)),
    acceptUpload: async (_upload, _pass, content) => {
      for await (const _ of content); // The test decides when a source has arrived.
    },
    machine: (scope) =>
      readSlipwayHostView(
        world.core,
        { dataDirectory: import.meta.dirname, program: "npx slipway", urlOf },
        scope,
      ),
    deploy: ({ directory, ...requested }) =>
      operations.deployments.create({
        ...requested,
        name: "shop",
        origin: directory,
        source: { kind: "directory", directory },
      }),
  };
  // Logs are followed in real time.
  return Object.assign(operations, own, {
    logs: new DeploymentLogReader(logs, ["fra", "iad"], slipwaySystemClock),
  });
}
