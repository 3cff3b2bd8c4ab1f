/** Saved views of the list: the built-in ones, and named views that are stored in this browser. */
import { OPEN_STATUSES } from "@holdfast/protocol";
import { formValue, Form, hrefTo, SafeText, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { callListUrlQuery, type CallListQuery } from "./list-query.ts";

type View = { readonly name: string; readonly query: Readonly<Record<string, string>> };

const STORED_AS = "holdfast.views";
const BUILT_IN_VIEWS: readonly View[] = [
  { name: "All", query: {} },
  { name: "In flight", query: { status: OPEN_STATUSES.join(",") } },
  { name: "Blocked", query: { reason: "no-process,decision,paused,retry,key,limit" } },
  { name: "Failed", query: { result: "failure" } },
  { name: "Delayed", query: { reason: "scheduled", sort: "start" } },
];

export function SavedFiltersBar({ list }: { readonly list: CallListQuery }): JSX.Element {
  const [own, setOwn] = useState(storedViews);
  const [isNaming, setIsNaming] = useState(false);
  const { ask, dialog } = useConfirmation();
  const keep = (views: readonly View[]): void => {
    localStorage.setItem(STORED_AS, JSON.stringify(views));
    setOwn(views);
  };
  const remove = (view: View): void =>
    ask({
      title: `Delete the view ${view.name}?`,
      text: "The saved filters are deleted from this browser. No invocations are affected.",
      yes: "Delete view",
      onYes: () => keep(own.filter((each) => each !== view)),
    });
  const current = serializeQuery(callListUrlQuery({ ...list, cursor: undefined }));
  const isSaved = [...BUILT_IN_VIEWS, ...own].some(({ query }) => serializeQuery(query) === current);
  const save = (event: SubmitEvent): void => {
    const name = formValue(event, "name");
    if (name === "") return;
    const query = JSON.parse(current) as View["query"];
    keep([...own.filter((view) => view.name !== name), { name, query }]);
    setIsNaming(false);
  };
  return (
    <div class="views">
      <ul aria-label="Views">
        {BUILT_IN_VIEWS.map((view) => (
          <li key={view.name}>
            <ViewLink view={view} current={current} />
          </li>
        ))}
        {own.map((view) => (
          <li key={`own ${view.name}`}>
            <ViewLink view={view} current={current} />
            <button class="plain" aria-label={`Delete view: ${view.name}`} onClick={() => remove(view)}>
              ×
            </button>
          </li>
        ))}
      </ul>
      {dialog}
      {isNaming && (
        <Form onSubmit={save}>
          <input name="name" type="text" aria-label="View name" autocomplete="off" ref={focus} />
          <button>Save</button>
        </Form>
      )}
      {!isSaved && !isNaming && (
        <button class="plain" onClick={() => setIsNaming(true)}>
          Save this view…
        </button>
      )}
    </div>
  );
}

type ViewLinkProps = { readonly view: View; readonly current: string };

function ViewLink({ view: { name, query }, current }: ViewLinkProps): JSX.Element {
  return (
    <a
      href={hrefTo(["invocations"], query)}
      aria-current={serializeQuery(query) === current ? "true" : undefined}
    >
      <SafeText>{name}</SafeText>
    </a>
  );
}

function focus(field: HTMLInputElement | null): void {
  field?.focus();
}

/** Serializes a query so that the order of its keys does not matter. */
function serializeQuery(query: Readonly<Record<string, string | undefined>>): string {
  const provided = Object.entries(query).filter(([, value]) => value !== undefined);
  return JSON.stringify(Object.fromEntries(provided.sort(([a], [b]) => (a < b ? -1 : 1))));
}

/** Reads the stored views and ignores invalid ones, because the user can modify the browser's storage. */
function storedViews(): readonly View[] {
  try {
    const stored: unknown = JSON.parse(localStorage.getItem(STORED_AS) ?? "[]");
    return Array.isArray(stored) ? stored.filter(isView) : [];
  } catch {
    return [];
  }
}

function isView(value: unknown): value is View {
  if (typeof value !== "object" || value === null || !("name" in value) || !("query" in value)) return false;
  const { name, query } = value;
  if (typeof name !== "string" || typeof query !== "object" || query === null) return false;
  return Object.values(query).every((each) => typeof each === "string");
}
