import { formatIncidentPeriod, type Incident } from "@holdfast/protocol";
import { Badge, linkTo, formatAge } from "@holdfast/ui";
import type { JSX } from "preact";

import { incidentBadge, incidentTitle, LocalTimeText } from "./incident-labels.tsx";

type IncidentRowsProps = { readonly incidents: readonly Incident[]; readonly label: string };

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
  const detail = [
    healedAt === undefined ? undefined : `Lasted ${formatIncidentPeriod(incident)}`,
    impact ?? cause,
  ];
  const lastedMs = (healedAt === undefined ? Date.now() : Date.parse(healedAt)) - Date.parse(since);
  return (
    <li>
      <Badge {...incidentBadge(incident)} />
      <a class="name" href={linkTo(["incidents", id])}>
        <LocalTimeText>{incidentTitle(incident)}</LocalTimeText>
      </a>
      <span class="more">
        <LocalTimeText>{detail.filter(Boolean).join(" · ")}</LocalTimeText>
      </span>
      <small>
        {acknowledged !== undefined && "Acknowledged · "}
        {formatAge(lastedMs)}
      </small>
    </li>
  );
}
