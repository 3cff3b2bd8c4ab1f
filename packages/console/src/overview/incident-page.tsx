/** The details page of an incident, which alerts link to. The page remains available after the incident is resolved. */
import { closureText, incidentTimes, type Incident } from "@holdfast/protocol";
import { linkTo } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page, unanswered } from "../frame/page.tsx";
import { useBulk } from "../parts/bulk.tsx";
import { IncidentFacts, Said } from "./incident.tsx";
import { useIncidents } from "./use-incidents.ts";

const STATES = { page: "Urgent", ticket: "Non-urgent", note: "Low priority" };

function stateOf(incident: Incident): string {
  if (incident.healedAt === undefined) return `${STATES[incident.severity]},`;
  return `${closureText(incident) === undefined ? "Resolved" : "Closed"}. It lasted`;
}

export function IncidentPage({ id }: { readonly id: string }): JSX.Element {
  const answer = useIncidents();
  const bulk = useBulk(answer.askAgain);
  if (answer.value === undefined)
    return unanswered(answer, { title: "Incident", failed: "Could not load the incident" });
  const incident = [...answer.value.open, ...answer.value.healed].find((one) => one.id === id);
  return (
    <Page
      title="Incident"
      heading={
        incident === undefined ? (
          "This incident is closed and no longer retained"
        ) : (
          <Said>{incident.title}</Said>
        )
      }
      same={{ cli: ["incidents", "--all"], path: "/incidents" }}
    >
      <p class="lead">
        {incident !== undefined && <Said>{`${stateOf(incident)} ${incidentTimes(incident)}. `}</Said>}
        {incident?.continuedIn !== undefined && (
          <>
            Some of its calls are still affected by{" "}
            <a href={linkTo(["incidents", incident.continuedIn])}>another incident</a>.{" "}
          </>
        )}
        {incident?.wasCancelled && incident.continuedIn === undefined && `${closureText(incident)}. `}
        <a href={linkTo([])}>All incidents</a>
      </p>
      {bulk.shown}
      {incident !== undefined && <IncidentFacts incident={incident} bulk={bulk} onChange={answer.askAgain} />}
    </Page>
  );
}
