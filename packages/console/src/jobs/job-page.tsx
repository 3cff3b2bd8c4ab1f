/** The job details page. Shows the job's progress, who started it, and each rejected invocation. */
import type { BulkProgress } from "@holdfast/client";
import { tagTexts } from "@holdfast/protocol";
import { errorText, Facts, linkTo, Name, shownCount, type Fact } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { Page, unanswered } from "../frame/page.tsx";
import { useMay, useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { BarWithLegend } from "../parts/bar.tsx";
import { Moment } from "../parts/names.tsx";
import { jobHeading, jobParts, jobSentence, jobState, restartRemarks, whoOrdered } from "./job-words.ts";

const EVERY_MS = 1_000;
const CRUMBS = [{ name: "Bulk actions", href: linkTo(["jobs"]) }];

export function JobPage({ id }: { readonly id: string }): JSX.Element {
  const { admin } = useSession();
  const answer = useAnswer(() => admin.invocations.bulkProgress(id), [id], EVERY_MS);
  const { value: job, at = 0, askAgain } = answer;
  if (job === undefined)
    return unanswered(answer, {
      title: "Bulk action",
      crumbs: CRUMBS,
      failed: "Could not load the bulk action",
    });
  const remarks = restartRemarks(job);
  return (
    <Page
      title={jobHeading(job)}
      crumbs={CRUMBS}
      state={jobState(job)}
      summary={<span role="status">{jobSentence(job)}</span>}
      same={{ cli: ["jobs", "describe", job.id], path: `/invocations/bulk/${job.id}` }}
    >
      <div class="card">
        <BarWithLegend parts={jobParts(job)} whole={{ title: "Total", amount: job.matched }} />
      </div>
      {!job.finished && <Stop job={job} onDone={askAgain} />}
      {remarks !== "" && <p>{remarks}</p>}
      <Facts facts={factsOf(job, at)} />
      <Refused job={job} />
      <Restarted job={job} />
    </Page>
  );
}

function Stop({
  job,
  onDone,
}: {
  readonly job: BulkProgress;
  readonly onDone: () => void;
}): JSX.Element | null {
  const { admin } = useSession();
  const [problem, setProblem] = useState("");
  if (!useMay("operator")) return null;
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

function factsOf(job: BulkProgress, now: number): readonly Fact[] {
  const { startedAt, finishedAt, reason, filter = {} } = job;
  return [
    ["Started by", <Name>{whoOrdered(job)}</Name>],
    ["Reason", reason === undefined ? undefined : <Name>{reason}</Name>],
    ["Started", <Moment at={startedAt} now={now} />],
    ["Finished", finishedAt === undefined ? undefined : <Moment at={finishedAt} now={now} />],
    ...Object.entries({ ...filter, tags: filter.tags && tagTexts(filter.tags) })
      .filter(([, value]) => value !== undefined)
      .map(([name, value]): Fact => [name, <Name>{[value].flat().join(", ")}</Name>]),
  ];
}

function Refused({ job: { failed, failedCount } }: { readonly job: BulkProgress }): JSX.Element | null {
  if (failed.length === 0) return null;
  return (
    <>
      <h2>
        Rejected{" "}
        <span>
          {failedCount > failed.length
            ? `first ${failed.length} of ${shownCount(failedCount)}`
            : shownCount(failedCount)}
        </span>
      </h2>
      <ul class="lines">
        {failed.map(({ id, message }) => (
          <li key={id}>
            <a href={linkTo(["invocations", id])}>
              <code>{id}</code>
            </a>
            <span class="more">
              <Name>{message}</Name>
            </span>
          </li>
        ))}
      </ul>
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
            <a href={linkTo(["invocations", id])}>
              <code>{id}</code>
            </a>{" "}
            as{" "}
            <a href={linkTo(["invocations", newInvocationId])}>
              <code>{newInvocationId}</code>
            </a>
          </li>
        ))}
      </ul>
    </>
  );
}
