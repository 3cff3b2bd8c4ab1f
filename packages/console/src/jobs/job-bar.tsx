/** One bar for all that a job is about. Its parts add up. */
import type { BulkProgress } from "@holdfast/client";
import type { JSX } from "preact";

import { shownCount } from "../parts/names.tsx";

type Part = { readonly title: string; readonly fill: string; readonly count: number };

function partsOf({ matched, done, failedCount, leftOutCount, finished }: BulkProgress): readonly Part[] {
  const parts = [
    { title: "Done", fill: "code", count: done },
    { title: "Refused", fill: "stop", count: failedCount },
    { title: "Left out: cancelled, killed, or would be done twice", fill: "call", count: leftOutCount },
  ];
  const rest = Math.max(0, matched - parts.reduce((sum, { count }) => sum + count, 0));
  const title = finished ? "Not reached" : "To do";
  return [...parts, { title, fill: "sleep", count: rest }].filter(({ count }) => count > 0);
}

export function JobBar({ job }: { readonly job: BulkProgress }): JSX.Element {
  return (
    <div class="whole" aria-hidden="true">
      {partsOf(job).map(({ title, fill, count }) => (
        <i key={title} class={`f-${fill}`} style={{ flexGrow: count }} />
      ))}
    </div>
  );
}

export function JobLegend({ job }: { readonly job: BulkProgress }): JSX.Element {
  return (
    <ul class="legend">
      {partsOf(job).map(({ title, fill, count }) => (
        <li key={title}>
          <i class={`f-${fill}`} /> {title} <b>{shownCount(count)}</b>
        </li>
      ))}
      <li>
        All <b>{shownCount(job.matched)}</b>
      </li>
    </ul>
  );
}
