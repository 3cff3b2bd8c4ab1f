/** The data that a subscription reads from Kafka. These types do not refer to the optional Kafka client. */

export type KafkaRecord = {
  readonly partition: number;
  readonly offset: bigint;
  /** In epoch milliseconds. */
  readonly timestamp: bigint;
  readonly key: Uint8Array | null;
  /** Null for a tombstone. */
  readonly value: Uint8Array | null;
  readonly headers: ReadonlyArray<readonly [name: Uint8Array | null, value: Uint8Array | null]>;
};

export type FetchedPartition = {
  readonly partition: number;
  readonly records: readonly KafkaRecord[];
  /** The offset after the last readable batch. It also skips transaction markers, aborted records and compacted records. */
  readonly next: bigint;
  /** The reason why the partition cannot be read at `next`. */
  readonly error?: Error;
};
