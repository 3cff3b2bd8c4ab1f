/** Moments and durations, with the exact time for whoever points at them. */
import { shownDuration, shownMoment } from "@holdfast/ui";
import type { JSX } from "preact";

import { useNow } from "../frame/use-now.ts";

/** "14:32:20", on another day "19 Dec 14:32". */
export function At({ time }: { readonly time: number }): JSX.Element {
  const exact = new Date(time).toISOString();
  return (
    <time dateTime={exact} title={exact}>
      {shownMoment(time, Date.now())}
    </time>
  );
}

/** How long ago, or until when: a running clock. */
export function Since({ time }: { readonly time: number }): JSX.Element {
  const now = useNow();
  const exact = new Date(time).toISOString();
  return (
    <time dateTime={exact} title={exact}>
      {shownDuration(wholeSeconds(Math.abs(now - time)))}
    </time>
  );
}

/** From one moment to another, or until now. */
export function Took({ from, to }: { readonly from: number; readonly to?: number | undefined }): JSX.Element {
  const now = useNow(to === undefined);
  return <>{shownDuration(to === undefined ? wholeSeconds(now - from) : to - from)}</>;
}

/** A clock that ticks once a second shows no tenths. */
function wholeSeconds(ms: number): number {
  const rounded = Math.round(ms / 1_000) * 1_000;
  return rounded < 1_000 ? 1_000 : rounded;
}
