/** Lists the lists of objects and workflows, shows their newest items, and deletes them. */
import type { ListInfo } from "@holdfast/client";
import { countNoun, formatBytes } from "@holdfast/protocol";
import { errorText, hrefTo, type UiRoute, LabelLink, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ScopeLabel, withScope } from "../components/inline-labels.tsx";
import { StoredValueView } from "../components/stored-value.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { ResourceListPage, queryToFlags, type ResourcePageSpec } from "./resource-list-page.tsx";

const ITEMS_SHOWN = 10;

const LISTS: ResourcePageSpec<ListInfo> = {
  title: "Lists",
  noun: "list",
  section: "lists",
  icon: "queue",
  origin: "A list appears here when a handler of an object or a workflow appends to it.",
  filters: { service: "Service", prefix: "Key prefix", scope: "Scope" },
  cliArgs: ({ service, ...rest }) => [...(service === undefined ? [] : [service]), ...queryToFlags(rest)],
  read: (admin, filter) => admin.lists.list(filter),
  keyOf: ({ service, key, name, scope }) => JSON.stringify([scope, service, key, name]),
  show: (list) => <List list={list} />,
  changesOf: (list) => [
    {
      button: "Delete",
      title: `Delete the list ${list.name} of ${list.service}/${withScope(list.key, list.scope)}?`,
      text: "The list is deleted permanently. The rest of the key's state is kept.",
      perform: (admin) => admin.lists.delete(list).then(() => "Deleted the list."),
    },
  ],
};

export function StateListsPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  return <ResourceListPage kind={LISTS} query={query} />;
}

function List({ list }: { readonly list: ListInfo }): JSX.Element {
  const { service, key, scope, name, length, bytes } = list;
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <strong>
        <SafeText>{name}</SafeText>
      </strong>{" "}
      of <LabelLink href={hrefTo(["objects", service, key], { scope })} text={`${service}/${key}`} />
      <ScopeLabel scope={scope} />
      <span class="more">
        {countNoun(length, "item")}, {formatBytes(bytes)}
      </span>
      <details onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}>
        <summary>Newest items</summary>
        {isOpen && <NewestItems list={list} />}
      </details>
    </>
  );
}

function NewestItems({ list }: { readonly list: ListInfo }): JSX.Element {
  const { admin } = useSession();
  const paging = { cursor: String(Math.max(0, list.length - ITEMS_SHOWN)), limit: ITEMS_SHOWN };
  const { value, error } = useFetch(() => admin.lists.items(list, paging), [list.length]);
  return (
    <>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {value?.items.map((item) => (
        <StoredValueView key={item.index} label={`Item ${item.index}`} value={item.value} />
      ))}
    </>
  );
}
