/** Subscribes services of Restate's SDK to a real broker, with the requests and the configuration that Restate documents. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import { KafkaBroker, lacksKafka } from "@holdfast/testkit/kafka";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp2 } from "./restate-endpoint.ts";
import { WholeServer } from "./whole-server.ts";

const seen: unknown[] = [];

const profile = restate.object({
  name: "profile",
  handlers: {
    update: async (ctx: restate.ObjectContext, event: { readonly n: number }) => {
      const { headers } = ctx.request();
      const place = ["restate.subscription.id", "kafka.partition", "kafka.offset"].map((name) =>
        headers.get(name),
      );
      const hasTime = Number(headers.get("kafka.timestamp")) > 0;
      ctx.set("events", [...((await ctx.get<unknown[]>("events")) ?? []), [event.n, ...place, hasTime]]);
    },
    events: restate.handlers.object.shared(
      async (ctx: restate.ObjectSharedContext) => (await ctx.get<unknown[]>("events")) ?? [],
    ),
  },
});

const signup = restate.workflow({
  name: "signup",
  handlers: {
    run: async (ctx: restate.WorkflowContext, name: string) => {
      const code = await ctx.promise<string>("code");
      await ctx.run("note", () => void seen.push([ctx.key, name, code]));
    },
    confirm: (ctx: restate.WorkflowSharedContext, code: string) => ctx.promise<string>("code").resolve(code),
  },
});

const files = restate.service({
  name: "files",
  handlers: {
    store: restate.handlers.handler(
      { input: restate.serde.binary },
      (ctx: restate.Context, bytes: Uint8Array) => ctx.run("note", () => void seen.push([...bytes])),
    ),
  },
});

describe("Restate's SDK with Kafka", { skip: lacksKafka() }, () => {
  const whole = new WholeServer(() => serveOverHttp2({ services: [profile, signup, files] }));
  let broker: KafkaBroker;
  before(async () => {
    broker = await KafkaBroker.start();
    await whole.restart({
      "kafka.clusters": `[{name="my-cluster",brokers=["PLAINTEXT://${broker.address}"]}]`,
    });
    await whole.admin("deployments", { uri: whole.endpoint.url });
  });
  after(() => broker.stop());

  async function subscribe(sink: string, cluster = "my-cluster"): Promise<{ topic: string; id: string }> {
    const topic = await broker.createTopic();
    const options = { "auto.offset.reset": "earliest" };
    const request = { source: `kafka://${cluster}/${topic}`, sink: `service://${sink}`, options };
    return { topic, id: ((await whole.admin("subscriptions", request)) as { id: string }).id };
  }

  it("an object receives the records of its key in order, with the documented headers", async () => {
    const { topic, id } = await subscribe("profile/update");
    await broker.produce(topic, [
      { key: "ada", value: '{"n":1}' },
      { key: "bob", value: '{"n":2}' },
      { key: "ada", value: "not JSON" },
      { key: "ada", value: '{"n":3}' },
    ]);
    const events = async (): Promise<unknown[]> => (await whole.call("profile/ada/events")) as unknown[];
    await until(async () => (await events()).length === 2);
    assert.deepEqual(await events(), [
      [1, id, "0", "0", true],
      [3, id, "0", "3", true],
    ]);
    // The SDK rejects the value that it cannot parse, and the failed invocation identifies the record.
    const { items } = (await (await fetch(`${whole.server.adminUrl}/invocations?result=failure`)).json()) as {
      items: Array<{ invokedBy: unknown }>;
    };
    assert.deepEqual(
      items.map(({ invokedBy }) => invokedBy),
      [{ kind: "subscription", id, topic, partition: 0, offset: "2" }],
    );
    const query =
      "SELECT DISTINCT invoked_by_subscription_id AS id FROM sys_invocation WHERE invoked_by = 'subscription'";
    assert.deepEqual(await whole.admin("query", { query }), { rows: [{ id }] });
  });

  it("a workflow starts from one topic, and its shared handler consumes another", async () => {
    await broker.produce((await subscribe("signup/run")).topic, [{ key: "u1", value: '"Ada"' }]);
    await broker.produce((await subscribe("signup/confirm")).topic, [{ key: "u1", value: '"1234"' }]);
    await until(() => seen.length > 0);
    assert.deepEqual(seen.splice(0), [["u1", "Ada", "1234"]]);
  });

  it("a service receives raw bytes from a cluster that was created through the API", async () => {
    await whole.admin("v4/kafka-clusters", {
      name: "other",
      properties: { "bootstrap.servers": broker.address },
    });
    const { topic } = await subscribe("files/store", "other");
    await broker.produce(topic, [{ value: Buffer.from([0, 255, 128]) }]);
    await until(() => seen.length > 0);
    assert.deepEqual(seen.splice(0), [[0, 255, 128]]);
  });
});
