import { checkHeadline, checkNotes } from "@holdfast/protocol";
import { Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import { ScheduleWarnings } from "../schedules/schedule-warnings.tsx";
import { CheckGroups, ScheduleFindings } from "./check-groups.tsx";
import type { Trial } from "./trial.ts";

const WORDS = {
  added: "will be added",
  updated: "will be updated",
  unchanged: "has the same handlers",
  removed: "will be removed",
} as const;

export function Changes({ trial: { changes, objections, open } }: { readonly trial: Trial }): JSX.Element {
  return (
    <>
      <ul class="lines">
        {changes.map(({ service, change, handlersAdded, handlersRemoved, warnings }) => (
          <li key={service}>
            <Name>{service}</Name> {WORDS[change]}
            {change === "unchanged" && warnings.length > 0 && (
              <span class="more">
                <b>{warnings.join("; ")}</b>
              </span>
            )}
            {change !== "added" && handlersAdded.length > 0 && (
              <span class="more">
                added handlers: <Name>{handlersAdded.join(", ")}</Name>
              </span>
            )}
            {handlersRemoved.length > 0 && (
              <span class="more">
                <b>
                  removed handlers: <Name>{handlersRemoved.join(", ")}</Name>
                </b>
              </span>
            )}
          </li>
        ))}
      </ul>
      <ScheduleWarnings warnings={changes.flatMap(({ scheduleWarnings = [] }) => scheduleWarnings)} />
      {open !== undefined && (
        <>
          <p>
            Compatibility check: <b>{checkHeadline(open.check)}</b>
          </p>
          <CheckGroups groups={open.check.groups} />
          <ScheduleFindings findings={open.check.schedules.findings} />
          <p>
            <bdi>{[...checkNotes(open.check), ...open.sentences].join(" ")}</bdi>
          </p>
        </>
      )}
      {objections.map((text) => (
        <p key={text} class="problem">
          <StateMark mark="fail" /> <bdi>{text}</bdi>
        </p>
      ))}
    </>
  );
}
