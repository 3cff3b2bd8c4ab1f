/** Kafka clusters and subscriptions in the admin API. The requests and the basic fields are the same as in Restate's API. */

/** Kafka client properties, with the names that librdkafka uses, such as `bootstrap.servers`. */
export type KafkaProperties = Readonly<Record<string, string>>;

export type KafkaClusterInfo = {
  readonly name: string;
  /** The values of credentials and of unknown properties are replaced by `***`. */
  readonly properties: KafkaProperties;
  readonly created_at: string;
  /** Notes about the cluster, such as the properties that have no effect. */
  readonly info: ReadonlyArray<{ readonly message: string }>;
};

export type SubscriptionRequest = {
  /** The topic, as `kafka://CLUSTER/TOPIC`. */
  readonly source: string;
  /** The handler, as `service://SERVICE/HANDLER`. */
  readonly sink: string;
  readonly options?: KafkaProperties;
};

export type SubscriptionUpdate = {
  /** The handler for all records that have not been read yet, as `service://SERVICE/HANDLER`. */
  readonly sink?: string;
  /** Options to set. Other options keep their values. `group.id` and `auto.offset.reset` cannot change. */
  readonly options?: KafkaProperties;
};

/** A record that has an invalid value or started no invocation, or a gap in a partition that begins at `offset`. */
export type KafkaRecordFailure = {
  readonly topic: string;
  readonly partition: number;
  /** A decimal string, because offsets are 64-bit integers. */
  readonly offset: string;
  readonly at: string;
  readonly message: string;
  /** The invocation that keeps an invalid value. Restart it after you have corrected the schema, or with a corrected input. */
  readonly invocationId?: string | undefined;
};

export type SubscriptionInfo = Required<SubscriptionRequest> & {
  readonly id: string;
  /** The consumer group: the `group.id` of the options or of the cluster, or else the subscription's ID. */
  readonly groupId: string;
  /** `throttled` means that back-pressure has stopped at least one partition. `failing` means that an error has. */
  readonly status: "starting" | "consuming" | "throttled" | "failing";
  /** The number of offsets that have not been read. Absent until the broker has responded. */
  readonly lag?: number;
  /** The reason why the subscription is not reading, or else its most recent error or failed record. */
  readonly lastError?: { readonly at: string; readonly message: string };
  /** The number of failures since the subscription was created. */
  readonly failureCount: number;
  /** Notes about the subscription, such as the options that have no effect. */
  readonly warnings: readonly string[];
};

export type SubscriptionDetail = SubscriptionInfo & {
  /** `offset` is the next offset to read. */
  readonly partitions: ReadonlyArray<{
    readonly partition: number;
    readonly offset: string;
    readonly lag?: number;
    /** The records that started no invocation, including those that `failures` no longer lists. Absent if there are none. */
    readonly skipped?: { readonly count: number; readonly firstOffset: string; readonly lastOffset: string };
  }>;
  /** The 100 most recent failures, newest first. */
  readonly failures: readonly KafkaRecordFailure[];
};

/** The result of deleting a subscription. */
export type DeletedSubscription = Pick<SubscriptionInfo, "id" | "groupId" | "warnings">;

/** Manages the subscriptions that invoke a handler for each record of a Kafka topic. */
export interface Subscriptions {
  /**
   * Creates a subscription. Repeating the request returns the existing subscription.
   *
   * @example await subscriptions.create({ source: "kafka://main/orders", sink: "service://orders/place" });
   */
  create(request: SubscriptionRequest): Promise<SubscriptionDetail>;
  list(): Promise<readonly SubscriptionInfo[]>;
  get(id: string): Promise<SubscriptionDetail>;
  /**
   * Changes the handler or the options of a subscription. The subscription keeps its position, so no record is skipped or
   * repeated.
   *
   * @example await subscriptions.update(id, { sink: "service://checkout/place" });
   */
  update(id: string, update: SubscriptionUpdate): Promise<SubscriptionDetail>;
  /** Deletes a subscription. Its invocations keep running. `warnings` reports final offsets that were not committed. */
  delete(id: string): Promise<DeletedSubscription>;
}
