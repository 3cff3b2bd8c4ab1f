/** Links to the invocations that an event started. They are searched only on request. */
import type { EventInfo } from "@holdfast/client";
import { Badge, errorText, hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { InvocationLink, TargetLabel } from "../components/inline-labels.tsx";
import { invocationBadge } from "../components/invocation-badges.ts";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 10_000;
/** The invocation's partition can have a clock that is behind the event's. */
const CLOCK_SKEW_MS = 5_000;

export function EventInvocations({ event }: { readonly event: EventInfo }): JSX.Element | null {
  const [isOpen, setIsOpen] = useState(false);
  const recipients = event.deliveredTo ?? [undefined];
  if (recipients.length === 0) return null;
  return (
    <details onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}>
      <summary>Invocations</summary>
      {isOpen && recipients.map((each) => <RecipientInvocations key={each} event={event} recipient={each} />)}
    </details>
  );
}

/** `recipient` is "service/handler", or undefined if the event's recipients are unknown. */
type RecipientProps = { readonly event: EventInfo; readonly recipient: string | undefined };

function RecipientInvocations({
  event: { name, id, scope, acceptedAt },
  recipient,
}: RecipientProps): JSX.Element {
  const { admin } = useSession();
  const [service, handler = ""] = recipient?.split("/") ?? [];
  const filter = {
    event: `${name} ${id}`,
    ...(service !== undefined && { service, handler }),
    ...(scope !== undefined && { scope }),
  };
  // One request examines a bounded number of invocations, so it starts at the time of the event.
  const createdAfter = new Date(Date.parse(acceptedAt) - CLOCK_SKEW_MS).toISOString();
  const { value, error } = useFetch(
    () => admin.invocations.list({ ...filter, createdAfter, order: "asc", limit: 100 }),
    [],
    EVERY_MS,
  );
  if (value === undefined) return <p class="more">{error === undefined ? "Loading…" : errorText(error)}</p>;
  // An event in another scope can have the same ID.
  const started = value.items.filter((invocation) => invocation.scope === scope);
  return (
    <>
      {started.map((invocation) => (
        <p key={invocation.id}>
          <Badge {...invocationBadge(invocation)} /> <TargetLabel of={invocation} />{" "}
          <InvocationLink id={invocation.id} />
        </p>
      ))}
      {started.length === 0 && (
        <p class="more">
          No invocation of <SafeText>{recipient ?? "a subscriber"}</SafeText> was found. The event may be
          waiting in a batch, its workflow may have existed already, or the invocation is no longer retained.
        </p>
      )}
      {(started.length === 0 || value.nextCursor !== undefined) && (
        <p>
          <a href={hrefTo(["invocations"], filter)}>Search all invocations</a>
        </p>
      )}
    </>
  );
}
