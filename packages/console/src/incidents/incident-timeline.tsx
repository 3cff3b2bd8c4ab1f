/** The events of an incident, oldest first. */
import type { IncidentEvent } from "@holdfast/protocol";
import { errorText, Icon, UserText, Section, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";

import { Timestamp } from "../components/inline-labels.tsx";
import { ErrorMessage } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { LocalTimeText } from "./incident-labels.tsx";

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

export function IncidentTimeline({ id, checkedAt }: IncidentTimelineProps): JSX.Element {
  const { admin } = useSession();
  const { value, error, at = 0 } = useFetch(() => admin.incident(id), [id, checkedAt]);
  return (
    <Section title="Timeline">
      {error !== undefined && <ErrorMessage text={errorText(error)} />}
      <ol class="card events">
        {value?.timeline.map((event, index) => (
          <li key={index}>
            {ICONS[event.kind]}
            <LocalTimeText>{event.text}</LocalTimeText>
            <small>
              <Timestamp at={event.at} now={at} />
              {event.by !== undefined && <UserText>{` · ${event.by}`}</UserText>}
            </small>
          </li>
        ))}
      </ol>
    </Section>
  );
}
