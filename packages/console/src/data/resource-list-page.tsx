/** The layout that the pages of events, streams and lists share: filters in the URL, a paged list, and confirmed changes. */
import type { AdminClient, Page as ListPage } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import {
  EmptyState,
  errorText,
  formValue,
  Form,
  navigate,
  hrefTo,
  toQueryString,
  ConfirmDialog,
  type UiRoute,
} from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";

import { ConsolePage } from "../components/page-layout.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession, withAuditReason } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 10_000;

/** A change that the operator must confirm. `perform` returns a sentence that reports the result. */
export type ResourceAction = {
  readonly button: string;
  readonly title: string;
  readonly subject?: JSX.Element;
  readonly text: string;
  readonly perform: (admin: AdminClient) => Promise<string>;
};

/** `notice` is displayed above the items. */
export type ResourcePage<Item> = ListPage<Item> & { readonly notice?: string };

export type ResourcePageSpec<Item> = {
  readonly title: string;
  readonly noun: string;
  /** The name of the page's URL segment, of its admin route and of its CLI command. */
  readonly section: string;
  readonly icon: Parameters<typeof EmptyState>[0]["icon"];
  /** Says how an item comes to exist. */
  readonly origin: string;
  /** The labels of the filters, by the name of their query parameter. */
  readonly filters: Readonly<Record<string, string>>;
  /** The same for the filters that are either "true" or absent. */
  readonly switches?: Readonly<Record<string, string>>;
  /** The parameters that `read` adds to the filter. */
  readonly fixedQuery?: UiRoute["query"];
  readonly cliArgs: (filter: UiRoute["query"]) => readonly string[];
  readonly read: (admin: AdminClient, filter: UiRoute["query"]) => Promise<ResourcePage<Item>>;
  readonly keyOf: (item: Item) => string;
  readonly show: (item: Item, now: number) => ComponentChildren;
  readonly changesOf: (item: Item) => readonly ResourceAction[];
};

type DataPageProps<Item> = { readonly kind: ResourcePageSpec<Item>; readonly query: UiRoute["query"] };

export function ResourceListPage<Item>({ kind, query }: DataPageProps<Item>): JSX.Element {
  const { admin } = useSession();
  const { title, noun, section, filters, switches = {} } = kind;
  const { cursor } = query;
  const filter = Object.fromEntries(
    Object.entries(query).filter(([name]) => Object.hasOwn({ ...filters, ...switches }, name)),
  );
  const request = { ...filter, ...(cursor !== undefined && { cursor }) };
  const { value, error, at, refetch } = useFetch(
    () => kind.read(admin, request),
    [toQueryString(request)],
    EVERY_MS,
  );
  const { problem, perform } = useAsyncAction();
  const [change, setChange] = useState<ResourceAction>();
  const [result, setResult] = useState("");
  const mayAct = useHasMinRole("operator");
  const cli = [section, "list", ...kind.cliArgs(filter)];
  const isComplete = cursor === undefined && value?.nextCursor === undefined;
  const confirm = (reason = ""): void =>
    void perform(async () => {
      setResult("");
      setResult((await change?.perform(withAuditReason(admin, reason))) ?? "");
      refetch();
    });
  return (
    <ConsolePage
      title={title}
      summary={
        value === undefined
          ? "Loading…"
          : countNoun(value.items.length, noun) + (isComplete ? "" : " on this page")
      }
      commands={{ cli, path: `/${section}${toQueryString({ ...filter, ...kind.fixedQuery })}` }}
    >
      <Filters key={toQueryString(filter)} kind={kind} filter={filter} />
      <p role="status">{result}</p>
      <ErrorAlert text={problem ?? (error === undefined ? undefined : errorText(error))} />
      {isComplete && value?.items.length === 0 && (
        <EmptyState icon={kind.icon} title={`No ${noun}s`}>
          {Object.keys(filter).length > 0 ? "Change or clear the filters." : kind.origin}
        </EmptyState>
      )}
      {value?.notice !== undefined && <p class="notice">{value.notice}</p>}
      <ul class="lines data">
        {value?.items.map((item) => (
          <li key={kind.keyOf(item)}>
            <div>{kind.show(item, at ?? 0)}</div>
            {mayAct && <ChangeButtons changes={kind.changesOf(item)} onChoose={setChange} />}
          </li>
        ))}
      </ul>
      <PageLinks section={section} filter={filter} cursor={cursor} nextCursor={value?.nextCursor} />
      {change !== undefined && (
        <ChangeDialog change={change} onYes={confirm} onEnd={() => setChange(undefined)} />
      )}
    </ConsolePage>
  );
}

type DialogProps = {
  readonly change: ResourceAction;
  readonly onYes: (reason: string | undefined) => void;
  readonly onEnd: () => void;
};

function ChangeDialog({ change: { title, subject, button, text }, ...handlers }: DialogProps): JSX.Element {
  return (
    <ConfirmDialog title={title} subject={subject} yes={button} isFinal takesReason {...handlers}>
      <p>{text}</p>
    </ConfirmDialog>
  );
}

type LinksProps = {
  readonly section: string;
  readonly filter: UiRoute["query"];
  readonly cursor: string | undefined;
  readonly nextCursor: string | undefined;
};

function PageLinks({ section, filter, cursor, nextCursor }: LinksProps): JSX.Element {
  return (
    <p class="pages">
      {cursor !== undefined && <a href={hrefTo([section], filter)}>First page</a>}
      {nextCursor !== undefined && (
        <a href={hrefTo([section], { ...filter, cursor: nextCursor })}>Next page</a>
      )}
    </p>
  );
}

type ButtonsProps = {
  readonly changes: readonly ResourceAction[];
  readonly onChoose: (change: ResourceAction) => void;
};

function ChangeButtons({ changes, onChoose }: ButtonsProps): JSX.Element {
  return (
    <div class="actions">
      {changes.map((change) => (
        <button key={change.button} onClick={() => onChoose(change)}>
          {change.button}…
        </button>
      ))}
    </div>
  );
}

type FiltersProps = {
  readonly kind: Pick<ResourcePageSpec<never>, "section" | "filters" | "switches">;
  readonly filter: UiRoute["query"];
};

function Filters({ kind: { section, filters: labels, switches = {} }, filter }: FiltersProps): JSX.Element {
  const submit = (event: SubmitEvent): void =>
    navigate(
      [section],
      Object.fromEntries(
        Object.keys({ ...labels, ...switches }).map((name) => [name, formValue(event, name) || undefined]),
      ),
    );
  return (
    <Form class="filters" onSubmit={submit}>
      {Object.entries(labels).map(([name, label]) => (
        <input
          key={name}
          name={name}
          aria-label={label}
          placeholder={label}
          defaultValue={filter[name]}
          autocomplete="off"
        />
      ))}
      {Object.entries(switches).map(([name, label]) => (
        <label key={name} class="check">
          <input type="checkbox" name={name} value="true" defaultChecked={filter[name] === "true"} /> {label}
        </label>
      ))}
      <button>Filter</button>
      {Object.keys(filter).length > 0 && <a href={hrefTo([section])}>Clear filters</a>}
    </Form>
  );
}

/** Converts filters to CLI options with the same names. */
export function queryToFlags(filter: UiRoute["query"]): readonly string[] {
  return Object.entries(filter).map(([name, value]) => `--${name}=${value}`);
}
