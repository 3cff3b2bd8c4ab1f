/** The model's state of streams, lists and events. */

import type { EventInput, StreamPageEntry, HandlerTarget } from "@holdfast/engine";

export type ModelStreamEntry = StreamPageEntry & { readonly at: number };

export type ModelStream = {
  readonly createdAt: number;
  /** Every entry that was ever appended, including those that retention has removed. */
  readonly entries: ModelStreamEntry[];
  /** The retained entries. Retention removes a whole page at a time. */
  readonly pages: ModelStreamEntry[][];
  retentionMs: number;
  bytesMax: number;
  keepFailed: boolean;
  /** The open executions of each in-flight writer, by completion id. */
  readonly writers: Map<string, Map<number, number>>;
};

export type ModelList = { readonly id: number; readonly items: Uint8Array[] };

export type ModelEvent = {
  readonly topic: string;
  readonly name: string;
  readonly key: string;
  readonly scope: string;
  readonly position: number;
  readonly id: string;
  readonly origin: EventInput["origin"];
  readonly hasOwnId: boolean;
  readonly value: Uint8Array;
};

export type ModelEventWait = { readonly topic: string; readonly id: string; readonly completionId: number };

export type ModelBatch = {
  readonly id: string;
  readonly target: HandlerTarget;
  readonly events: ModelEvent[];
};

/** The number of event positions in one millisecond. */
export const POSITIONS_PER_MS = 256;

/** Returns the name by which timers and open operations refer to the events of one name, key and scope. */
export function topicName(name: string, key: string, scope = ""): string {
  return `topics/${scope} ${name} ${key}`;
}

/** Returns the size that counts toward the limit of a stream or list. */
export function storedBytes(values: readonly Uint8Array[]): number {
  return values.reduce((sum, { length }) => sum + length + 8, 0);
}
