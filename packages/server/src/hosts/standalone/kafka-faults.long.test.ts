/** Tests subscriptions while some brokers or partitions are faulty. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { FakeBroker, listen } from "../../ingress/kafka/testing/fake-broker.ts";
import { clusterAt, serveKafka } from "./testing/kafka-server.ts";

const KAFKA_STORAGE_ERROR = 56;
const numbered = (...values: number[]) => values.map((value) => ({ key: "k", value: String(value) }));

/** Each function damages a partition whose only unread batch is at offset 1. */
const FAULTS = [
  ["has no leader", /no leader/, (partition) => (partition.hasLeader = false)],
  ["is on a failed disk", /Disk error/, (partition) => (partition.errorCode = KAFKA_STORAGE_ERROR)],
  // The last two bytes are the value and the number of headers.
  ["has a changed value", /offset 1 .*checksum/, ({ batches: [, batch] }) => (batch[batch.length - 2] ^= 1)],
  ["has a wrong batch length", /offset 1 .*incomplete/, ({ batches: [, batch] }) => (batch[8] = 1)],
  ["has an old message format", /offset 1 .*format 1/, ({ batches: [, batch] }) => (batch[16] = 1)],
] as const;

describe("a subscription", { concurrency: 6 }, () => {
  for (const [fault, reason, damage] of FAULTS)
    it(`reads the other partitions while one ${fault}, and then continues that partition`, async (t) => {
      const broker = await FakeBroker.start(t, 2);
      const { subscribe, inputs, send } = await serveKafka(t, clusterAt(broker));
      broker.produce(0, ...numbered(1));
      const detail = await subscribe("main/topic", "cart/add");
      await inputs(1);
      broker.produce(0, ...numbered(2));
      const [partition] = broker.partitions;
      const intact = { ...partition, batches: partition.batches.map((batch) => Buffer.from(batch)) };
      damage(partition);
      await until(async () => (await detail()).status === "failing");
      // The update starts a new session, as a restart would.
      await send("PATCH", `/subscriptions/${detail.id}`, { options: { "client.id": "other" } });
      broker.produce(1, ...numbered(10));
      assert.deepEqual(await inputs(2), [1, 10]);
      await until(() => broker.commits.get(`${detail.id}/1`)?.offset === 1n);
      const { status, lastError } = await detail();
      assert.equal(status, "failing");
      assert.match(lastError.message, /^Partition 0: .*1 of 2 partitions are still being read/);
      assert.match(lastError.message, reason);
      Object.assign(partition, intact);
      assert.deepEqual(await inputs(3), [1, 10, 2]);
      assert.deepEqual([(await detail()).status, (await detail()).failureCount], ["consuming", 0]);
    });

  for (const [fault, onSocket] of [
    ["closes connections", (socket) => socket.once("data", () => socket.end())],
    ["never responds", (socket) => socket.resume()],
  ] as const)
    it(`uses the next bootstrap address if the first one ${fault}`, async (t) => {
      const broker = await FakeBroker.start(t);
      const address = `${await listen(t, onSocket)},${broker.address}`;
      const { subscribe, inputs } = await serveKafka(t, clusterAt({ address }));
      broker.produce(0, ...numbered(1));
      const detail = await subscribe("main/topic", "cart/add");
      assert.deepEqual(await inputs(1), [1]);
      await until(() => broker.commits.get(`${detail.id}/0`)?.offset === 1n);
      assert.equal((await detail()).lastError, undefined);
    });

  it("keeps reporting an unreadable partition while the records of another one wait briefly", async (t) => {
    const broker = await FakeBroker.start(t, 2);
    const slow = service("slow", { work: (ctx) => ctx.sleep(200) });
    const { subscribe, problem } = await serveKafka(t, clusterAt(broker), [slow]);
    const detail = await subscribe("main/topic", "slow/work", { "holdfast.ordered": "true" });
    broker.partitions[0].errorCode = KAFKA_STORAGE_ERROR;
    await until(() => problem("subscription-failing"));
    broker.produce(1, ...numbered(1, 2, 3, 4, 5));
    await until(async () => {
      assert.match((await problem("subscription-failing")) ?? "no problem", /Partition 0: /);
      return (await detail()).partitions[1].offset === "5";
    });
  });

  it("does not starve the last partition while the others fill every response", async (t) => {
    const broker = await FakeBroker.start(t, 2);
    const { subscribe, inputs } = await serveKafka(t, clusterAt(broker));
    const large = (n: number) => ({ key: "k", value: String(n).padEnd(300_000) });
    broker.produce(0, large(1), large(2), large(3));
    broker.produce(1, large(10));
    await subscribe("main/topic", "cart/add");
    assert.deepEqual(await inputs(4), [1, 10, 2, 3]);
  });

  it("reports another installation that reads with the same group", async (t) => {
    const broker = await FakeBroker.start(t);
    const servers = [await serveKafka(t, clusterAt(broker)), await serveKafka(t, clusterAt(broker))];
    const ids = [];
    for (const { subscribe } of servers)
      ids.push((await subscribe("main/topic", "cart/add", { "group.id": "shop" })).id);
    const findProblem = async () => {
      broker.produce(0, ...numbered(1));
      return (
        (await servers[0].problem("subscription-group-shared")) ??
        servers[1].problem("subscription-group-shared")
      );
    };
    const message = await until(findProblem, "the problem", { pauseMs: 200 });
    for (const id of ids) assert.ok(message.includes(id), message);
  });

  for (const [cause, settings, options, offset] of [
    ["its share of the backlog", {}, { "holdfast.backlog.max": "10" }, "5"],
    ["a full queue", { "limits.inboxMax": 3 }, {}, undefined],
    ["holdfast.ordered", {}, { "holdfast.ordered": "true" }, "1"],
  ] as const)
    it(`reads the other partitions while a blocked key stops one through ${cause}`, async (t) => {
      const broker = await FakeBroker.start(t, 2);
      const { subscribe, inputs, send } = await serveKafka(t, { ...clusterAt(broker), ...settings });
      const detail = await subscribe("main/topic", "cart/add", options);
      await send("POST", "/limits/rules/pause", { handler: "cart/k/*", because: "a test" });
      const values = Array.from({ length: 20 }, (_, index) => index);
      broker.produce(0, ...numbered(...values));
      await until(async () => (await detail()).lastError?.message.startsWith("Partition 0: "));
      broker.produce(1, ...values.map((value) => ({ key: "other", value: String(100 + value) })));
      const others = values.map((value) => 100 + value);
      assert.deepEqual(await inputs(20), others);
      const { status, partitions } = await detail();
      assert.equal(status, "throttled");
      if (offset !== undefined) assert.equal(partitions[0].offset, offset);
      await send("POST", "/limits/rules/resume", { handler: "cart/k/*" });
      assert.deepEqual(await inputs(40), [...others, ...values]);
    });
});
