/** Takes a Kafka subscription through the lifecycle of a trigger. */
import { after, before, describe } from "node:test";

import { KafkaBroker, lacksKafka } from "@holdfast/testkit/kafka";

import type { TriggerHarness } from "./testing/trigger-harness.ts";
import { triggerLifecycle } from "./trigger-lifecycle.contract.ts";

describe("with a broker", { skip: lacksKafka() }, () => {
  let broker: KafkaBroker;
  before(async () => (broker = await KafkaBroker.start()));
  after(() => broker.stop());
  const topics = new WeakMap<TriggerHarness, string>();

  triggerLifecycle("a Kafka subscription", {
    kind: "kafka",
    options: {},
    isStored: true,
    async setUp(world) {
      const topic = await broker.createTopic();
      topics.set(world, topic);
      await world.cli.text("kafka-clusters", "create", "main", `bootstrap.servers=${broker.address}`);
      await world.cli.text(
        "subscriptions",
        "create",
        `main/${topic}`,
        "mail/send",
        "auto.offset.reset=earliest",
      );
    },
    send: (world, item) => broker.produce(topics.get(world), [{ value: String(item) }]),
  });
});
