/**
 * This directory defines the bodies of the admin API, the HTTP API for operators and the CLI. Error responses have a
 * `ErrorBody` body. Times are ISO dates in UTC with milliseconds. Durations are whole milliseconds, with the unit in the
 * field name.
 */

/** One page of a list. Pass `nextCursor` as `cursor` to get the next page. `nextCursor` is absent on the last page. */
export type Page<Item> = {
  readonly items: readonly Item[];
  readonly nextCursor?: string;
};
