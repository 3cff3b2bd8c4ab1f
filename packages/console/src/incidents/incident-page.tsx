/** The page of an incident, which alerts link to. The page remains available after the incident is resolved. */
import {
  incidentClosureReason,
  formatIncidentPeriod,
  type Incident,
  pluralNoun,
  type IncidentTagValues,
  type IncidentEvent,
  acknowledgementText,
  localizeTimes,
  AUDIT_REASON_LENGTH_MAX,
} from "@holdfast/protocol";
import {
  DetailList,
  EmptyState,
  errorText,
  hrefTo,
  type UiRoute,
  Section,
  SafeText,
  formatCount,
  LabelLink,
  Icon,
  StatusIcon,
  ConfirmDialog,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useSession, useHasMinRole } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { IncidentActions } from "./incident-actions.tsx";
import { IncidentCharts } from "./incident-charts.tsx";
import { incidentBadge, incidentTitle, MessageWithLocalTimes } from "./incident-labels.tsx";
import { useIncidents } from "./use-incidents.ts";

const CRUMBS = [{ name: "Incidents", href: hrefTo(["incidents"]) }];

type IncidentPageProps = { readonly id: string; readonly query: UiRoute["query"] };

export function IncidentPage({ id, query }: IncidentPageProps): JSX.Element {
  const response = useIncidents();
  const { value, error, refetch } = response;
  const incident = value && [...value.open, ...value.healed].find((one) => one.id === id);
  const acknowledgement = useAcknowledgement(incident, refetch);
  if (value === undefined)
    return loadingPage(response, {
      title: "Incident",
      crumbs: CRUMBS,
      failed: "Could not load the incident",
    });
  if (incident === undefined)
    return (
      <ConsolePage title="Incident" crumbs={CRUMBS}>
        <EmptyState icon="siren" title="This incident is no longer retained">
          It has ended, or a more severe incident has replaced it.{" "}
          <a href={hrefTo(["incidents"])}>View the current incidents</a>
        </EmptyState>
      </ConsolePage>
    );
  return (
    <ConsolePage
      title="Incident"
      crumbs={CRUMBS}
      heading={<MessageWithLocalTimes>{incidentTitle(incident)}</MessageWithLocalTimes>}
      state={incidentBadge(incident)}
      summary={<Summary incident={incident} />}
      actions={acknowledgement.button}
      commands={{ cli: ["incidents", "describe", id], path: `/incidents/${encodeURIComponent(id)}` }}
    >
      {error !== undefined && <ErrorAlert text={`${errorText(error)} This page may be out of date.`} />}
      {acknowledgement.notice}
      <IncidentCharts incident={incident} query={query} />
      <div class="columns">
        <div>
          <Diagnosis incident={incident} />
          <IncidentActions incident={incident} onChange={refetch} />
        </div>
        <div>
          <IncidentTimeline id={id} checkedAt={value.at} />
          <IncidentImpact incident={incident} />
        </div>
      </div>
    </ConsolePage>
  );
}

function Summary({ incident }: { readonly incident: Incident }): JSX.Element {
  const { impact, page, healedAt, continuedIn } = incident;
  const impactText = impact !== undefined && <MessageWithLocalTimes>{impact}</MessageWithLocalTimes>;
  return (
    <>
      <MessageWithLocalTimes>{`${healedAt === undefined ? "Ongoing" : "Lasted"} ${formatIncidentPeriod(incident)}. `}</MessageWithLocalTimes>
      {impactText && <>{page === undefined ? impactText : <a href={`#${page}`}>{impactText}</a>}. </>}
      {continuedIn === undefined ? (
        incident.wasCancelled && `${incidentClosureReason(incident)}.`
      ) : (
        <>
          Some of its calls are still affected by{" "}
          <a href={hrefTo(["incidents", continuedIn])}>another incident</a>.
        </>
      )}
    </>
  );
}

function Diagnosis({
  incident: { title, healedAt, cause, outlook },
}: {
  readonly incident: Incident;
}): JSX.Element | null {
  const rows = Object.entries({
    "Reported as": healedAt !== undefined && <MessageWithLocalTimes>{title}</MessageWithLocalTimes>,
    Cause: cause !== undefined && <SafeText>{cause}</SafeText>,
    "If you do nothing": outlook !== undefined && <MessageWithLocalTimes>{outlook}</MessageWithLocalTimes>,
  }).filter(([, value]) => value !== false);
  if (rows.length === 0) return null;
  return (
    <Section title="Diagnosis">
      <DetailList class="card diagnosis" rows={rows} />
    </Section>
  );
}

/** Lists what an incident affects: the values of each tag, such as customers, and single invocations or schedules. */
function IncidentImpact({ incident }: { readonly incident: Incident }): JSX.Element {
  const { tags, invocations = [], invocationKeys = {}, schedules = [] } = incident;
  return (
    <>
      {tags.map((tag) => (
        <TagValues key={tag.name} {...tag} />
      ))}
      <Names
        title="Affected invocations"
        section="invocations"
        names={invocations}
        keys={invocationKeys}
        listedMax={200}
      />
      <Names title="Affected schedules" section="schedules" names={schedules} listedMax={20} />
    </>
  );
}

function TagValues({ name, distinct, values }: IncidentTagValues): JSX.Element {
  return (
    <Section title={`Affected ${pluralNoun(name)}`} note={formatCount(distinct)}>
      <ul class="card affected">
        {values.map(({ value, count, page }) => (
          <li key={value}>
            <a href={`#${page}`}>
              <SafeText>{value}</SafeText> <small>{formatCount(count)}</small>
            </a>
          </li>
        ))}
        {distinct > values.length && <li class="soft">and {formatCount(distinct - values.length)} more</li>}
      </ul>
    </Section>
  );
}

