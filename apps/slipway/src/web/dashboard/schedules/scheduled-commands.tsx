/** An environment's scheduled commands, each with its last result, that run's log and the next time. */
import {
  Badge,
  DetailList,
  EmptyState,
  errorText,
  hrefTo,
  LabelLink,
  SafeText,
  type DetailRow,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { PRODUCTION } from "../../../model/environment-names.ts";
import type { EndedScheduledRunView, ScheduledCommandView } from "../../../model/schedules/schedule-view.ts";
import { DateTimeLabel, ElapsedTime, useNow } from "../components/time-labels.tsx";
import { toPlainLogLine } from "../logs/log-text.ts";
import { useQuery, type EnvironmentViewProps } from "../session/session.ts";
import { RunNowButton, RunNowStatus, type ScheduleProps } from "./run-now.tsx";
import { listScheduleFailures, SCHEDULED_RUN_BADGES } from "./schedule-outcomes.ts";

/** Allows for the delay of a normal start, and for a difference between the clocks of the browser and the server. */
const OVERDUE_MS = 60_000;

export function ScheduleFailureNotices({ project, environment }: EnvironmentViewProps): JSX.Element {
  return (
    <>
      {listScheduleFailures(environment).map(({ name, text }) => (
        <p key={name} class="notice retry schedule-failure">
          <SafeText>{text}</SafeText>{" "}
          <a href={schedulesHref(project, environment.name, name)}>View its log</a>
        </p>
      ))}
    </>
  );
}

function schedulesHref(project: string, environment: string, log: string | undefined): string {
  return hrefTo(["projects", project, environment, "schedules"], { log });
}

type ScheduledCommandListProps = EnvironmentViewProps & {
  /** The name of the schedule whose log is shown. */
  readonly log: string | undefined;
};

export function ScheduledCommandList({ project, environment, log }: ScheduledCommandListProps): JSX.Element {
  const { name, schedules = [] } = environment;
  if (schedules.length === 0) {
    return (
      <EmptyState icon="clock" title="No scheduled commands">
        To run a command at set times, add it to <code>schedules</code> in <code>slipway.json</code>, and
        deploy.
        {name !== PRODUCTION && (
          <>
            {" "}
            A preview runs only the commands that set <code>"previews": true</code>.
          </>
        )}
      </EmptyState>
    );
  }
  return (
    <ul class="lines schedules">
      {schedules.map((schedule) => (
        <Row
          key={schedule.name}
          project={project}
          environment={name}
          schedule={schedule}
          isLogShown={schedule.name === log}
        />
      ))}
    </ul>
  );
}

function Row({ isLogShown, ...props }: ScheduleProps & { readonly isLogShown: boolean }): JSX.Element {
  const { project, environment, schedule } = props;
  const { name, running, pausedReason, last, skipped, warning } = schedule;
  const [isHistoryShown, setHistoryShown] = useState(false);
  return (
    <li aria-label={name}>
      <div class="with-action">
        <p>
          <strong>
            <SafeText>{name}</SafeText>
          </strong>{" "}
          {running && <Badge word="Running" mark="run" />}{" "}
          {pausedReason !== undefined && <Badge word="Paused" mark="pause" />}
        </p>
        {last && (
          <a class="button" href={schedulesHref(project, environment, isLogShown ? undefined : name)}>
            {isLogShown ? "Hide log" : "Show log"}
          </a>
        )}
        {last && (
          <button aria-expanded={isHistoryShown} onClick={() => setHistoryShown(!isHistoryShown)}>
            History
          </button>
        )}
        <RunNowButton {...props} />
      </div>
      <RunNowStatus {...props} />
      <DetailList class="versions" rows={listDetails(schedule)} />
      {warning !== undefined && (
        <p class="notice retry">
          <SafeText>{warning}</SafeText>
        </p>
      )}
      {skipped && (
        <p class="notice retry">
          Skipped the run of <DateTimeLabel time={skipped.dueAt} />. <SafeText>{skipped.reason}</SafeText>
        </p>
      )}
      {last && isLogShown && <LastRunLog {...props} />}
      {isHistoryShown && <RunHistory {...props} />}
    </li>
  );
}

function listDetails(schedule: ScheduledCommandView): readonly DetailRow[] {
  const { name, command, cron, zone, nextAt, pausedReason = "None", running, last } = schedule;
  return [
    [
      "Command",
      <code>
        <SafeText>{command}</SafeText>
      </code>,
    ],
    [
      "Schedule",
      <code>
        <SafeText>{`${cron} (${zone})`}</SafeText>
      </code>,
    ],
    ["Next run", nextAt === null ? <SafeText>{pausedReason}</SafeText> : <NextRun time={nextAt} />],
    [
      "Current run",
      running && (
        <>
          Started <ElapsedTime from={running.startedAt} /> ago.{" "}
          <a href={hrefTo(["deployments", running.deployment], { log: `schedule.${name}` })}>View output</a>
        </>
      ),
    ],
    ["Last run", last === undefined ? "None yet" : <CompletedRun run={last} />],
  ];
}

function NextRun({ time }: { readonly time: number }): JSX.Element {
  const isOverdue = useNow() - time > OVERDUE_MS;
  return (
    <>
      <DateTimeLabel time={time} /> {isOverdue && <Badge word="Overdue" mark="warn" />}
    </>
  );
}

function CompletedRun({ run }: { readonly run: EndedScheduledRunView }): JSX.Element {
  const { outcome, startedAt, endedAt, deployment, reason, manual } = run;
  return (
    <>
      <Badge {...SCHEDULED_RUN_BADGES[outcome]} /> <DateTimeLabel time={endedAt} />, after{" "}
      <ElapsedTime from={startedAt} to={endedAt} />, in{" "}
      <LabelLink href={hrefTo(["deployments", deployment])} text={deployment} />
      {manual && <SafeText>{`, started by ${manual.actor}`}</SafeText>}
      {reason !== undefined && (
        <p>
          Reason: <SafeText>{reason}</SafeText>
        </p>
      )}
    </>
  );
}

function RunHistory({ project, environment, schedule: { name } }: ScheduleProps): JSX.Element {
  const { value: history, error } = useQuery(`scheduled runs ${project} ${environment} ${name}`, (api) =>
    api.scheduledRuns({ project, environment }, name),
  );
  if (history === undefined) return <p class="problem">{error !== undefined && errorText(error)}</p>;
  return (
    <ol class="run-history" aria-label={`Runs of ${name}`}>
      {history.runs.map((run) => (
        <li key={run.manual?.id ?? run.dueAt}>
          <a href={hrefTo(["deployments", run.deployment], { log: `schedule.${name}` })}>View output</a>
          <div>
            <CompletedRun run={run} />
          </div>
        </li>
      ))}
    </ol>
  );
}

function LastRunLog({ project, environment, schedule: { name, last } }: ScheduleProps): JSX.Element {
  // The key identifies the run, so that a new result never appears with the cached log of an earlier one.
  const { value: log, error } = useQuery(
    `schedule log ${project} ${environment} ${name} ${last?.dueAt}`,
    (api) => api.scheduleLog({ project, environment }, name),
    () => false,
  );
  const box = useRef<HTMLPreElement>(null);
  const text = log?.lines.map((line) => toPlainLogLine(line)).join("\n");
  // The last lines usually explain a failure.
  useLayoutEffect(() => {
    if (box.current !== null) box.current.scrollTop = box.current.scrollHeight;
  }, [text]);
  if (text === undefined) return <p class="problem">{error !== undefined && errorText(error)}</p>;
  if (text === "") return <p class="soft">The last run has no output.</p>;
  return (
    <pre ref={box} role="log" aria-live="off" aria-label={`Log of ${name}`} tabIndex={0} dir="ltr">
      {text}
    </pre>
  );
}
