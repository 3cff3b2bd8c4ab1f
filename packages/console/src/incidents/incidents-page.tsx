/** Lists the open incidents, most severe first, and the resolved ones. */
import { EmptyState, errorText, Section, type UiRoute } from "@holdfast/ui";
import type { JSX } from "preact";

import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { ExpectedFailures } from "./expected-failures.tsx";
import { MessageWithLocalTimes } from "./incident-labels.tsx";
import { IncidentRows } from "./incident-rows.tsx";
import { useIncidents } from "./use-incidents.ts";

export function IncidentsPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const response = useIncidents();
  const { value, error } = response;
  if (value === undefined)
    return loadingPage(response, { title: "Incidents", failed: "Could not load incidents" });
  const { headline, open, healed } = value;
  return (
    <ConsolePage
      title="Incidents"
      summary={<MessageWithLocalTimes>{headline}</MessageWithLocalTimes>}
      commands={{ cli: ["incidents", "--all"], path: "/incidents" }}
    >
      {error !== undefined && <ErrorAlert text={`${errorText(error)} This page may be out of date.`} />}
      {open.length > 0 ? (
        <IncidentRows label="Open incidents" incidents={open} />
      ) : (
        <EmptyState icon="check" title="No open incidents" command="holdfast help alerts">
          The server opens an incident when calls fail, wait too long or slow down. To be notified, set up an
          alert receiver.
        </EmptyState>
      )}
      <ExpectedFailures query={query} />
      {healed.length > 0 && (
        <Section title="Resolved" note={healed.length}>
          <IncidentRows label="Resolved incidents" incidents={healed} />
        </Section>
      )}
    </ConsolePage>
  );
}
