import { incidentTimes, type Incident } from "@holdfast/protocol";
import { Badge, linkTo, shownAge } from "@holdfast/ui";
import type { JSX } from "preact";

import { incidentState, LocalText } from "./incident-state.tsx";
import { incidentTitle } from "./incident-title.ts";

type IncidentRowsProps = { readonly incidents: readonly Incident[]; readonly label: string };

/** Lists incidents as compact rows that link to their pages. */
export function IncidentRows({ incidents, label }: IncidentRowsProps): JSX.Element {
  return (
    <ul class="lines incident-rows" aria-label={label}>
      {incidents.map((incident) => (
        <Row key={incident.id} incident={incident} />
      ))}
    </ul>
  );
}

function Row({ incident }: { readonly incident: Incident }): JSX.Element {
  const { id, impact, cause, since, healedAt, acknowledged } = incident;
  const detail = [healedAt === undefined ? undefined : `Lasted ${incidentTimes(incident)}`, impact ?? cause];
  const lastedMs = (healedAt === undefined ? Date.now() : Date.parse(healedAt)) - Date.parse(since);
  return (
    <li>
      <Badge {...incidentState(incident)} />
      <a class="name" href={linkTo(["incidents", id])}>
        <LocalText>{incidentTitle(incident)}</LocalText>
      </a>
      <span class="more">
        <LocalText>{detail.filter(Boolean).join(" · ")}</LocalText>
      </span>
      <small>
        {acknowledged !== undefined && "Acknowledged · "}
        {shownAge(lastedMs)}
      </small>
    </li>
  );
}
