/** Lists bulk actions, newest first. */

import type { BulkProgress } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import { Badge, EmptyState, errorText, hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import {
  jobHeading,
  jobBarSegments,
  jobProgressText,
  jobBadge,
  bulkJobRequesterName,
} from "../components/bulk-job-labels.ts";
import { TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage } from "../components/page-layout.tsx";
import { StackedBar } from "../components/stacked-bar.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 2_000;

export function JobsPage(): JSX.Element {
  const { admin } = useSession();
  const { value, error, at = 0, isSlow } = useFetch(() => admin.invocations.bulkActions(), [], EVERY_MS);
  const jobs = value?.filter(({ dryRun }) => !dryRun);
  return (
    <ConsolePage
      title="Bulk actions"
      summary={summarize(jobs)}
      commands={{ cli: ["jobs", "list"], path: "/invocations/bulk" }}
    >
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {jobs === undefined && error === undefined && <p class="lead">{isSlow && "Loading…"}</p>}
      {jobs?.length === 0 && (
        <EmptyState icon="checklist" title="No bulk actions yet">
          To retry, cancel or move many invocations together, select them in the{" "}
          <a href={hrefTo(["invocations"])}>list of invocations</a>.
        </EmptyState>
      )}
      {jobs !== undefined && jobs.length > 0 && (
        <ul class="lines jobs">
          {jobs.map((job) => (
            <Job key={job.id} job={job} now={at} />
          ))}
        </ul>
      )}
    </ConsolePage>
  );
}

function summarize(jobs: readonly BulkProgress[] | undefined): string | undefined {
  if (jobs === undefined) return undefined;
  const running = jobs.filter(({ finished }) => !finished).length;
  return running > 0
    ? countNoun(running, "bulk action is running", "bulk actions are running")
    : "No bulk actions are running";
}

function Job({ job, now }: { readonly job: BulkProgress; readonly now: number }): JSX.Element {
  const { id, startedAt, reason } = job;
  return (
    <li>
      <Badge {...jobBadge(job)} />{" "}
      <a class="name" href={hrefTo(["jobs", id])}>
        {jobHeading(job)}
      </a>
      <StackedBar parts={jobBarSegments(job)} />
      <span class="more">
        {jobProgressText(job)} · <SafeText>{bulkJobRequesterName(job)}</SafeText>,{" "}
        <TimestampLabel at={startedAt} now={now} />
        {reason !== undefined && (
          <>
            : <SafeText>{reason}</SafeText>
          </>
        )}
      </span>
    </li>
  );
}
