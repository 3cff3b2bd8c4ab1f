/** A test fixture that runs an in-process server, deploys handler versions to it, and runs CLI commands against it. */
import type { TestContext } from "node:test";

import { connect, type Client, type InvocationDetail } from "@holdfast/client";
import type { Servable } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { QueryHarness } from "../../../server/src/sql/testing/query-harness.ts";
import { addressesOf, commandsWith, served } from "./command-harness.ts";

type Version = {
  readonly id: string;
  readonly url: string;
  readonly port: number;
  readonly close: () => Promise<void>;
};
type Commands = ReturnType<typeof commandsWith>;

export class Operator {
  readonly harness: QueryHarness;
  readonly client: Client;
  readonly run: Commands["run"];
  readonly text: Commands["text"];
  readonly json: Commands["json"];
  readonly lines: Commands["lines"];
  readonly refused: Commands["refused"];
  /** The version that was deployed at the start. */
  first!: Version;
  readonly #t: TestContext;

  private constructor(t: TestContext, harness: QueryHarness) {
    this.#t = t;
    this.harness = harness;
    this.client = connect({ url: harness.server.ingressUrl, adminUrl: harness.server.adminUrl });
    const commands = commandsWith(() => addressesOf(harness.server));
    ({
      run: this.run,
      text: this.text,
      json: this.json,
      lines: this.lines,
      refused: this.refused,
    } = commands);
  }

  static async start(t: TestContext, services: readonly Servable[], settings = {}): Promise<Operator> {
    const operator = new Operator(t, await QueryHarness.start(t, [], settings));
    operator.first = await operator.deploy(services);
    return operator;
  }

  /** Serves the services until the test ends, without registering them. */
  async serve(services: readonly Servable[], port?: number): Promise<Omit<Version, "id">> {
    const endpoint = await served(services, port);
    this.#t.after(() => endpoint.close());
    return { url: endpoint.url, port: Number(new URL(endpoint.url).port), close: () => endpoint.close() };
  }

  async deploy(services: readonly Servable[]): Promise<Version> {
    const endpoint = await this.serve(services);
    const { deployment } = await this.client.admin.deployments.register({ url: endpoint.url });
    return { ...endpoint, id: deployment?.id ?? "" };
  }

  get(id: string): Promise<InvocationDetail> {
    return this.client.admin.invocations.get(id);
  }

  async reaches(id: string, status: string): Promise<InvocationDetail> {
    await until(async () => (await this.get(id)).status === status, `${id} to be ${status}`);
    return this.get(id);
  }

  /** Waits for the invocation to complete, and returns its result or its failure message. */
  async outcome(id: string): Promise<unknown> {
    const { failure, journal } = await this.reaches(id, "completed");
    return failure?.message ?? journal.findLast(({ type }) => type === "Output")?.value?.json;
  }
}
