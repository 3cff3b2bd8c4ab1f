/** Records the periods in which an invocation had no attempt, so that operators can see how the invocation spent its time. */

import type { IdlePeriod, Invocation, InvocationStatus } from "../../rows.ts";
import { IDLE_PERIODS_MAX } from "../../settings.ts";

const BREAKS: ReadonlySet<InvocationStatus> = new Set<IdlePeriod["why"]>([
  "suspended",
  "ready",
  "backing-off",
  "paused",
]);

/** Updates the breaks on a status change. `status` is the new status. */
export function recordIdlePeriod({ breaks }: Invocation, status: InvocationStatus, at: number): void {
  const last = breaks.at(-1);
  if (last?.to === 0) {
    breaks.pop();
    if (at > last.from) breaks.push({ ...last, to: at });
  }
  if (!BREAKS.has(status)) return;
  if (breaks.length === IDLE_PERIODS_MAX) joinNearest(breaks);
  breaks.push({ why: status as IdlePeriod["why"], from: at, to: 0 });
}

/** Merges the two breaks with the shortest gap between them. The result takes the reason of the longer break. */
function joinNearest(breaks: IdlePeriod[]): void {
  const gapAfter = (index: number): number =>
    (breaks[index + 1]?.from ?? Infinity) - (breaks[index]?.to ?? 0);
  let nearest = 0;
  for (let index = 1; index < breaks.length - 1; index++)
    if (gapAfter(index) < gapAfter(nearest)) nearest = index;
  const [one, other] = breaks.slice(nearest, nearest + 2);
  if (one === undefined || other === undefined) return;
  const { why } = one.to - one.from >= other.to - other.from ? one : other;
  breaks.splice(nearest, 2, { why, from: one.from, to: other.to });
}
