import { join } from "node:path";

import { TemporaryDirectory } from "@holdfast/testkit";

import { systemClock } from "../../../machine/system-clock.ts";
import { listDeeds } from "../../../operations/audit.ts";
import { Domains } from "../../../operations/domains.ts";
import { Logs } from "../../../operations/logs.ts";
import { viewMachine } from "../../../operations/machine.ts";
import { Tokens } from "../../../operations/tokens.ts";
import { UploadRequests } from "../../../operations/upload-requests.ts";
import { Variables } from "../../../operations/variables.ts";
import type { RunningDeployment } from "../../../platform/platform.ts";
import { World } from "../../../testing/world.ts";
import { ApiServer, type ApiOptions } from "../api-server.ts";
import { SlipwayClient } from "../client.ts";
import type { Product } from "../product.ts";

/** The API over a Slipway without processes, on a port of its own. */
export class ApiRig implements AsyncDisposable {
  readonly world: World;
  readonly url: string;
  readonly client: SlipwayClient;
  readonly #server: ApiServer;

  /** With a folder for each deployment. */
  readonly logs: string;

  private constructor(world: World, server: ApiServer, url: string, logs: string) {
    this.logs = logs;
    this.world = world;
    this.url = url;
    this.client = new SlipwayClient({ url });
    this.#server = server;
  }

  static async open(options: Partial<ApiOptions> = {}): Promise<ApiRig> {
    const world = await World.open();
    const logs = join(new TemporaryDirectory().path, "deployments");
    const server = new ApiServer({
      product: productOf(world, logs),
      onWarning: (message) => {
        throw new Error(message);
      },
      git: (_, actor) => Promise.resolve(new Response(actor)),
      ...options,
    });
    return new ApiRig(world, server, await server.listen(0), logs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.close();
    await this.world[Symbol.asyncDispose]();
  }
}

export function productOf(
  world: World,
  logs: string = join(new TemporaryDirectory().path, "deployments"),
): Product {
  const { views, events, deployments, environments, deletions } = world;
  return {
    views,
    events,
    deployments,
    environments,
    deletions,
    variables: new Variables(world.core),
    tokens: new Tokens(world.core),
    uploads: new UploadRequests(world.core),
    acceptUpload: async (_upload, _pass, content) => {
      for await (const _ of content); // The test says when a source has arrived.
    },
    secrets: world.core.secrets,
    domains: new Domains(world.core),
    logs: new Logs(logs, ["fra", "iad"], systemClock),
    deeds: (page) => listDeeds(world.core, page),
    urlOf: (host) => `http://${host}`,
    machine: () =>
      viewMachine(world.core, { dataDirectory: import.meta.dirname, urlOf: (host) => `http://${host}` }),
    deploy: ({ directory, ...wanted }) =>
      deployments.create({
        ...wanted,
        name: "shop",
        origin: directory,
        source: { kind: "directory", directory },
      }),
    resume: async (deployment): Promise<RunningDeployment> => {
      const { ended } = await deployments.begin(deployment.id);
      await deployments.bringSource(deployment.id);
      return { deployment, ended };
    },
  };
}
