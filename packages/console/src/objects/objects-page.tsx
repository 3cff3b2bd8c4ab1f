/** Lists the keys of objects, longest queue first, with a search by prefix. */

import type { ObjectInfo } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import {
  EmptyState,
  errorText,
  Form,
  formatCount,
  formatElapsed,
  hrefTo,
  type UiRoute,
  StatusIcon,
  TextInput,
  LabelLink,
  toQueryString,
  SafeText,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { ScopeLabel } from "../components/inline-labels.tsx";
import { waitReasonBadge } from "../components/invocation-badges.ts";
import { ColumnHeader, TableCell, TableHeaderRow } from "../components/list-table.tsx";
import { ConsolePage } from "../components/page-layout.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const PATH = ["objects"];
const EVERY_MS = 5_000;
const TYPING_MS = 250;

export function ObjectsPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { admin } = useSession();
  const { service, prefix } = query;
  const requested = {
    ...(service === undefined ? {} : { service }),
    ...(prefix === undefined ? {} : { prefix }),
  };
  const response = useFetch(() => admin.state.objects(requested), [service, prefix], EVERY_MS);
  const { value, error, at = 0 } = response;
  const services = useFetch(() => admin.services.list(), []);
  const argv = [
    ...(service === undefined ? [] : [service]),
    ...(prefix === undefined ? [] : [`--prefix=${prefix}`]),
  ];
  return (
    <ConsolePage
      title="Objects"
      summary={value === undefined ? "Loading…" : summarize(value.items)}
      commands={{
        cli: ["state", "list", ...argv],
        path: `/objects${toQueryString(requested)}`,
        sql: "SELECT service_name, service_key, count(*) AS waiting FROM sys_inbox GROUP BY 1, 2 ORDER BY waiting DESC LIMIT 100",
      }}
    >
      <SearchForm
        query={query}
        services={(services.value ?? []).flatMap(({ name, kind }) => (kind === "service" ? [] : [name]))}
      />
      {error !== undefined && <ErrorAlert text={errorText(error)} />}
      {value !== undefined && value.items.length > 0 && <Keys items={value.items} now={at} />}
      {value?.items.length === 0 && (
        <EmptyState
          icon="box"
          title={`No keys ${prefix === undefined ? "" : "with this prefix "}have state or are locked`}
        >
          {prefix === undefined
            ? "A key appears here when a handler of a virtual object runs or stores state for it."
            : "Enter a shorter prefix, or select another service."}
        </EmptyState>
      )}
      <p class="pages">
        {value?.hasMore === true && "Not all keys are shown. Enter a key prefix to narrow the list."}
      </p>
    </ConsolePage>
  );
}

function summarize(items: readonly ObjectInfo[]): string {
  const waited = items.filter(({ queued }) => queued > 0);
  const [longest] = waited;
  if (longest === undefined) return "No invocations are waiting for a key";
  const count = countNoun(longest.queued, "invocation is", "invocations are");
  return waited.length === 1
    ? `${count} waiting for a key`
    : `${formatCount(waited.length)} keys have a queue; ${count} waiting in the longest`;
}

type SearchFormProps = { readonly query: UiRoute["query"]; readonly services: readonly string[] };

/** The search form. It stores the input in the URL without adding a history entry for each keystroke. */
function SearchForm({ query: { service = "", prefix = "" }, services }: SearchFormProps): JSX.Element {
  const [typed, setTyped] = useState(prefix);
  const show = (change: Readonly<Record<string, string>>): void => {
    const next = { service, prefix: typed, ...change };
    const provided = Object.entries(next).filter(([, text]) => text !== "");
    location.replace(hrefTo(PATH, Object.fromEntries(provided)));
  };
  useEffect(() => setTyped(prefix), [prefix]);
  useEffect(() => {
    if (typed === prefix) return undefined;
    const timer = setTimeout(() => show({}), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <Form class="filters finder" role="search">
      <label>
        Key prefix
        <TextInput
          type="search"
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
      </label>
      <label>
        Service
        <select value={service} onChange={({ currentTarget }) => show({ service: currentTarget.value })}>
          <option value="">All objects</option>
          {[...new Set([...services, ...(service === "" ? [] : [service])])].map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
    </Form>
  );
}

function Keys({ items, now }: { readonly items: readonly ObjectInfo[]; readonly now: number }): JSX.Element {
  return (
    <table class="list key-table" role="table" aria-label="Keys">
      <TableHeaderRow>
        <ColumnHeader>Key</ColumnHeader>
        <ColumnHeader>Locked by</ColumnHeader>
        <ColumnHeader class="number">Waiting</ColumnHeader>
        <ColumnHeader class="number optional">State entries</ColumnHeader>
      </TableHeaderRow>
      <tbody role="rowgroup">
        {items.map((item) => (
          <Key key={`${item.service} ${item.scope} ${item.key}`} item={item} now={now} />
        ))}
      </tbody>
    </table>
  );
}

function Key({ item, now }: { readonly item: ObjectInfo; readonly now: number }): JSX.Element {
  const { service, key, scope, heldBy, heldSince = "", lockedBy, queued, entries, lists } = item;
  return (
    <tr role="row">
      <TableCell class="of">
        <a class="name" href={hrefTo([...PATH, service, key], { scope })}>
          <span class="target" dir="ltr">
            <SafeText>{service}</SafeText>
            <i>/</i>
            <SafeText>{key}</SafeText>
          </span>
        </a>
        <ScopeLabel scope={scope} />
      </TableCell>
      <TableCell class="why wide">
        {heldBy === undefined || lockedBy === undefined ? (
          <span class="soft">Not locked</span>
        ) : (
          <>
            <StatusIcon {...waitReasonBadge("key")} />{" "}
            <LabelLink href={hrefTo(["invocations", lockedBy])} text={heldBy} /> for{" "}
            {formatElapsed(now - Date.parse(heldSince))}
          </>
        )}
      </TableCell>
      <TableCell class="number long" data-label="Waiting">
        {queued === 0 ? "" : formatCount(queued)}
      </TableCell>
      <TableCell class="number optional">{formatCount(entries + (lists ?? 0))}</TableCell>
    </tr>
  );
}
