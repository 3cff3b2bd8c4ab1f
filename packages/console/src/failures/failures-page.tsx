/** Lists failures grouped by cause. Groups that started with the latest deployment come first. */
import { counted, type FailureGroupInfo, type FailureReport } from "@holdfast/protocol";
import { parseDuration } from "@holdfast/protocol";
import { linkTo, queryText, shownCount, shownMoment, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page, unanswered } from "../frame/page.tsx";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { FailureRow } from "./failure-row.tsx";

const PATH = ["failures"];
const EVERY_MS = 3_000;
const TIMES = [
  { within: "1h", name: "Last hour" },
  { within: "24h", name: "Last 24 hours" },
  { within: "7d", name: "Last 7 days" },
] as const;
const DEFAULT = TIMES[1];

export function FailuresPage({ query }: { readonly query: Readonly<Record<string, string>> }): JSX.Element {
  const { admin } = useSession();
  const time = TIMES.find(({ within }) => within === query["within"]) ?? DEFAULT;
  const { service } = query;
  const ago = parseDuration(time.within) ?? 0;
  const answer = useAnswer(
    () =>
      admin.invocations.failures({
        after: new Date(Date.now() - ago),
        ...(service === undefined ? {} : { service }),
      }),
    [time.within, service],
    EVERY_MS,
  );
  const { value, at = 0, askAgain } = answer;
  if (value === undefined)
    return unanswered(answer, { title: "Failures", failed: "Could not load failures" });
  const { items } = value;
  // Include groups introduced by any deployment, not only the latest, because other services may have been deployed since.
  const begun = items
    .filter(({ newWith }) => newWith !== undefined)
    .toSorted((a, b) => deployedAt(b) - deployedAt(a));
  const others = items.filter(({ newWith }) => newWith === undefined);
  const words = [...(service === undefined ? [] : [service]), "--after", time.within];
  return (
    <Page
      title="Failures"
      heading={headingOf(value, begun, at)}
      same={{
        cli: ["invocations", "failures", ...words],
        path: `/invocations/failures${queryText({ service, after: value.after })}`,
        sql: statementFor(time.within, service),
      }}
    >
      <Times chosen={time.within} service={service} />
      <Limits report={value} now={at} />
      <Groups title="New since a deployment" groups={begun} report={value} now={at} onDone={askAgain} />
      <Groups
        title={others.length === items.length ? "Most frequent first" : "Other failures"}
        groups={others}
        report={value}
        now={at}
        onDone={askAgain}
      />
      {items.length === 0 && (
        <p class="empty">
          <a href={linkTo(["invocations"], { result: "failure" })}>View all failed invocations</a>
        </p>
      )}
    </Page>
  );
}

function Times({
  chosen,
  service,
}: {
  readonly chosen: string;
  readonly service: string | undefined;
}): JSX.Element {
  return (
    <ul class="views" aria-label="Time range">
      {TIMES.map(({ within, name }) => (
        <li key={within}>
          <a
            href={linkTo(PATH, { service, within: within === DEFAULT.within ? undefined : within })}
            aria-current={within === chosen ? "true" : undefined}
          >
            {name}
          </a>
        </li>
      ))}
    </ul>
  );
}

function statementFor(within: string, service: string | undefined): string {
  const only = service === undefined ? "" : ` AND target_service_name = '${service.replaceAll("'", "''")}'`;
  return (
    "SELECT failure_group, target_service_name, target_handler_name, count(*) AS invocations FROM sys_invocation " +
    `WHERE failure_group IS NOT NULL AND modified_at > ago('${within}')${only} GROUP BY 1, 2, 3 ORDER BY invocations DESC`
  );
}

function deployedAt({ newWith }: FailureGroupInfo): number {
  return Date.parse(newWith?.at ?? "");
}

/**
 * Returns the heading, which states how many failure groups a deployment introduced. `begun` holds the groups that started
 * with a deployment, newest first.
 */
function headingOf(
  { items, lastDeployment }: FailureReport,
  begun: readonly FailureGroupInfo[],
  now: number,
): string {
  if (items.length === 0) return "No failures in this time range";
  const all = counted(items.length, "failure group", "failure groups");
  if (lastDeployment === undefined) return all;
  const last = begun[0]?.newWith ?? lastDeployment;
  const when = shownMoment(Date.parse(last.at), now);
  const which =
    last.id === lastDeployment.id ? `the latest deployment (${when})` : `an earlier deployment (${when})`;
  const count = begun.filter(({ newWith }) => newWith?.id === last.id).length;
  if (count === 0) return `${all}, none new since ${which}`;
  return `${shownCount(count)} of ${all} started with ${which}`;
}

/** Explains which failures the counts do not include. */
function Limits({
  report,
  now,
}: {
  readonly report: FailureReport;
  readonly now: number;
}): JSX.Element | null {
  const { completeSince, isOld } = report;
  if (completeSince === undefined && isOld !== true) return null;
  return (
    <p class="lead">
      {completeSince !== undefined &&
        `There are too many failures to count. Completed invocations are included only if they failed after ${shownMoment(Date.parse(completeSince), now)}. `}
      {isOld === true && (
        <>
          <StateMark mark="fail" tone="stop" /> The server cannot write to its store, so the most recent
          failures are missing.
        </>
      )}
    </p>
  );
}

type GroupsProps = {
  readonly title: string;
  readonly groups: readonly FailureGroupInfo[];
  readonly report: FailureReport;
  readonly now: number;
  readonly onDone: () => void;
};

function Groups({ title, groups, report, now, onDone }: GroupsProps): JSX.Element | null {
  if (groups.length === 0) return null;
  return (
    <>
      <h2>{title}</h2>
      <ul class="failures">
        {groups.map((group) => (
          <FailureRow key={group.id} group={group} report={report} now={now} onDone={onDone} />
        ))}
      </ul>
    </>
  );
}
