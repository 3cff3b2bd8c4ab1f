/** A server on which a test registers releases, and observes which handlers an event starts. */
import type { TestContext } from "node:test";

import { OPEN_STATUSES } from "@holdfast/protocol";
import { event, handler, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Operator } from "./operator.ts";

export const paid = event("paid");

export function shop(handlers = {}) {
  return service("shop", { ping: async () => {}, ...handlers });
}

export async function startReleaseSeries(t: TestContext) {
  const op = await Operator.start(t, [shop()]);
  const { admin } = op.client;
  const runs: string[] = [];
  /** Waits until nothing is in flight, and returns the labels of the subscribers that have run since the last call. */
  const takeRuns = async (): Promise<string[]> => {
    await until(
      async () => (await admin.invocations.count("status", { status: [...OPEN_STATUSES] })).total === 0,
    );
    return runs.splice(0).sort();
  };
  return {
    op,
    admin,
    takeRuns,
    subscriber: (label: string, options = {}) =>
      handler({ on: paid, ...options }, (ctx) => ctx.run("work", () => void runs.push(label))),
    emit: () => op.client.emit(paid, { customer: "ada" }).then(takeRuns),
    rollBack: (to: string, name = "shop") =>
      admin.services.rollBack(name, { to, because: "test", breaking: true }),
    deploy: async (...services) => {
      const endpoint = await op.serve(services);
      const response = await admin.deployments.register({ url: endpoint.url, breaking: true });
      return { ...endpoint, ...response, id: response.deployment.id };
    },
  };
}
