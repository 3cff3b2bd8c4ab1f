/** The page of an incident, which alerts link to. The page remains available after the incident is resolved. */
import { incidentClosureReason, formatIncidentPeriod, type Incident } from "@holdfast/protocol";
import { DetailList, EmptyState, errorText, linkTo, type Route, Section, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page, placeholderPage } from "../components/page.tsx";
import { ErrorMessage } from "../components/use-async-action.tsx";
import { useAcknowledgement } from "./acknowledge.tsx";
import { IncidentActions } from "./incident-actions.tsx";
import { IncidentCharts } from "./incident-charts.tsx";
import { IncidentImpact } from "./incident-impact.tsx";
import { incidentBadge, incidentTitle, LocalTimeText } from "./incident-labels.tsx";
import { IncidentTimeline } from "./incident-timeline.tsx";
import { useIncidents } from "./use-incidents.ts";

const CRUMBS = [{ name: "Incidents", href: linkTo(["incidents"]) }];

type IncidentPageProps = { readonly id: string; readonly query: Route["query"] };

export function IncidentPage({ id, query }: IncidentPageProps): JSX.Element {
  const response = useIncidents();
  const { value, error, refetch } = response;
  const incident = value && [...value.open, ...value.healed].find((one) => one.id === id);
  const acknowledgement = useAcknowledgement(incident, refetch);
  if (value === undefined)
    return placeholderPage(response, {
      title: "Incident",
      crumbs: CRUMBS,
      failed: "Could not load the incident",
    });
  if (incident === undefined)
    return (
      <Page title="Incident" crumbs={CRUMBS}>
        <EmptyState icon="siren" title="This incident is no longer retained">
          It has ended, or a more severe incident has replaced it.{" "}
          <a href={linkTo(["incidents"])}>View the current incidents</a>
        </EmptyState>
      </Page>
    );
  return (
    <Page
      title="Incident"
      crumbs={CRUMBS}
      heading={<LocalTimeText>{incidentTitle(incident)}</LocalTimeText>}
      state={incidentBadge(incident)}
      summary={<Summary incident={incident} />}
      actions={acknowledgement.button}
      commands={{ cli: ["incidents", "describe", id], path: `/incidents/${encodeURIComponent(id)}` }}
    >
      {error !== undefined && <ErrorMessage text={`${errorText(error)} This page may be out of date.`} />}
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
    </Page>
  );
}

function Summary({ incident }: { readonly incident: Incident }): JSX.Element {
  const { impact, page, healedAt, continuedIn } = incident;
  const impactText = impact !== undefined && <LocalTimeText>{impact}</LocalTimeText>;
  return (
    <>
      <LocalTimeText>{`${healedAt === undefined ? "Ongoing" : "Lasted"} ${formatIncidentPeriod(incident)}. `}</LocalTimeText>
      {impactText && <>{page === undefined ? impactText : <a href={`#${page}`}>{impactText}</a>}. </>}
      {continuedIn === undefined ? (
        incident.wasCancelled && `${incidentClosureReason(incident)}.`
      ) : (
        <>
          Some of its calls are still affected by{" "}
          <a href={linkTo(["incidents", continuedIn])}>another incident</a>.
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
    "Reported as": healedAt !== undefined && <LocalTimeText>{title}</LocalTimeText>,
    Cause: cause !== undefined && <UserText>{cause}</UserText>,
    "If you do nothing": outlook !== undefined && <LocalTimeText>{outlook}</LocalTimeText>,
  }).filter(([, value]) => value !== false);
  if (rows.length === 0) return null;
  return (
    <Section title="Diagnosis">
      <DetailList class="card diagnosis" rows={rows} />
    </Section>
  );
}
