/** Lists the retained events, delivers them to subscribers that have not received them, and deletes them. */
import { HoldfastClientError, type AdminClient, type EventInfo, type ServiceInfo } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import { SafeText, type UiRoute } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ScopeLabel, TimestampLabel } from "../components/inline-labels.tsx";
import { StoredValueView } from "../components/stored-value.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { EventInvocations } from "./event-invocations.tsx";
import {
  ResourceListPage,
  queryToFlags,
  type ResourceAction,
  type ResourcePage,
  type ResourcePageSpec,
} from "./resource-list-page.tsx";

const EVENTS: Omit<ResourcePageSpec<EventInfo>, "changesOf" | "read"> = {
  title: "Events",
  noun: "event",
  section: "events",
  icon: "bell",
  origin: "An event appears here when the server accepts it, and stays until its retention period ends.",
  filters: { name: "Name", key: "Key", id: "ID", scope: "Scope" },
  switches: { missed: "Only missed events" },
  cliArgs: ({ name, missed, ...rest }) => [
    ...(name === undefined ? [] : [name]),
    ...(missed === "true" ? ["--missed"] : []),
    "--newest",
    ...queryToFlags(rest),
  ],
  fixedQuery: { sort: "time" },
  keyOf: ({ name, scope, key, id, acceptedAt }) => JSON.stringify([scope, name, key, id, acceptedAt]),
  show: (event, now) => (
    <>
      <EventName event={event} />
      <span class="more">
        <TimestampLabel at={event.acceptedAt} now={now} />, ID <SafeText>{event.id}</SafeText>,{" "}
        <SafeText>{deliveryText(event)}</SafeText>
      </span>
      <details>
        <summary>Payload</summary>
        <StoredValueView label="Payload" value={event.value} />
      </details>
      <EventInvocations event={event} />
    </>
  ),
};

export function EventsPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { admin } = useSession();
  const { value: services = [] } = useFetch(() => admin.services.list(), []);
  const changesOf = (event: EventInfo): readonly ResourceAction[] => [
    ...deliveriesOf(event, services),
    deletionChange(event),
  ];
  const [unsortable] = useState(() => new Set<string>());
  const read: ResourcePageSpec<EventInfo>["read"] = (client, request) =>
    readEvents(client, request, unsortable);
  return <ResourceListPage kind={{ ...EVENTS, changesOf, read }} query={query} />;
}

/** Marks the cursors of a list by key, so that its later pages keep that order. */
const BY_KEY = "key:";

/** `unsortable` collects the filters that match too many keys, so that polling does not repeat the failed scan. */
async function readEvents(
  admin: AdminClient,
  { cursor, missed, ...rest }: UiRoute["query"],
  unsortable: Set<string>,
): Promise<ResourcePage<EventInfo>> {
  const filter = { ...rest, missed: missed === "true" || undefined };
  const keyCursor = cursor?.startsWith(BY_KEY) === true ? cursor.slice(BY_KEY.length) : undefined;
  const filterKey = JSON.stringify(filter);
  try {
    if (keyCursor === undefined && !unsortable.has(filterKey))
      return await admin.events.list({ ...filter, sort: "time" }, { cursor });
  } catch (error) {
    if (!(error instanceof HoldfastClientError && error.code === "limit-exceeded")) throw error;
    unsortable.add(filterKey);
  }
  const { items, nextCursor } = await admin.events.list(filter, { cursor: keyCursor });
  const notice =
    "These events have too many keys to be ordered by time. To see the newest first, filter by name, key or scope.";
  return { items, notice, ...(nextCursor !== undefined && { nextCursor: BY_KEY + nextCursor }) };
}

function EventName({ event }: { readonly event: EventInfo }): JSX.Element {
  return (
    <>
      <strong>
        <SafeText>{event.name}</SafeText>
      </strong>
      {event.key !== "" && (
        <>
          {" "}
          for <SafeText>{event.key}</SafeText>
        </>
      )}
      <ScopeLabel scope={event.scope} />
    </>
  );
}

function EventSubject({ event }: { readonly event: EventInfo }): JSX.Element {
  return (
    <p class="subject">
      <EventName event={event} />{" "}
      <code>
        <SafeText>{event.id}</SafeText>
      </code>
    </p>
  );
}

function deliveryText({ deliveredTo, missed }: EventInfo): string {
  if (deliveredTo === undefined) return "recipients unknown";
  if (deliveredTo.length > 0)
    return `delivered ${missed === true ? "only " : ""}to ${deliveredTo.join(", ")}`;
  return missed === true ? "missed, because its subscribers were gone" : "no subscribers";
}

/** An empty scope selects the events that have none, whereas a missing one would select all scopes. */
function toSelection({
  name,
  key,
  id,
  scope = "",
}: EventInfo): Record<"name" | "key" | "id" | "scope", string> {
  return { name, key, id, scope };
}

/** Offers the event to each current subscriber that is known not to have received it. */
function deliveriesOf(event: EventInfo, services: readonly ServiceInfo[]): readonly ResourceAction[] {
  const subscribers = services.flatMap(({ name: service, handlers }) =>
    handlers.filter(({ on }) => on?.includes(event.name)).map(({ name }) => ({ service, handler: name })),
  );
  return subscribers
    .filter(({ service, handler }) => event.deliveredTo?.includes(`${service}/${handler}`) === false)
    .map((subscriber) => ({
      button: `Deliver to ${subscriber.service}/${subscriber.handler}`,
      title: `Deliver this event to ${subscriber.service}/${subscriber.handler}?`,
      subject: <EventSubject event={event} />,
      text: "The handler runs with the event's payload. No other subscriber receives the event again.",
      async perform(admin) {
        const { delivered } = await admin.events.redeliver({ ...toSelection(event), ...subscriber });
        return `Delivered ${countNoun(delivered, "event")}.`;
      },
    }));
}

function deletionChange(event: EventInfo): ResourceAction {
  return {
    button: "Delete",
    title: "Delete this event?",
    subject: <EventSubject event={event} />,
    text: "No later wait receives the event, and batches that have not started lose it. Invocations keep the payloads that they received.",
    async perform(admin) {
      const { deleted } = await admin.events.delete(toSelection(event));
      return `Deleted ${countNoun(deleted, "event")}.`;
    },
  };
}
