/** The job details page. Shows the job's progress, who started it, and each rejected invocation. */
import type { BulkProgress } from "@holdfast/client";
import { formatTags } from "@holdfast/protocol";
import { errorText, DetailList, hrefTo, SafeText, formatCount, type DetailRow } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import {
  jobHeading,
  jobBarSegments,
  jobProgressText,
  jobBadge,
  bulkRestartWarningText,
  bulkJobRequesterName,
} from "../components/bulk-job-labels.ts";
import { InvocationLink, BulkRejectionList, TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { BarWithLegend } from "../components/stacked-bar.tsx";
import { RepairRemainder } from "../repair/repair-report.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 1_000;
const CRUMBS = [{ name: "Bulk actions", href: hrefTo(["jobs"]) }];

export function BulkJobPage({ id }: { readonly id: string }): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(() => admin.invocations.bulkProgress(id), [id], EVERY_MS);
  const { value: job, at = 0, refetch } = response;
  if (job === undefined)
    return loadingPage(response, {
      title: "Bulk action",
      crumbs: CRUMBS,
      failed: "Could not load the bulk action",
    });
  const remarks = bulkRestartWarningText(job);
  return (
    <ConsolePage
      title={jobHeading(job)}
      crumbs={CRUMBS}
      state={jobBadge(job)}
      summary={<span role="status">{jobProgressText(job)}</span>}
      commands={{ cli: ["jobs", "describe", job.id], path: `/invocations/bulk/${job.id}` }}
    >
      <div class="card">
        <BarWithLegend parts={jobBarSegments(job)} total={{ title: "Total", amount: job.matched }} />
      </div>
      {!job.finished && <StopButton job={job} onDone={refetch} />}
      {remarks !== "" && <p>{remarks}</p>}
      <DetailList rows={detailRows(job, at)} />
      {job.finished && job.repair !== undefined && <RepairRemainder report={job.repair} heading="h2" />}
      <Rejections job={job} />
      <Restarted job={job} />
    </ConsolePage>
  );
}

type StopButtonProps = { readonly job: BulkProgress; readonly onDone: () => void };

function StopButton({ job, onDone }: StopButtonProps): JSX.Element | null {
  const { admin } = useSession();
  const [problem, setProblem] = useState("");
  if (!useHasMinRole("operator")) return null;
  const stop = async (): Promise<void> => {
    try {
      await admin.invocations.stopBulk(job.id);
    } catch (error) {
      setProblem(errorText(error));
    }
    onDone();
  };
  return (
    <p class="actions">
      <button class="final" disabled={job.stopped !== undefined} onClick={() => void stop()}>
        Stop
      </button>
      <span>Stopping the bulk action does not undo the changes that it has made.</span>
      <span role="alert">{problem}</span>
    </p>
  );
}

function detailRows(job: BulkProgress, now: number): readonly DetailRow[] {
  const { startedAt, finishedAt, reason, filter = {} } = job;
  return [
    ["Started by", <SafeText>{bulkJobRequesterName(job)}</SafeText>],
    ["Reason", reason === undefined ? undefined : <SafeText>{reason}</SafeText>],
    ["Started", <TimestampLabel at={startedAt} now={now} />],
    ["Finished", finishedAt === undefined ? undefined : <TimestampLabel at={finishedAt} now={now} />],
    ...Object.entries({ ...filter, tags: filter.tags && formatTags(filter.tags) })
      .filter(([, value]) => value !== undefined)
      .map(([name, value]): DetailRow => [name, <SafeText>{[value].flat().join(", ")}</SafeText>]),
  ];
}

function Rejections({ job: { failed, failedCount } }: { readonly job: BulkProgress }): JSX.Element | null {
  if (failed.length === 0) return null;
  return (
    <>
      <h2>
        Rejected{" "}
        <span>
          {failedCount > failed.length
            ? `first ${failed.length} of ${formatCount(failedCount)}`
            : formatCount(failedCount)}
        </span>
      </h2>
      <BulkRejectionList items={failed} />
    </>
  );
}

function Restarted({ job: { restarted = [] } }: { readonly job: BulkProgress }): JSX.Element | null {
  if (restarted.length === 0) return null;
  return (
    <>
      <h2>
        Restarted <span>{restarted.length === 1 ? "1" : `first ${restarted.length}`}</span>
      </h2>
      <ul class="lines">
        {restarted.map(({ id, newInvocationId }) => (
          <li key={id}>
            <InvocationLink id={id} /> as <InvocationLink id={newInvocationId} />
          </li>
        ))}
      </ul>
    </>
  );
}
