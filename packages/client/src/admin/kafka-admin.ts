import type {
  DeletedSubscription,
  KafkaClusterInfo,
  KafkaProperties,
  SubscriptionDetail,
  SubscriptionInfo,
  SubscriptionRequest,
  Subscriptions,
  SubscriptionUpdate,
} from "@holdfast/protocol";

import type { Transport } from "../transport.ts";

/** Manages the subscriptions that invoke a handler for each record of a Kafka topic. */
export class SubscriptionAdmin implements Subscriptions {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  create(request: SubscriptionRequest): Promise<SubscriptionDetail> {
    return this.#transport.exchange("POST", ["subscriptions"], request);
  }

  async list(): Promise<readonly SubscriptionInfo[]> {
    return (await this.#transport.json<{ subscriptions: SubscriptionInfo[] }>(["subscriptions"]))
      .subscriptions;
  }

  get(id: string): Promise<SubscriptionDetail> {
    return this.#transport.json(["subscriptions", id]);
  }

  update(id: string, update: SubscriptionUpdate): Promise<SubscriptionDetail> {
    return this.#transport.exchange("PATCH", ["subscriptions", id], update);
  }

  delete(id: string): Promise<DeletedSubscription> {
    return this.#transport.json(["subscriptions", id], { method: "DELETE" });
  }
}

/** Manages the Kafka clusters that subscriptions read from. Responses never contain credentials. */
export class KafkaClusterAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** @example await admin.kafkaClusters.create("main", { "bootstrap.servers": "broker:9092" }); */
  create(name: string, properties: KafkaProperties): Promise<KafkaClusterInfo> {
    return this.#transport.exchange("POST", ["kafka-clusters"], { name, properties });
  }

  async list(): Promise<readonly KafkaClusterInfo[]> {
    return (await this.#transport.json<{ clusters: KafkaClusterInfo[] }>(["kafka-clusters"])).clusters;
  }

  /** Replaces all properties, and reconnects the cluster's subscriptions. The value `***` keeps the stored value. */
  update(name: string, properties: KafkaProperties): Promise<KafkaClusterInfo> {
    return this.#transport.exchange("PATCH", ["kafka-clusters", name], { properties });
  }

  /** Rejects if a subscription uses the cluster, unless `force` is set. */
  async delete(name: string, { force = false }: { readonly force?: boolean } = {}): Promise<void> {
    await this.#transport.json(["kafka-clusters", name], {
      method: "DELETE",
      query: { force: String(force) },
    });
  }
}
