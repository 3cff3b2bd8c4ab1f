/** The schedule details page. Shows the settings, the next occurrences, and the outcomes of past occurrences. */
import type { ScheduleInfo, ScheduleTime } from "@holdfast/client";
import { scheduleTargetText, scheduleTimingText } from "@holdfast/protocol";
import { Facts, linkTo, Name, shownCount, type Fact } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page, unanswered } from "../frame/page.tsx";
import { useMay, useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { Moment } from "../parts/names.tsx";
import { NextTimes } from "./next-times.tsx";
import { Outcome } from "./outcome.tsx";
import { ScheduleActions } from "./schedule-actions.tsx";
import { SCHEDULE_STATES } from "./schedule-state.ts";
import { ScheduleWarnings } from "./schedule-warnings.tsx";

const EVERY_MS = 1_000;
const INPUT_SHOWN = 300;
const CRUMBS = [{ name: "Schedules", href: linkTo(["schedules"]) }];

export function SchedulePage({ name }: { readonly name: string }): JSX.Element {
  const { admin } = useSession();
  const answer = useAnswer(() => admin.schedules.get(name), [name], EVERY_MS);
  const mayAct = useMay("operator");
  const { value: info, at = 0, askAgain } = answer;
  if (info === undefined)
    return unanswered(answer, { title: "Schedule", crumbs: CRUMBS, failed: "Could not load the schedule" });
  const { ran, skipped, missed } = info.counts;
  return (
    <Page
      title={name}
      crumbs={CRUMBS}
      heading={<Name>{name}</Name>}
      state={SCHEDULE_STATES[info.status]}
      summary={<Summary info={info} now={at} />}
      same={{ cli: ["schedules", "describe", name], path: `/schedules/${encodeURIComponent(name)}` }}
    >
      {info.reason !== undefined && (
        <p class="notice retry">
          Reason: <Name>{info.reason}</Name>
        </p>
      )}
      <ScheduleWarnings warnings={info.warnings} />
      {mayAct && <ScheduleActions info={info} onDone={askAgain} />}
      <Facts facts={factsOf(info, mayAct)} />
      <NextTimes times={info.status === "active" ? info.next : []} now={at} />
      <h2>
        Outcomes{" "}
        <span>{`${shownCount(ran)} ran, ${shownCount(skipped)} skipped, ${shownCount(missed)} missed`}</span>
      </h2>
      {info.times.length === 0 && <p class="card soft">The schedule has had no occurrences yet.</p>}
      <ul class="lines">
        {info.times.map((time, index) => (
          <Time key={index} time={time} now={at} />
        ))}
      </ul>
    </Page>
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
      <Name>{every === undefined ? meaning : `Every ${every}`}</Name>.
      {status === "active" && next !== undefined && (
        <>
          {" "}
          Next run: <Moment at={next} now={now} />.
        </>
      )}
    </>
  );
}

function factsOf(info: ScheduleInfo, seesInput: boolean): readonly Fact[] {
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
    ["Waiting", info.waiting === 0 ? undefined : shownCount(info.waiting)],
  ] as const;
  return texts.map(([name, text]) => [name, text === undefined ? undefined : <Name>{text}</Name>]);
}

function Time({ time, now }: { readonly time: ScheduleTime; readonly now: number }): JSX.Element {
  const { due, lastDue, by, invocationId } = time;
  return (
    <li class="due-time">
      <span>
        <Moment at={due} now={now} />
        {lastDue !== undefined && (
          <>
            {" to "}
            <Moment at={lastDue} now={now} />
          </>
        )}
        {by !== undefined && (by === "run" ? ", manual" : ", backfill")}
      </span>
      <Outcome time={time} />
      {invocationId !== undefined && <a href={linkTo(["invocations", invocationId])}>Invocation</a>}
    </li>
  );
}
