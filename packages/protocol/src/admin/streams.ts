/** Admin API bodies for streams and lists. */

import type { StreamOutcome, StreamRef } from "../streams.ts";
import type { ValuePreview } from "./invocations.ts";

/** The maximum number of streams in one `DeleteStreamsRequest`. */
export const STREAMS_PER_DELETE_MAX = 100;

/** One stream in `GET /streams`. */
export type StreamInfo = StreamRef & {
  /** The number of retained items and other events. */
  readonly entries: number;
  readonly bytes: number;
  /** The number of in-flight invocations that have written to the stream. */
  readonly writers: number;
  readonly createdAt: string;
  /** The time of the newest entry. Absent if no entries are retained. */
  readonly writtenAt?: string;
  /** The retention period that a writer has set. Absent if the server's default applies. */
  readonly retentionMs?: number;
};

/** An encrypted item has only its size. */
export type StreamItemPreview = ValuePreview & { readonly encrypted?: true };

/** One entry of a stream. `StreamEvent` describes the types. */
export type StreamEntryInfo = { readonly offset: number; readonly invocationId: string } & (
  | { readonly type: "item"; readonly value: StreamItemPreview }
  | { readonly type: "recorded" | "stopped" | "withdrawn" | "failed" }
  | { readonly type: "end"; readonly outcome: StreamOutcome }
);

/** The response of `GET /streams/entries`. The retained entries have the offsets `startOffset <= n < endOffset`. */
export type StreamEntriesPage = {
  readonly items: readonly StreamEntryInfo[];
  readonly nextCursor?: string;
  readonly startOffset: number;
  readonly endOffset: number;
};

/** Selects streams by their scope and the start of their name. */
export type StreamFilter = {
  readonly prefix?: string | undefined;
  /** Defaults to all scopes. "" selects the streams that have no scope. */
  readonly scope?: string | undefined;
};

export type DeleteStreamsRequest = { readonly streams: readonly StreamRef[] };

export type DeleteStreamsResponse = {
  /** The number of requested streams that had entries. */
  readonly deleted: number;
  /** The number of in-flight writers of the requested streams. Their later items are kept. */
  readonly writers: number;
};

/** One list in `GET /lists`. */
export type ListInfo = {
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  readonly name: string;
  readonly length: number;
  readonly bytes: number;
};

/** Selects the keys whose lists are returned. */
export type ListFilter = {
  readonly service?: string | undefined;
  /** The start of the key. */
  readonly prefix?: string | undefined;
  /** Defaults to all scopes. "" selects the keys that have no scope. */
  readonly scope?: string | undefined;
};

/** One item of a list. For a viewer, `value` has only the size. */
export type ListItem = { readonly index: number; readonly value: ValuePreview };
