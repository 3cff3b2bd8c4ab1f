import { formatIncidentPeriod, localizeTimes, type Incident } from "@holdfast/protocol";
import { Badge, hrefTo, SafeText, formatAge } from "@holdfast/ui";
import type { JSX } from "preact";

import { incidentBadge, incidentTitle, MessageWithLocalTimes } from "./incident-labels.tsx";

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
    healedAt === undefined
      ? undefined
      : localizeTimes(`Lasted ${formatIncidentPeriod(incident)}`, Date.now()),
    impact === undefined ? cause : localizeTimes(impact, Date.now()),
  ];
  const lastedMs = (healedAt === undefined ? Date.now() : Date.parse(healedAt)) - Date.parse(since);
  return (
    <li>
      <Badge {...incidentBadge(incident)} />
      <a class="name" href={hrefTo(["incidents", id])}>
        <MessageWithLocalTimes>{incidentTitle(incident)}</MessageWithLocalTimes>
      </a>
      <span class="more">
        <SafeText>{detail.filter(Boolean).join(" · ")}</SafeText>
      </span>
      <small>
        {acknowledged !== undefined && "Acknowledged · "}
        {formatAge(lastedMs)}
      </small>
    </li>
  );
}
