/** The rows of streams and lists. Both are sequences: entries that are only appended, and are stored in pages. */

/** Positions in this list are stored, so only append to it. "succeeded", "failed" and "cancelled" are the outcomes of an invocation. */
export const STREAM_ENTRY_KINDS = [
  "item",
  "recorded",
  "stopped",
  "withdrawn",
  "succeeded",
  "failed",
  "cancelled",
  "execution-failed",
] as const;

export type StreamPageEntry = {
  readonly kind: (typeof STREAM_ENTRY_KINDS)[number];
  /** In a stream, the invocation that the entry belongs to. "" in a list. */
  readonly writer: string;
  /**
   * In a stream, the step execution that the entry belongs to, or 0. An execution is identified by the offset of its first
   * item plus one. In a list, a hash of all items up to and including this one.
   */
  readonly tag: number;
  /** Empty unless the entry is an item. */
  readonly value: Uint8Array;
};

/** Describes a page: the offset of its first entry, its size in bytes, and the times of its first and last entries. */
export type StreamPageInfo = {
  readonly first: number;
  bytes: number;
  readonly firstAt: number;
  lastAt: number;
};

export type Sequence = {
  /** Unique in the partition. The keys of the pages contain it. */
  readonly id: number;
  /** The offset of the next entry. Offsets start at 0. */
  next: number;
  bytes: number;
  /** The retained pages, oldest first. They cover all offsets from the first page's up to `next`. */
  readonly pages: StreamPageInfo[];
};

export type StreamRow = Sequence & {
  /** Distinguishes the stream from an earlier one with the same name, whose offsets also started at 0. */
  readonly createdAt: number;
  /** The limits that a writer has set, or 0 for the server's. */
  retentionMs: number;
  bytesMax: number;
  /** If set, an execution that would be withdrawn is closed with "execution-failed" instead. */
  keepFailed?: true;
  /** The key of the timer that removes the oldest page. "" if there are no pages, unless they were just deleted. */
  timer: string;
  /** The in-flight invocations that have written to the stream, with their open executions by completion id. */
  readonly writers: Map<string, Map<number, number>>;
  /** For each withdrawn execution, the offset of its `withdrawn` entry. In offset order, and removed with that entry. */
  readonly withdrawn: Map<number, number>;
};

/** A stream that an invocation has written to, and the offset of the invocation's first entry. */
export type WrittenStreamRef = {
  readonly key: string;
  readonly createdAt: number;
  readonly offset: number;
  /** Set until the stream's partition has reported `createdAt` and `offset`, which are 0 until then. */
  readonly request?: number;
  /** If the stream belongs to another partition, the steps that have an open execution in it. */
  readonly steps?: readonly number[];
};

export type StepOutputEnd = "recorded" | "stopped" | "withdrawn";

/** Reports where the first entry of a writer is. */
export type StreamWriterJoinedMessage = {
  readonly kind: "stream-joined";
  readonly writer: string;
  readonly request: number;
  readonly written: WrittenStreamRef;
};

/** The messages between a writer's partition and a stream's partition. */
export type PartitionStreamMessage =
  | StreamWriterJoinedMessage
  | ({ readonly key: string; readonly writer: string } & (
      | {
          readonly kind: "stream-write";
          readonly step: number;
          readonly request: number | undefined;
          readonly retentionMs: number;
          readonly bytesMax: number;
          readonly keepFailed?: boolean | undefined;
          /** The length of each item in `bytes`. */
          readonly lengths: readonly number[];
          readonly bytes: Uint8Array;
        }
      | { readonly kind: "stream-close"; readonly outcome: StepOutputEnd; readonly step: number | undefined }
      | { readonly kind: "stream-end"; readonly outcome: "succeeded" | "failed" | "cancelled" }
    ));

export type ListRow = Sequence & {
  /** The `tag` of the last entry. */
  hash: number;
  /** One reference for the object that has the list, and one for each journal that contains a read of it. */
  references: number;
};