type NamesProps = {
  readonly title: string;
  readonly section: string;
  readonly names: readonly string[];
  /** The workflow or object key to show with a name. */
  readonly keys?: Readonly<Record<string, string>>;
  /** The most names that the server lists. */
  readonly listedMax: number;
};

function Names({ title, section, names, keys, listedMax }: NamesProps): JSX.Element | null {
  if (names.length === 0) return null;
  return (
    <Section title={title} note={names.length < listedMax ? names.length : `first ${names.length}`}>
      <ul class="card affected">
        {names.map((name) => (
          <li key={name}>
            <LabelLink
              href={hrefTo([section, name])}
              text={[keys?.[name], name].filter(Boolean).join(" · ")}
            />
          </li>
        ))}
      </ul>
    </Section>
  );
}

const ICONS: Readonly<Record<IncidentEvent["kind"], JSX.Element>> = {
  release: <Icon name="rocket" />,
  started: <StatusIcon mark="fail" />,
  detected: <Icon name="siren" />,
  severity: <StatusIcon mark="warn" />,
  alert: <Icon name="bell" />,
  acknowledged: <Icon name="approval" />,
  unacknowledged: <Icon name="retry" />,
  action: <Icon name="terminal" />,
  resolved: <StatusIcon mark="done" />,
};

type IncidentTimelineProps = {
  readonly id: string;
  /** The time of the server's last incident check. The timeline is fetched again when it changes. */
  readonly checkedAt: string;
};

function IncidentTimeline({ id, checkedAt }: IncidentTimelineProps): JSX.Element {
  const { admin } = useSession();
  const { value, error, at = 0 } = useFetch(() => admin.incident(id), [id, checkedAt]);
  return (
    <Section title="Timeline">
      {error !== undefined && <ErrorAlert text={errorText(error)} />}
      <ol class="card events">
        {value?.timeline.map((event, index) => (
          <li key={index}>
            {ICONS[event.kind]}
            {event.kind === "acknowledged" || event.kind === "action" ? (
              <SafeText>{event.text}</SafeText>
            ) : (
              <MessageWithLocalTimes>{event.text}</MessageWithLocalTimes>
            )}
            <small>
              <TimestampLabel at={event.at} now={at} />
              {event.by !== undefined && <SafeText>{` · ${event.by}`}</SafeText>}
            </small>
          </li>
        ))}
      </ol>
    </Section>
  );
}

type Acknowledgement = {
  /** The button for the head of the page, and its dialog. */
  readonly button: JSX.Element | undefined;
  /** The current acknowledgement, and the error of the last request. */
  readonly notice: JSX.Element | undefined;
};

function useAcknowledgement(incident: Incident | undefined, onChange: () => void): Acknowledgement {
  const { admin } = useSession();
  const isAllowed = useHasMinRole("operator");
  const { isBusy, problem, perform } = useAsyncAction();
  /** The incident's call count when the dialog was opened. The page keeps updating the count while the operator types. */
  const [seenCalls, setSeenCalls] = useState<number>();
  const [note, setNote] = useState("");
  if (incident === undefined) return { button: undefined, notice: undefined };
  const { id, acknowledged, healedAt, requiresAcknowledgement = false } = incident;
  const send = (request: Promise<unknown>): void => void perform(() => request.then(onChange));
  const notice = (
    <>
      <ErrorAlert text={problem} />
      {acknowledged !== undefined && (
        <p class="notice">
          <Icon name="approval" /> <AcknowledgementText {...acknowledged} />
        </p>
      )}
    </>
  );
  if (!isAllowed || (healedAt !== undefined && (acknowledged === undefined || !requiresAcknowledgement)))
    return { button: undefined, notice };
  const button = (
    <>
      <button
        disabled={isBusy}
        onClick={() =>
          acknowledged === undefined ? setSeenCalls(incident.calls) : send(admin.unacknowledgeIncident(id))
        }
      >
        {acknowledged === undefined ? "Acknowledge…" : healedAt === undefined ? "Unacknowledge" : "Reopen"}
      </button>
      {seenCalls !== undefined && (
        <ConfirmDialog
          title="Acknowledge this incident?"
          subject={
            <p class="subject">
              <MessageWithLocalTimes>{incidentTitle(incident)}</MessageWithLocalTimes>
            </p>
          }
          yes="Acknowledge"
          onYes={() => send(admin.acknowledgeIncident(id, { note: note.trim(), calls: seenCalls }))}
          onEnd={() => setSeenCalls(undefined)}
        >
          <p>
            {requiresAcknowledgement
              ? "This closes the incident. Holdfast does not repair anything."
              : "The incident stays open, and needs attention again if it gets worse."}
          </p>
          <label class="why-field">
            Note <span>optional</span>
            <input
              value={note}
              maxLength={AUDIT_REASON_LENGTH_MAX}
              autocomplete="off"
              onInput={({ currentTarget }) => setNote(currentTarget.value)}
            />
          </label>
        </ConfirmDialog>
      )}
    </>
  );
  return { button, notice };
}

function AcknowledgementText({ note, ...rest }: NonNullable<Incident["acknowledged"]>): JSX.Element {
  const text = localizeTimes(acknowledgementText(rest), Date.now());
  return <SafeText>{note === undefined ? text : `${text}: ${note}`}</SafeText>;
}
