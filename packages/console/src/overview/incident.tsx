/** Shows one incident: its impact, cause and outlook, and each suggested action as a button and as a command. */
import {
  incidentTimes,
  withClockTimes,
  type HitTag,
  type Incident,
  type IncidentAction,
} from "@holdfast/protocol";
import { CopyButton, linkTo, Name, shownCount, StateMark, type State } from "@holdfast/ui";
import { Fragment, type JSX } from "preact";

import { CANCEL, RESUME, TO_NEWEST, TRY_NOW } from "../parts/bulk-offers.ts";
import type { Bulk } from "../parts/bulk.tsx";
import { PauseButton, RollBackButton } from "../services/ways-out.tsx";
import { Acknowledgement } from "./acknowledge.tsx";

const OFFERS = { retry: TRY_NOW, resume: RESUME, move: TO_NEWEST, cancel: CANCEL };

export function markOf({ severity, kind, healedAt }: Incident): Pick<State, "mark" | "tone"> {
  if (healedAt !== undefined) return { mark: "done", tone: "calm" };
  if (severity === "page") return { mark: "fail", tone: "stop" };
  if (severity === "ticket") return { mark: "ask", tone: "retry" };
  return { mark: kind === "pause" || kind === "paused-runs" ? "pause" : "retry", tone: "calm" };
}

/** Shows a message from the server, with its times converted to the browser's time zone. */
export function Said({ children }: { readonly children: string }): JSX.Element {
  return <Name>{withClockTimes(children, Date.now())}</Name>;
}

type Props = { readonly incident: Incident; readonly bulk: Bulk; readonly onChange: () => void };

/** Shows an incident in full under its title. */
export function IncidentCard({ incident, bulk, onChange }: Props): JSX.Element {
  return (
    <article class={`incident ${incident.severity}`} aria-labelledby={incident.id}>
      <h2 id={incident.id}>
        <StateMark {...markOf(incident)} />
        {incident.severity === "page" && <b>Urgent</b>}
        <a href={`#/incidents/${incident.id}`}>
          <Said>{incident.title}</Said>
        </a>
      </h2>
      <IncidentFacts incident={incident} bulk={bulk} onChange={onChange} />
    </article>
  );
}

/** Shows an incident as one line that links to its page. */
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

export function IncidentFacts({ incident, bulk, onChange }: Props): JSX.Element {
  const { impact, page, tags, cause, outlook, actions, invocations = [], schedules = [] } = incident;
  return (
    <div class="incident-facts">
      <dl>
        {impact !== undefined && (
          <>
            <dt>Impact</dt>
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
        <Affected term="Calls" section="invocations" names={invocations} />
        <Affected term="Schedules" section="schedules" names={schedules} />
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
            <dt>If you do nothing</dt>
            <dd>
              <Said>{outlook}</Said>
            </dd>
          </>
        )}
      </dl>
      <ul>
        {actions.map((action) => (
          <Fragment key={action.label}>
            <li>
              <ActionButton action={action} bulk={bulk} />
              <code dir="ltr">{action.dryRunCommand ?? action.command}</code>
              <CopyButton text={action.dryRunCommand ?? action.command} />
            </li>
            {action.caution !== undefined && (
              <li>
                <small>
                  <Name>{`Caution: ${action.caution}`}</Name>
                </small>
              </li>
            )}
          </Fragment>
        ))}
      </ul>
      <Acknowledgement incident={incident} onChange={onChange} />
    </div>
  );
}

type AffectedProps = { readonly term: string; readonly section: string; readonly names: readonly string[] };

/**
 * Lists the affected invocations or schedules. A single item is not listed, because the incident's actions already link to
 * it.
 */
function Affected({ term, section, names }: AffectedProps): JSX.Element | null {
  if (names.length < 2) return null;
  return (
    <>
      <dt>{term}</dt>
      <dd>
        <details>
          <summary>Show {names.length}</summary>
          <p>
            {names.map((name) => (
              <a key={name} href={linkTo([section, name])}>
                <Name>{name}</Name>
              </a>
            ))}
          </p>
        </details>
      </dd>
    </>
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
    return (
      <PauseButton handler={[action.service, action.handler].filter(Boolean).join("/")}>
        {action.label}…
      </PauseButton>
    );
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
