/** The limits of streams, and the events that their readers receive. */

export const STREAM_ITEM_BYTES_MAX = 1024 * 1024;
export const STREAM_NAME_LENGTH_MAX = 1_024;
/** The upper bound of a stream's size limit. The stream's row lists all of its pages. */
export const STREAM_BYTES_MAX = 256 * 1024 * 1024;
export const STREAM_RETENTION_MS_MIN = 1_000;
/** The ID of the last event that a reader of one invocation receives. */
export const STREAM_END_EVENT_ID = "end";

/** Identifies a stream. The same name in a different scope is a different stream. */
export type StreamRef = { readonly name: string; readonly scope?: string | undefined };

/** Returns the reason why a string cannot name a stream, or undefined if it can. */
export function streamNameProblem(name: string): string | undefined {
  // A URL parser removes the path segments "." and "..", so such a stream could not be read.
  if (name === "" || name === "." || name === "..") return 'A stream name must not be empty, "." or ".."';
  if (name.length > STREAM_NAME_LENGTH_MAX)
    return `A stream name has ${name.length} characters, but the limit is ${STREAM_NAME_LENGTH_MAX}`;
  return /\p{Cc}/u.test(name) ? "A stream name must not contain control characters" : undefined;
}

/** How a writer's invocation ended. "cancelled" includes a kill. */
export type StreamOutcome = "succeeded" | "failed" | "cancelled";

/**
 * An event of a stream. To resume after an event, pass its `id`.
 *
 * An item with an `execution` was written inside a step, and is provisional until one of these events names that execution:
 * - `recorded`: the step succeeded. Keep the items.
 * - `stopped`: the invocation was cancelled during the step. Keep the items.
 * - `withdrawn`: the execution failed or was interrupted. Discard the items.
 * - `failed`: replaces `withdrawn` in a stream with the option `keepFailed`. Keep the items.
 *
 * `end` follows the last item of an invocation. `trimmed` reports that retention has removed items before the first one that
 * the reader receives.
 */
export type StreamEvent<Item = unknown> = { readonly id: string } & (
  | {
      readonly type: "item";
      readonly invocationId: string;
      readonly execution?: number;
      readonly value: Item;
    }
  | {
      readonly type: "recorded" | "stopped" | "withdrawn" | "failed";
      readonly invocationId: string;
      readonly execution: number;
    }
  | { readonly type: "end"; readonly invocationId: string; readonly outcome: StreamOutcome }
  | { readonly type: "trimmed" }
);
