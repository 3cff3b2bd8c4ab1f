/** The options with which the commands select retained events. */
import type { EventFilter, EventSelection } from "@holdfast/protocol";

import { type OptionSpecs, stringOption } from "../../command.ts";
import { readInstant } from "../../invocations/filter-options.ts";

export const eventSelectionOptions = {
  key: stringOption("KEY", "only events with this key"),
  scope: stringOption("SCOPE", "only events in this scope; default all scopes"),
  id: stringOption("ID", "only the event with this ID"),
  before: stringOption("TIME", "only events before this time, or older than a duration such as 2h"),
} as const satisfies OptionSpecs;

export const eventFilterOptions = {
  ...eventSelectionOptions,
  after: stringOption("TIME", "only events after this time, or newer than a duration such as 2h"),
  missed: { type: "boolean", help: "only events that arrived after their name had lost its subscribers" },
} as const satisfies OptionSpecs;

export function readEventSelection({ key, scope, id, before }: EventSelection, now: number): EventSelection {
  return { key, scope, id, before: before === undefined ? undefined : readInstant(before, "--before", now) };
}

export function readEventFilter(options: EventFilter, now: number): EventFilter {
  const after = options.after === undefined ? undefined : readInstant(options.after, "--after", now);
  return { ...readEventSelection(options, now), after, missed: options.missed };
}
