/** The events of an incident, oldest first. */
import type { IncidentEvent } from "@holdfast/protocol";
import { errorText, Icon, Name, Section, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { Moment } from "../parts/names.tsx";
import { Problem } from "../parts/use-work.tsx";
import { LocalText } from "./incident-state.tsx";

const ICONS: Readonly<Record<IncidentEvent["kind"], JSX.Element>> = {
  release: <Icon name="rocket" />,
  started: <StateMark mark="fail" />,
  detected: <Icon name="siren" />,
  severity: <StateMark mark="warn" />,
  alert: <Icon name="bell" />,
  acknowledged: <Icon name="approval" />,
  unacknowledged: <Icon name="retry" />,
  action: <Icon name="terminal" />,
  resolved: <StateMark mark="done" />,
};

type IncidentTimelineProps = {
  readonly id: string;
  /** The time of the server's last incident check. The timeline is fetched again when it changes. */
  readonly checkedAt: string;
};

export function IncidentTimeline({ id, checkedAt }: IncidentTimelineProps): JSX.Element {
  const { admin } = useSession();
  const { value, error, at = 0 } = useAnswer(() => admin.incident(id), [id, checkedAt]);
  return (
    <Section title="Timeline">
      {error !== undefined && <Problem text={errorText(error)} />}
      <ol class="card events">
        {value?.timeline.map((event, index) => (
          <li key={index}>
            {ICONS[event.kind]}
            <LocalText>{event.text}</LocalText>
            <small>
              <Moment at={event.at} now={at} />
              {event.by !== undefined && <Name>{` · ${event.by}`}</Name>}
            </small>
          </li>
        ))}
      </ol>
    </Section>
  );
}
