/** Tests where a subscription starts, in particular after another one with the same group was deleted. */
import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";

import { freePort, makeCertificate, TemporaryDirectory, until } from "@holdfast/testkit";
import { KafkaBroker, lacksKafka } from "@holdfast/testkit/kafka";

import { OFFSET_HANDOVERS_MAX } from "../../ingress/kafka/offset-handover.ts";
import { OFFSET_HANDOVER_DOCUMENTS, storedOffsets } from "../../ingress/kafka/stored-documents.ts";
import { GroupAheadError, SubscriptionReader } from "../../ingress/kafka/subscription-reader.ts";
import { serveKafka } from "./testing/kafka-server.ts";

const range = (count: number, from = 0) => Array.from({ length: count }, (_, index) => from + index);
const numbered = (values: number[], key = "k") => values.map((value) => ({ key, value: String(value) }));

describe("the start of a Kafka subscription", { skip: lacksKafka() }, () => {
  const folder = new TemporaryDirectory();
  let broker: KafkaBroker;

  before(async () => {
    const own = makeCertificate({ names: ["127.0.0.1"] });
    writeFileSync(folder.file("broker.pem"), own.key + own.cert);
    broker = await KafkaBroker.start({
      listeners: { SECURE: "SSL" },
      settings: ["ssl.keystore.type=PEM", `ssl.keystore.location=${folder.file("broker.pem")}`],
    });
  });
  after(async () => {
    await broker.stop();
    folder[Symbol.dispose]();
  });

  const committed = async (group: string) => {
    const groups = await broker
      .administer((admin) => admin.listConsumerGroupOffsets({ groups: [group] }))
      .catch(() => []);
    return Number(groups[0]?.topics[0]?.partitions[0]?.committedOffset ?? -1);
  };
  const addPartition = async (name: string) => {
    await broker.administer((admin) =>
      admin.createPartitions({ topics: [{ name, count: 2, assignments: null }] }),
    );
    await broker.ends(name, 2);
  };
  const reset = (groupId: string, name: string, offset: bigint) =>
    until(() =>
      broker
        .administer((admin) =>
          admin.alterConsumerGroupOffsets({
            groupId,
            topics: [{ name, partitionOffsets: [{ partition: 0, offset }] }],
          }),
        )
        .then(
          () => true,
          () => false,
        ),
    );
  /** Returns a topic, and the means to create and delete a subscription that has a group and starts at `latest`. */
  const prepare = async (t, settings = {}) => {
    const all = await serveKafka(t, settings);
    const topic = await broker.createTopic();
    const properties = { "bootstrap.servers": broker.address, "group.id": topic };
    await all.send("POST", "/kafka-clusters", { name: "own", properties });
    const create = () => all.subscribe(`own/${topic}`, "cart/add", {});
    const remove = async ({ id }) => {
      const { status, json } = await all.send("DELETE", `/subscriptions/${id}`);
      assert.equal(status, 202);
      return json;
    };
    const setReachable = async (isReachable: boolean) => {
      const address = isReachable ? broker.address : `127.0.0.1:${await freePort()}`;
      await all.send("PATCH", "/kafka-clusters/own", {
        properties: { ...properties, "bootstrap.servers": address },
      });
    };
    const produce = (...values: number[]) => broker.produce(topic, numbered(values));
    /** Creates a subscription, and returns it when it has delivered the values 1 and 2. */
    const begin = async () => {
      const first = await create();
      await produce(1, 2);
      await all.inputs(2);
      await until(async () => (await committed(topic)) === 2);
      return first;
    };
    /** Asserts all inputs once the subscription has delivered the last expected one. */
    const expectInputs = async (...expected: number[]) => {
      await until(() => all.calls.length >= expected.length || all.calls.at(-1)?.input === expected.at(-1));
      assert.deepEqual(await all.inputs(0), expected);
    };
    return { ...all, topic, properties, create, remove, setReachable, produce, begin, expectInputs };
  };

  it("reads a partition that was added in between from its start", async (t) => {
    const { topic, create, remove, begin, expectInputs } = await prepare(t);
    await remove(await begin());
    await addPartition(topic);
    await broker.produce(topic, [{ key: "k", value: "3", partition: 1, timestamp: 1n }]);
    await create();
    await broker.produce(topic, [{ key: "k", value: "4", partition: 1 }]);
    await expectInputs(1, 2, 3, 4);
  });

  it("reads a topic that was recreated in between from its start, and records a failure", async (t) => {
    const { topic, create, remove, produce, begin, expectInputs } = await prepare(t);
    await remove(await begin());
    await broker.administer((admin) => admin.deleteTopics({ topics: [topic] }));
    await broker.createTopic({ name: topic });
    await produce(3, 4, 5);
    const detail = await create();
    await produce(6);
    await expectInputs(1, 2, 3, 4, 5, 6);
    assert.match((await detail()).failures[0].message, /recreated/);
  });

  it("continues exactly if the final commit fails, whatever offsets the group has", async (t) => {
    const { topic, create, remove, setReachable, produce, begin, expectInputs, output } = await prepare(t);
    const first = await begin();
    await setReachable(false);
    await remove(first);
    assert.match(output(), /could not commit its final offsets \(2\)/);
    await reset(topic, topic, 1n);
    await produce(3);
    await setReachable(true);
    await create();
    await expectInputs(1, 2, 3);
  });

  it("records a failure if the final commit failed and the group has advanced since then", async (t) => {
    const { topic, create, remove, setReachable, produce, begin, expectInputs } = await prepare(t);
    const first = await begin();
    await setReachable(false);
    await remove(first);
    await produce(3);
    await reset(topic, topic, 3n);
    await setReachable(true);
    const detail = await create();
    assert.match((await detail()).failures[0].message, /changed to 3.*another installation/);
    await expectInputs(1, 2, 3);
  });

  it("does not rewind the commit of another installation", async (t) => {
    const [first, second] = [await prepare(t), await prepare(t)];
    const { id } = await first.begin();
    const rehearsal = await second.subscribe(`own/${first.topic}`, "cart/add", { "group.id": first.topic });
    const subscription = { id: rehearsal.id, cluster: "own", topic: first.topic, options: {} };
    const stored = storedOffsets(second.server.engine.tables, rehearsal.id);
    await second.remove(rehearsal);
    await first.produce(3);
    await first.inputs(3);
    await first.remove({ id });
    const reader = new SubscriptionReader(
      { engine: second.server.engine, subscription },
      undefined,
      undefined,
    );
    await reader.close();
    Object.assign(reader, { properties: first.properties, groupId: first.topic });
    await assert.rejects(reader.commitFinal(stored), GroupAheadError);
    assert.equal(await committed(first.topic), 3);
  });

  it("continues exactly if the cluster that set the group was deleted first", async (t) => {
    const { topic, properties, send, create, remove, produce, begin, expectInputs } = await prepare(t);
    const first = await begin();
    await send("DELETE", "/kafka-clusters/own?force=true");
    await remove(first);
    await reset(topic, topic, 0n);
    await produce(3);
    await send("POST", "/kafka-clusters", { name: "own", properties });
    await create();
    await expectInputs(1, 2, 3);
  });

  it("follows a reset of the group after the final commit", async (t) => {
    const { topic, create, remove, produce, begin, expectInputs } = await prepare(t);
    await remove(await begin());
    await reset(topic, topic, 1n);
    await produce(3);
    const detail = await create();
    await expectInputs(1, 2, 2, 3);
    assert.match((await detail()).failures[0].message, /changed to 1\b.*read again/);
  });

  it("skips nothing and records a failure if the group's offset is ahead of the stored position", async (t) => {
    const { topic, create, remove, produce, begin, expectInputs } = await prepare(t);
    await remove(await begin());
    await produce(3, 4);
    await reset(topic, topic, 3n);
    const detail = await create();
    await expectInputs(1, 2, 3, 4);
    const [{ offset, message }] = (await detail()).failures;
    assert.equal(offset, "2");
    assert.match(message, /changed to 3\b.*not skipped/);
  });

  it("warns again if a deletion passes on offsets that are still not committed", async (t) => {
    const { create, remove, setReachable, begin, output } = await prepare(t);
    const first = await begin();
    await setReachable(false);
    await remove(first);
    const { warnings } = await remove(await create());
    assert.match(warnings[0], /could not commit its final offsets \(2\)/);
    // Each deletion warns in the log and in its response.
    assert.equal(output().match(/could not commit its final offsets \(2\)/g).length, 4);
  });

  it("tells how to repair a failed final commit before a move", async (t) => {
    const { topic, create, remove, setReachable, begin } = await prepare(t);
    const first = await begin();
    assert.equal((await first()).groupId, topic);
    await setReachable(false);
    const { warnings } = await remove(first);
    assert.match(warnings[0], new RegExp(`this installation with group.id=${topic} .*delete it again`));
    await reset(topic, topic, 1n);
    await setReachable(true);
    const second = await create();
    assert.deepEqual(await remove(second), { id: second.id, groupId: topic, warnings: [] });
    assert.equal(await committed(topic), 2);
  });

  it("does not commit the final offsets of a topic to its recreated successor", async (t) => {
    const { server, topic, properties } = await prepare(t);
    const subscription = { id: "sub_1", cluster: "own", topic, options: {} };
    const reader = new SubscriptionReader({ engine: server.engine, subscription }, properties, undefined);
    await reader.close();
    await assert.rejects(reader.commitFinal({ topicId: "old", offsets: ["2"] }), /recreated/);
    assert.equal(await committed(topic), -1);
  });

  it("keeps the start of a subscription that is deleted before it has reached the broker", async (t) => {
    const { topic, create, remove, setReachable, produce, expectInputs } = await prepare(t);
    await broker.produce(topic, [{ key: "k", value: "0", timestamp: 1n }]);
    await setReachable(false);
    const first = await create();
    await produce(1);
    await remove(first);
    await remove(await create());
    await setReachable(true);
    await create();
    await produce(2);
    await expectInputs(1, 2);
  });

  it("reads a topic that was unknown from its start, whatever the timestamps", async (t) => {
    const { subscribe, remove, expectInputs } = await prepare(t);
    await remove(await subscribe("own/unknown", "cart/add", {}));
    await broker.createTopic({ name: "unknown" });
    await broker.produce("unknown", [{ key: "k", value: "1", timestamp: 1n }]);
    await subscribe("own/unknown", "cart/add", {});
    await broker.produce("unknown", numbered([2]));
    await expectInputs(1, 2);
  });

  for (const reason of ["the broker is unreachable", "the topic does not exist"])
    it(`warns if a deletion commits nothing because ${reason}, and a move with earliest skips nothing`, async (t) => {
      const [old, next] = [await prepare(t), await prepare(t)];
      const isUnreachable = reason === "the broker is unreachable";
      const topic = isUnreachable ? old.topic : `${old.topic}-later`;
      await old.setReachable(!isUnreachable);
      await old.remove(await old.subscribe(`own/${topic}`, "cart/add", {}));
      assert.match(old.output(), /has no final offsets to commit.*auto\.offset\.reset=earliest/);
      if (!isUnreachable) await broker.createTopic({ name: topic });
      await broker.produce(topic, numbered([1, 2]));
      await next.subscribe(`own/${topic}`, "cart/add", {
        "group.id": old.topic,
        "auto.offset.reset": "earliest",
      });
      await next.expectInputs(1, 2);
    });

  it("moves to another installation with earliest, and repeats nothing", async (t) => {
    const [old, next] = [await prepare(t), await prepare(t)];
    await old.remove(await old.begin());
    assert.doesNotMatch(old.output(), /final offsets/);
    await old.produce(3);
    const detail = await next.subscribe(`own/${old.topic}`, "cart/add", {
      "group.id": old.topic,
      "auto.offset.reset": "earliest",
    });
    await old.produce(4);
    await next.expectInputs(3, 4);
    assert.match((await detail()).failures[0].message, /After a move.*no action is needed/);
  });

  for (const ending of ["a deletion", "a move", "a shutdown"])
    it(`continues the default group, which is the subscription's ID, after ${ending}`, async (t) => {
      const old = await prepare(t);
      const next = ending === "a deletion" ? old : await prepare(t);
      for (const { send } of [old, next])
        await send("PATCH", "/kafka-clusters/own", { properties: { "bootstrap.servers": broker.address } });
      const first = await old.subscribe(`own/${old.topic}`, "cart/add", {});
      await old.produce(1, 2);
      await old.inputs(2);
      const twin = {
        source: `kafka://own/${old.topic}`,
        sink: "service://mail/send",
        options: { "group.id": first.id },
      };
      assert.equal((await old.send("POST", "/subscriptions", twin)).status, 409);
      await (ending === "a shutdown" ? old.server.close() : old.remove(first));
      assert.equal(await committed(first.id), 2);
      await old.produce(3);
      const successor = await next.subscribe(`own/${old.topic}`, "cart/add", { "group.id": first.id });
      await next.expectInputs(...(next === old ? [1, 2, 3] : [3]));
      // Without a handover, the successor starts at the group's offsets and records a failure.
      assert.equal((await successor()).failures.length, next === old ? 0 : 1);
    });

  it("does not mistake a misconfigured connection for an unknown topic", async (t) => {
    const { topic, properties, send, create, setReachable, produce, expectInputs } = await prepare(t);
    await broker.produce(topic, [{ key: "k", value: "0", timestamp: 1n }]);
    const withoutTls = { ...properties, "bootstrap.servers": broker.addressOf("SECURE") };
    await send("PATCH", "/kafka-clusters/own", { properties: withoutTls });
    const detail = await create();
    await until(async () => (await detail()).lastError);
    await setReachable(true);
    await produce(1);
    await expectInputs(1);
  });

  it("reads a partition from its start if the group has offsets only for other partitions", async (t) => {
    const { topic, create, produce, expectInputs } = await prepare(t);
    await produce(0);
    await reset(topic, topic, 1n);
    await addPartition(topic);
    await broker.produce(topic, [{ key: "k", value: "1", partition: 1 }]);
    await create();
    await broker.produce(topic, [{ key: "k", value: "2", partition: 1 }]);
    await expectInputs(1, 2);
  });

  it("starts where it first started if it is restored from a time before it had a position", async (t) => {
    const [data, backup] = [folder.file("data"), folder.file("backup")];
    const { server, topic, properties, create, setReachable, produce } = await prepare(t, { data });
    await produce(0, 1);
    await reset(topic, topic, 1n);
    await setReachable(false);
    const { id } = await create();
    await server.close();
    cpSync(data, backup, { recursive: true });
    await produce(2);
    for (const directory of [data, backup]) {
      const reopened = await serveKafka(t, { data: directory });
      await reopened.send("PATCH", "/kafka-clusters/own", { properties });
      assert.deepEqual(await reopened.inputs(2), [1, 2]);
      await until(async () => (await committed(topic)) === 3);
      assert.deepEqual((await reopened.get(`/subscriptions/${id}`)).failures, []);
      await reopened.server.close();
    }
  });

  it("records a failure if it starts at the commit of an unknown subscription, and can be reset", async (t) => {
    const { server, topic, properties, begin, produce } = await prepare(t);
    const first = await begin();
    await server.close();
    await produce(3);
    const { send, subscribe, inputs } = await serveKafka(t);
    await send("POST", "/kafka-clusters", { name: "own", properties });
    const detail = await subscribe(`own/${topic}`, "cart/add", {});
    assert.deepEqual(await inputs(1), [3]);
    const [{ offset, message }] = (await detail()).failures;
    assert.deepEqual([offset, message.includes(first.id)], ["2", true]);
    await send("DELETE", `/subscriptions/${detail.id}`);
    await reset(topic, topic, 0n);
    await subscribe(`own/${topic}`, "cart/add", {});
    assert.deepEqual(await inputs(4), [3, 1, 2, 3]);
  });

  it("commits its final offsets when the server shuts down", async (t) => {
    const { server, topic, produce, begin, inputs } = await prepare(t);
    await begin();
    await produce(3, 4);
    await inputs(4);
    await server.close();
    assert.equal(await committed(topic), 4);
  });

  it("corrects a reset of the group while it is idle", async (t) => {
    const { topic, begin } = await prepare(t);
    await begin();
    await reset(topic, topic, 0n);
    await until(async () => (await committed(topic)) === 2);
  });

  it("removes committed positions first, and then the oldest", async (t) => {
    const { server, subscribe, remove, setReachable, begin } = await prepare(t);
    const leave = async (n: number) => remove(await subscribe(`own/t${n}`, "cart/add", {}));
    const topics = () =>
      new Set(OFFSET_HANDOVER_DOCUMENTS.names(server.engine.tables).map((name) => name.split("/")[1]));
    await leave(0);
    await remove(await begin());
    await setReachable(false);
    for (const n of range(OFFSET_HANDOVERS_MAX - 1, 1)) await leave(n);
    assert.deepEqual(topics(), new Set(range(OFFSET_HANDOVERS_MAX).map((n) => `t${n}`)));
    await leave(OFFSET_HANDOVERS_MAX);
    assert.deepEqual(topics(), new Set(range(OFFSET_HANDOVERS_MAX, 1).map((n) => `t${n}`)));
  });
});
