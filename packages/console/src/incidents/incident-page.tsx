/** The page of an incident, which alerts link to. The page remains available after the incident is resolved. */
import { closureText, incidentTimes, type Incident } from "@holdfast/protocol";
import { EmptyState, errorText, linkTo, Name, Section, type Place } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page, unanswered } from "../frame/page.tsx";
import { Problem } from "../parts/use-work.tsx";
import { useAcknowledgement } from "./acknowledge.tsx";
import { Affected } from "./affected.tsx";
import { IncidentActions } from "./incident-actions.tsx";
import { IncidentCharts } from "./incident-charts.tsx";
import { incidentState, LocalText } from "./incident-state.tsx";
import { IncidentTimeline } from "./incident-timeline.tsx";
import { incidentTitle } from "./incident-title.ts";
import { useIncidents } from "./use-incidents.ts";

const CRUMBS = [{ name: "Incidents", href: linkTo(["incidents"]) }];

type IncidentPageProps = { readonly id: string; readonly query: Place["query"] };

export function IncidentPage({ id, query }: IncidentPageProps): JSX.Element {
  const answer = useIncidents();
  const { value, error, askAgain } = answer;
  const incident = value && [...value.open, ...value.healed].find((one) => one.id === id);
  const acknowledgement = useAcknowledgement(incident, askAgain);
  if (value === undefined)
    return unanswered(answer, { title: "Incident", crumbs: CRUMBS, failed: "Could not load the incident" });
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
      heading={<LocalText>{incidentTitle(incident)}</LocalText>}
      state={incidentState(incident)}
      summary={<Summary incident={incident} />}
      actions={acknowledgement.button}
      same={{ cli: ["incidents", "describe", id], path: `/incidents/${encodeURIComponent(id)}` }}
    >
      {error !== undefined && <Problem text={`${errorText(error)} This page may be out of date.`} />}
      {acknowledgement.notice}
      <IncidentCharts incident={incident} query={query} />
      <div class="columns">
        <div>
          <Diagnosis incident={incident} />
          <IncidentActions incident={incident} onChange={askAgain} />
        </div>
        <div>
          <IncidentTimeline id={id} checkedAt={value.at} />
          <Affected incident={incident} />
        </div>
      </div>
    </Page>
  );
}

function Summary({ incident }: { readonly incident: Incident }): JSX.Element {
  const { impact, page, healedAt, continuedIn } = incident;
  const impactText = impact !== undefined && <LocalText>{impact}</LocalText>;
  return (
    <>
      <LocalText>{`${healedAt === undefined ? "Ongoing" : "Lasted"} ${incidentTimes(incident)}. `}</LocalText>
      {impactText && <>{page === undefined ? impactText : <a href={`#${page}`}>{impactText}</a>}. </>}
      {continuedIn === undefined ? (
        incident.wasCancelled && `${closureText(incident)}.`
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
  if (cause === undefined && outlook === undefined && healedAt === undefined) return null;
  return (
    <Section title="Diagnosis">
      <dl class="card diagnosis">
        {healedAt !== undefined && (
          <div>
            <dt>Reported as</dt>
            <dd>
              <LocalText>{title}</LocalText>
            </dd>
          </div>
        )}
        {cause !== undefined && (
          <div>
            <dt>Cause</dt>
            <dd>
              <Name>{cause}</Name>
            </dd>
          </div>
        )}
        {outlook !== undefined && (
          <div>
            <dt>If you do nothing</dt>
            <dd>
              <LocalText>{outlook}</LocalText>
            </dd>
          </div>
        )}
      </dl>
    </Section>
  );
}
