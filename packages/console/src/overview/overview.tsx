/**
 * The overview page. Lists open incidents, most severe first, then low-priority and resolved incidents, then in-flight
 * invocations by wait reason.
 */
import { OPEN_STATUSES, type Incident, type WaitReason } from "@holdfast/protocol";
import { errorText, linkTo, shownCount, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page, unanswered } from "../frame/page.tsx";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { useBulk } from "../parts/bulk.tsx";
import { waitState } from "../parts/invocation-state.ts";
import { IncidentCard, IncidentLine, Said } from "./incident.tsx";
import { useIncidents } from "./use-incidents.ts";

/** The refresh interval for the counts. Counting requires a checkpoint, which a busy server writes at this interval anyway. */
const COUNT_EVERY_MS = 10_000;
const HEALED_SHOWN = 5;

/** The text for each wait reason, optionally with a link to a page that has more detail. */
const REASONS: Readonly<Record<WaitReason, readonly [text: string, section?: string, link?: string]>> = {
  "no-process": ["waiting for an unavailable deployment"],
  paused: ["paused until an operator resumes them"],
  retry: ["backing off after a failed attempt", "failures", "View failures"],
  decision: ["waiting for a decision (promise or awakeable)", "decisions", "View decisions"],
  key: ["waiting for a key that another invocation has locked", "objects", "View lock holders"],
  limit: ["waiting for a concurrency limit, rate limit or pause", "limits", "View limits"],
  call: ["waiting for the result of another invocation"],
  timer: ["sleeping"],
  signal: ["waiting for a signal"],
  scheduled: ["scheduled to start later"],
  running: ["running"],
};

export function Overview(): JSX.Element {
  const answer = useIncidents();
  const bulk = useBulk(answer.askAgain);
  const { value, error } = answer;
  if (value === undefined)
    return unanswered(answer, {
      title: "Overview",
      failed: "Could not load incidents",
    });
  const { headline, open, healed } = value;
  return (
    <Page
      title="Overview"
      heading={error === undefined ? <Said>{headline}</Said> : "Could not load incidents"}
      same={{ cli: ["incidents"], path: "/incidents" }}
    >
      {error !== undefined && <p class="lead">{errorText(error)} The data below may be out of date.</p>}
      {bulk.shown}
      {open.map(
        (incident) =>
          incident.severity !== "note" && (
            <IncidentCard key={incident.id} incident={incident} bulk={bulk} onChange={answer.askAgain} />
          ),
      )}
      <Lines title="Low priority" incidents={open.filter(({ severity }) => severity === "note")} />
      <Lines title="Resolved" incidents={healed.slice(0, HEALED_SHOWN)} />
      {healed.length > HEALED_SHOWN && (
        <details>
          <summary>{healed.length - HEALED_SHOWN} more resolved</summary>
          <Lines incidents={healed.slice(HEALED_SHOWN)} />
        </details>
      )}
      <OpenCounts incidents={open.map(({ id }) => id).join()} />
    </Page>
  );
}

function Lines({
  title,
  incidents,
}: {
  readonly title?: string;
  readonly incidents: readonly Incident[];
}): JSX.Element | null {
  if (incidents.length === 0) return null;
  return (
    <>
      {title !== undefined && <h2>{title}</h2>}
      <ul class="small-lines">
        {incidents.map((incident) => (
          <IncidentLine key={incident.id} incident={incident} />
        ))}
      </ul>
    </>
  );
}

/**
 * Counts in-flight invocations by reason. Recounts immediately when `incidents` changes, so that the counts do not
 * contradict the incidents.
 */
function OpenCounts({ incidents }: { readonly incidents: string }): JSX.Element | null {
  const { admin } = useSession();
  const { value } = useAnswer(
    () => admin.invocations.count("reason", { status: OPEN_STATUSES }),
    [incidents],
    COUNT_EVERY_MS,
  );
  if (value === undefined) return null;
  if (value.total === 0)
    return (
      <p class="empty">
        No invocations are in flight. <a href={linkTo(["invocations"])}>View completed invocations</a>
      </p>
    );
  return (
    <>
      <h2>
        In flight <span>{shownCount(value.total)}</span>
      </h2>
      <ul class="small-lines">
        {value.items.map(({ reason = "running", count }) => {
          const [text, section, link] = REASONS[reason];
          return (
            <li key={reason}>
              <a class="row" href={linkTo(["invocations"], { reason })}>
                <StateMark mark={waitState(reason).mark} tone="calm" />
                <span>
                  <b>{shownCount(count)}</b> {text}
                </span>
              </a>
              {section !== undefined && <a href={linkTo([section])}>{link}</a>}
            </li>
          );
        })}
      </ul>
    </>
  );
}
