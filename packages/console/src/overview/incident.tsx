/** One incident: who is hit, why, what happens if nobody acts, and each way out as a button and as a command. */
import {
  incidentTimes,
  withClockTimes,
  type HitTag,
  type Incident,
  type IncidentAction,
} from "@holdfast/protocol";
import type { JSX } from "preact";

import { CANCEL, MOVE, RESUME, TRY_NOW } from "../parts/bulk-offers.ts";
import type { Bulk } from "../parts/bulk.tsx";
import { CopyButton } from "../parts/copy-button.tsx";
import { Name, shownCount } from "../parts/names.tsx";
import { StateMark, type State } from "../parts/state-mark.tsx";
import { PauseButton, RollBackButton } from "../services/ways-out.tsx";

const OFFERS = { retry: TRY_NOW, resume: RESUME, move: MOVE, cancel: CANCEL };

export function markOf({ severity, kind, healedAt }: Incident): Pick<State, "mark" | "tone"> {
  if (healedAt !== undefined) return { mark: "done", tone: "calm" };
  if (severity === "page") return { mark: "fail", tone: "stop" };
  if (severity === "ticket") return { mark: "ask", tone: "retry" };
  return { mark: kind === "pause" || kind === "paused-runs" ? "pause" : "retry", tone: "calm" };
}

/** A sentence of the server, with its times in the browser's zone. */
export function Said({ children }: { readonly children: string }): JSX.Element {
  return <Name>{withClockTimes(children, Date.now())}</Name>;
}

type Props = { readonly incident: Incident; readonly bulk: Bulk };

/** In full, under its title. */
export function IncidentCard({ incident, bulk }: Props): JSX.Element {
  return (
    <article class={`incident ${incident.severity}`} aria-labelledby={incident.id}>
      <h2 id={incident.id}>
        <StateMark {...markOf(incident)} />
        {incident.severity === "page" && <b>Urgent</b>}
        <a href={`#/incidents/${incident.id}`}>
          <Said>{incident.title}</Said>
        </a>
      </h2>
      <IncidentFacts incident={incident} bulk={bulk} />
    </article>
  );
}

/** A line that leads to its page. */
export function IncidentLine({ incident }: Pick<Props, "incident">): JSX.Element {
  const { id, title, impact, cause, healedAt } = incident;
  const more = [healedAt === undefined ? undefined : incidentTimes(incident), impact, cause];
  return (
    <li>
      <a class="row" href={`#/incidents/${id}`}>
        <StateMark {...markOf(incident)} />
        <span>
          <Said>{title}</Said>
          <small>
            <Said>{more.filter(Boolean).join(" · ")}</Said>
          </small>
        </span>
      </a>
    </li>
  );
}

export function IncidentFacts({ incident, bulk }: Props): JSX.Element {
  const { impact, page, tags, cause, outlook, actions } = incident;
  return (
    <div class="incident-facts">
      <dl>
        {impact !== undefined && (
          <>
            <dt>Hit</dt>
            <dd>
              {page === undefined ? (
                <Name>{impact}</Name>
              ) : (
                <a href={`#${page}`}>
                  <Name>{impact}</Name>
                </a>
              )}
              {tags.map((tag) => (
                <TagValues key={tag.name} {...tag} />
              ))}
            </dd>
          </>
        )}
        {cause !== undefined && (
          <>
            <dt>Cause</dt>
            <dd>
              <Name>{cause}</Name>
            </dd>
          </>
        )}
        {outlook !== undefined && (
          <>
            <dt>If nobody acts</dt>
            <dd>
              <Said>{outlook}</Said>
            </dd>
          </>
        )}
      </dl>
      <ul>
        {actions.map((action) => (
          <li key={action.label}>
            <ActionButton action={action} bulk={bulk} />
            <code dir="ltr">{action.command}</code>
            <CopyButton text={action.command} />
          </li>
        ))}
      </ul>
    </div>
  );
}

function TagValues({ name, distinct, values }: HitTag): JSX.Element {
  return (
    <p>
      {name}:{" "}
      {values.map(({ value, count, page }) => (
        <>
          <a href={`#${page}`} title={`${shownCount(count)} with this ${name}`}>
            <Name>{value}</Name>
          </a>{" "}
        </>
      ))}
      {distinct > values.length && `and ${shownCount(distinct - values.length)} more`}
    </p>
  );
}

function ActionButton({
  action,
  bulk,
}: {
  readonly action: IncidentAction;
  readonly bulk: Bulk;
}): JSX.Element {
  if (action.kind === "roll-back" && bulk.isAllowed)
    return (
      <RollBackButton service={action.service} to={action.to}>
        {action.label}…
      </RollBackButton>
    );
  if (action.kind === "pause" && bulk.isAllowed)
    return <PauseButton handler={action.service}>{action.label}…</PauseButton>;
  if ("page" in action)
    return (
      <a class="act" href={`#${action.page}`}>
        {action.label}
      </a>
    );
  if (!bulk.isAllowed) return <span>{action.label}</span>;
  return (
    <button disabled={bulk.isBusy} onClick={() => bulk.begin(OFFERS[action.kind], action.filter, true)}>
      {action.label}…
    </button>
  );
}
