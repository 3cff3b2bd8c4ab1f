/** The schedule details page. Shows the settings, the next occurrences, and the outcomes of past occurrences. */
import type { ScheduleInfo, ScheduleTime } from "@holdfast/client";
import { scheduleTargetText, scheduleTimingText } from "@holdfast/protocol";
import { DetailList, hrefTo, SafeText, formatCount, type DetailRow } from "@holdfast/ui";
import type { JSX } from "preact";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { ScheduleActions } from "./schedule-actions.tsx";
import {
  NextOccurrenceList,
  OccurrenceBadge,
  SCHEDULE_BADGES,
  ScheduleWarnings,
} from "./schedule-status.tsx";

const EVERY_MS = 1_000;
const INPUT_SHOWN = 300;
const CRUMBS = [{ name: "Schedules", href: hrefTo(["schedules"]) }];

export function SchedulePage({ name }: { readonly name: string }): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(() => admin.schedules.get(name), [name], EVERY_MS);
  const mayAct = useHasMinRole("operator");
  const { value: info, at = 0, refetch } = response;
  if (info === undefined)
    return loadingPage(response, {
      title: "Schedule",
      crumbs: CRUMBS,
      failed: "Could not load the schedule",
    });
  const { ran, skipped, missed } = info.counts;
  return (
    <ConsolePage
      title={name}
      crumbs={CRUMBS}
      heading={<SafeText>{name}</SafeText>}
      state={SCHEDULE_BADGES[info.status]}
      summary={<Summary info={info} now={at} />}
      commands={{ cli: ["schedules", "describe", name], path: `/schedules/${encodeURIComponent(name)}` }}
    >
      {info.reason !== undefined && (
        <p class="notice retry">
          Reason: <SafeText>{info.reason}</SafeText>
        </p>
      )}
      <ScheduleWarnings warnings={info.warnings} />
      {mayAct && <ScheduleActions info={info} onDone={refetch} />}
      <DetailList rows={detailRows(info, mayAct)} />
      <NextOccurrenceList times={info.status === "active" ? info.next : []} now={at} />
      <h2>
        Outcomes{" "}
        <span>{`${formatCount(ran)} ran, ${formatCount(skipped)} skipped, ${formatCount(missed)} missed`}</span>
      </h2>
      {info.times.length === 0 && <p class="card soft">The schedule has had no occurrences yet.</p>}
      <ul class="lines">
        {info.times.map((time, index) => (
          <OccurrenceRow key={index} time={time} now={at} />
        ))}
      </ul>
    </ConsolePage>
  );
}

function Summary({ info, now }: { readonly info: ScheduleInfo; readonly now: number }): JSX.Element {
  const {
    every,
    meaning = scheduleTimingText(info),
    status,
    next: [next],
  } = info;
  return (
    <>
      <SafeText>{every === undefined ? meaning : `Every ${every}`}</SafeText>.
      {status === "active" && next !== undefined && (
        <>
          {" "}
          Next run: <TimestampLabel at={next} now={now} />.
        </>
      )}
    </>
  );
}

function detailRows(info: ScheduleInfo, seesInput: boolean): readonly DetailRow[] {
  const overridden =
    info.overridden.length === 0 ? "" : `; an operator has overridden ${info.overridden.join(", ")}`;
  const input = seesInput && info.input !== undefined ? JSON.stringify(info.input) : undefined;
  const texts = [
    ["Description", info.description],
    ["Target", scheduleTargetText(info)],
    ["Timing", scheduleTimingText(info)],
    ["Input", input !== undefined && input.length > INPUT_SHOWN ? `${input.slice(0, INPUT_SHOWN)}…` : input],
    ["Scope", info.scope],
    ["Limit key", info.limitKey],
    ["Start", info.start],
    ["End", info.end],
    ["Jitter", info.jitter],
    ["Overlap policy", info.overlap ?? "skip"],
    ["Catch-up window", info.catchUp ?? "one minute, plus the latest occurrence"],
    ["On failure", info.pauseOnFailure === true ? "pause" : undefined],
    ["Declared", info.declared ? `in code${overridden}` : undefined],
    ["Waiting", info.waiting === 0 ? undefined : formatCount(info.waiting)],
  ] as const;
  return texts.map(([name, text]) => [name, text === undefined ? undefined : <SafeText>{text}</SafeText>]);
}

function OccurrenceRow({ time, now }: { readonly time: ScheduleTime; readonly now: number }): JSX.Element {
  const { due, lastDue, by, invocationId } = time;
  return (
    <li class="due-time">
      <span>
        <TimestampLabel at={due} now={now} />
        {lastDue !== undefined && (
          <>
            {" to "}
            <TimestampLabel at={lastDue} now={now} />
          </>
        )}
        {by !== undefined && (by === "run" ? ", manual" : ", backfill")}
      </span>
      <OccurrenceBadge time={time} />
      {invocationId !== undefined && <a href={hrefTo(["invocations", invocationId])}>Invocation</a>}
    </li>
  );
}
