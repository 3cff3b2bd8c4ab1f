/** The response of `GET /changes`, which is a stream of lines that each contain a JSON document. */

/**
 * One line of the stream. A counter that is larger than in the previous line indicates a change. The first line is sent
 * immediately.
 */
export type ChangeFeedLine = {
  /** The counter for all changes. */
  readonly changes: number;
  /** The counter for changes to the invocation given in `?invocation=`, or to anything that the invocation is waiting for. */
  readonly invocation?: number;
};

/** The maximum interval between lines, in milliseconds. */
export const CHANGE_FEED_HEARTBEAT_MS = 10_000;
