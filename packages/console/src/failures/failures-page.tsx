/** Lists failures grouped by cause. Groups that started with the latest deployment come first. */
import { countNoun, type FailureGroupInfo, type FailureReport } from "@holdfast/protocol";
import {
  EmptyState,
  rangeLengthMs,
  hrefTo,
  SafeText,
  timeRangeToQuery,
  toQueryString,
  refreshIntervalMs,
  formatCount,
  formatTime,
  StatusIcon,
  parseTimeRange,
  TimeRangePicker,
  ZoomBar,
  type TimeRange,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { sqlLiteral } from "../components/format-value.ts";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import type { ChartMetricsTarget } from "../history/traffic-charts.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { FailureGroupRowView } from "./failure-row.tsx";

const EVERY_MS = 3_000;

export function FailuresPage({ query }: { readonly query: Readonly<Record<string, string>> }): JSX.Element {
  const { admin } = useSession();
  // Links from earlier versions use "within" for the range.
  const range = parseTimeRange({ last: query["within"] ?? "", ...query }, "24h");
  const { service, handler } = query;
  const subject = service === undefined ? {} : handler === undefined ? { service } : { service, handler };
  const response = useFetch(
    () => admin.invocations.failures({ ...subject, ...timeBounds(range) }),
    [JSON.stringify([subject, range])],
    "last" in range ? EVERY_MS : refreshIntervalMs(range),
  );
  const { value, at = 0, refetch } = response;
  if (value === undefined)
    return loadingPage(response, { title: "Failures", failed: "Could not load failures" });
  const { items } = value;
  // Include groups introduced by any deployment, not only the latest, because other services may have been deployed since.
  const started = items
    .filter(({ newWith }) => newWith !== undefined)
    .toSorted((a, b) => deployedAt(b) - deployedAt(a));
  const others = items.filter(({ newWith }) => newWith === undefined);
  const until = "to" in range ? value.until : undefined;
  const address = service === undefined ? [] : [Object.values(subject).join("/")];
  return (
    <ConsolePage
      title="Failures"
      summary={summarize(value, started, at)}
      actions={<TimeRangePicker range={range} />}
      commands={{
        // The command has no option for the end of a range.
        cli: "last" in range ? ["invocations", "failures", ...address, "--after", range.last] : undefined,
        path: `/invocations/failures${toQueryString({ ...subject, after: value.after, until })}`,
        sql: toSql(value, subject),
      }}
    >
      <ZoomBar range={range} />
      {service !== undefined && (
        <p class="lead">
          Only failures of <SafeText>{Object.values(subject).join("/")}</SafeText> are shown.{" "}
          <a href={hrefTo(["failures"], timeRangeToQuery(range))}>Show all services</a>
        </p>
      )}
      <CountCaveats report={value} now={at} />
      <Groups title="New since a deployment" groups={started} report={value} now={at} onDone={refetch} />
      <Groups
        title={others.length === items.length ? "Most frequent first" : "Other failures"}
        groups={others}
        report={value}
        now={at}
        onDone={refetch}
      />
      {items.length === 0 && (
        <EmptyState icon="check" title="No invocation had its latest failure in this time range">
          An invocation that failed again later, has since succeeded, or is no longer retained is not listed.
          Select a longer range, or{" "}
          <a href={hrefTo(["invocations"], { result: "failure" })}>view all failed invocations</a>.
        </EmptyState>
      )}
    </ConsolePage>
  );
}

function timeBounds(range: TimeRange): { readonly after: Date; readonly until?: Date } {
  if ("last" in range) return { after: new Date(Date.now() - rangeLengthMs(range)) };
  return { after: new Date(range.from), until: new Date(range.to) };
}

function toSql({ after, until }: FailureReport, subject: ChartMetricsTarget): string {
  const only = Object.entries(subject).map(
    ([name, value]) => ` AND target_${name}_name = ${sqlLiteral(value)}`,
  );
  return (
    "SELECT failure_group, target_service_name, target_handler_name, count(*) AS invocations FROM sys_invocation " +
    `WHERE failure_group IS NOT NULL AND modified_at > '${after}' AND modified_at <= '${until}'${only.join("")} GROUP BY 1, 2, 3 ORDER BY invocations DESC`
  );
}

function deployedAt({ newWith }: FailureGroupInfo): number {
  return Date.parse(newWith?.at ?? "");
}

/**
 * Returns the summary, which states how many failure groups a deployment introduced. `started` holds the groups that started
 * with a deployment, newest first.
 */
function summarize(
  { items, lastDeployment }: FailureReport,
  started: readonly FailureGroupInfo[],
  now: number,
): string {
  if (items.length === 0) return "No failures in this time range";
  const all = countNoun(items.length, "failure group", "failure groups");
  if (lastDeployment === undefined) return all;
  const last = started[0]?.newWith;
  if (last === undefined)
    return `${all}, none new since the latest deployment (${formatTime(Date.parse(lastDeployment.at), now)})`;
  const groups = started.filter(({ newWith }) => newWith?.id === last.id);
  const services = [...new Set(groups.map(({ service }) => service))].join(", ");
  return `${formatCount(groups.length)} of ${all} began after ${services} was deployed (${formatTime(Date.parse(last.at), now)})`;
}

type CountCaveatsProps = { readonly report: FailureReport; readonly now: number };

function CountCaveats({ report, now }: CountCaveatsProps): JSX.Element | null {
  const { completeSince, isOld } = report;
  if (completeSince === undefined && isOld !== true) return null;
  return (
    <p class="lead">
      {completeSince !== undefined &&
        `There are too many failures to count. Completed invocations are included only if they failed after ${formatTime(Date.parse(completeSince), now)}. `}
      {isOld === true && (
        <>
          <StatusIcon mark="fail" /> The server cannot write to its store, so the most recent failures are
          missing.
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
      <ul class="lines failures">
        {groups.map((group) => (
          <FailureGroupRowView key={group.id} group={group} report={report} now={now} onDone={onDone} />
        ))}
      </ul>
    </>
  );
}
