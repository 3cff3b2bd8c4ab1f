/** The server's status in the header, and its problems above every page. */
import type { HealthInfo } from "@holdfast/client";
import { countNoun, incidentCountsText, OPEN_STATUSES, formatPause, escapeLine } from "@holdfast/protocol";
import { Badge, errorText, linkTo, MessageText, formatTime, StatusIcon, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

import { ResumeButton } from "../limits/resume-button.tsx";
import { isUnreachable } from "../session/session.ts";
import type { FetchState } from "../session/use-fetch.ts";

type HealthProps = { readonly health: FetchState<HealthInfo> };

export function ServerStatus({ health: { value, error } }: HealthProps): JSX.Element | null {
  if (error !== undefined) return <Badge mark="off" word="Disconnected" />;
  if (value === undefined) return null;
  const { section, ...state } = mainStatus(value);
  return (
    <a href={linkTo([section])}>
      <Badge {...state} />
    </a>
  );
}

/** Returns the most important status, and the section of the page that explains it. */
function mainStatus({ status, problems, incidents }: HealthInfo): BadgeState & { readonly section: string } {
  const { urgent = 0, canWait = 0, acknowledged = 0 } = incidents ?? {};
  if (status !== "ok") return { word: status, mark: "fail", section: "health" };
  if (urgent === 0 && problems.length > 0)
    return { word: countNoun(problems.length, "problem"), mark: "fail", section: "health" };
  // The header has room for the most important count only.
  const counts = urgent > 0 ? { urgent } : canWait > 0 ? { canWait } : { acknowledged };
  const word = incidentCountsText({ urgent: 0, canWait: 0, acknowledged: 0, ...counts });
  if (word === undefined) return { word: "Server is healthy", mark: "done", section: "health" };
  return { word, mark: urgent > 0 ? "urgent" : "warn", section: "incidents" };
}

export function ServerProblems({ health }: HealthProps): JSX.Element {
  const { value, error, at, refetch } = health;
  return (
    <div class="problems" role="status">
      {error !== undefined && (
        <p class="notice stop">
          <StatusIcon mark="off" />
          <span>
            {isUnreachable(error) && at !== undefined
              ? `The server has been unreachable since ${formatTime(at, Date.now())}. This page may be out of date.`
              : errorText(error)}
          </span>
          <button onClick={refetch}>Reconnect</button>
        </p>
      )}
      {value?.pauses?.map((rule) => (
        <p key={rule.pattern} class="notice retry">
          <StatusIcon mark="pause" />
          <span>{escapeLine(formatPause(rule))}</span>
          <a href={linkTo(["limits"])}>View limits</a>
          <ResumeButton rule={rule} onDone={refetch} />
        </p>
      ))}
      {value?.problems.map(({ code, message, deployment }) => (
        <p key={`${code} ${deployment}`} class="notice stop">
          <StatusIcon mark="fail" />
          <span class="sentence">
            <MessageText>{`${message}.`}</MessageText>
          </span>
          {code === "version-unserved" && <a href={linkTo(["services"])}>View details</a>}
          {deployment !== undefined && (
            <a href={linkTo(["invocations"], { deployment, status: OPEN_STATUSES.join(",") })}>
              View invocations
            </a>
          )}
        </p>
      ))}
    </div>
  );
}
