/** The audit log page, which shows who changed what and why. Its filters are stored in the URL. */

import type { AuditEntry, AuditFilter, Page as ListPage } from "@holdfast/client";
import { auditActionText, counted } from "@holdfast/protocol";
import {
  EmptyState,
  errorText,
  fieldOf,
  Form,
  goTo,
  linkTo,
  Name,
  queryText,
  shownCount,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { Page } from "../frame/page.tsx";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { Moment } from "../parts/names.tsx";
import { auditWords, PERIODS, readAuditQuery, type AuditQuery } from "./audit-query.ts";

const PATH = ["audit"];
const EVERY_MS = 10_000;

export function AuditPage({ query }: { readonly query: Readonly<Record<string, string>> }): JSX.Element {
  const { admin } = useSession();
  const asked = readAuditQuery(query);
  const { cursor, ...chosen } = asked;
  const filter = (now: number): AuditFilter => filterOf(chosen, now);
  const {
    value,
    error,
    at = 0,
  } = useAnswer(
    () => admin.audit({ ...filter(Date.now()), ...(cursor === undefined ? {} : { cursor }) }),
    [JSON.stringify(asked)],
    EVERY_MS,
  );
  const isFiltered = Object.keys(chosen).length > 0;
  const same = {
    cli: auditWords(chosen),
    path: `/audit${queryText({ ...filter(at) })}`,
  };
  return (
    <Page title="Audit log" summary={summaryOf(value, isFiltered, cursor)} same={same}>
      <Filters key={JSON.stringify(chosen)} chosen={chosen} />
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {value?.items.length === 0 && (
        <EmptyState icon="audit" title="No entries">
          {isFiltered
            ? "Select a longer time range, or clear the filters."
            : "Changes that operators make through the console, the CLI or the API appear here."}
        </EmptyState>
      )}
      {value !== undefined && value.items.length > 0 && <AuditEntries entries={value.items} now={at} />}
      <p class="pages">
        {cursor !== undefined && <a href={linkTo(PATH, chosen)}>Newest</a>}
        {value?.nextCursor !== undefined && (
          <a href={linkTo(PATH, { ...chosen, cursor: value.nextCursor })}>Older</a>
        )}
      </p>
    </Page>
  );
}

function filterOf({ since, ...filter }: AuditQuery, now: number): AuditFilter {
  const ms = PERIODS.find(({ value }) => value === since)?.ms;
  return { ...filter, ...(ms === undefined ? {} : { after: new Date(now - ms).toISOString() }) };
}

function summaryOf(
  page: ListPage<AuditEntry> | undefined,
  isFiltered: boolean,
  cursor: string | undefined,
): string {
  if (page === undefined) return "Loading…";
  const { items, nextCursor } = page;
  if (items.length === 0) return isFiltered ? "No matching changes" : "No changes yet";
  if (cursor !== undefined) return "Earlier changes";
  if (nextCursor !== undefined) return `Latest ${shownCount(items.length)} changes`;
  return counted(items.length, "change");
}

function Filters({ chosen }: { readonly chosen: AuditQuery }): JSX.Element {
  const submit = (event: SubmitEvent): void => {
    const given = (name: string): string | undefined => fieldOf(event, name) || undefined;
    const since = given("since");
    goTo(PATH, { name: given("name"), contains: given("contains"), action: chosen.action, since });
  };
  return (
    <Form class="filters" onSubmit={submit}>
      <input name="name" aria-label="User" placeholder="User" defaultValue={chosen.name} autocomplete="off" />
      <input
        name="contains"
        aria-label="Target, ID or reason"
        placeholder="Target, ID or reason"
        defaultValue={chosen.contains}
        autocomplete="off"
      />
      <select name="since" aria-label="Time range">
        <option value="">All time</option>
        {PERIODS.map(({ value, text }) => (
          <option key={value} value={value} selected={value === chosen.since}>
            {text}
          </option>
        ))}
      </select>
      <button>Filter</button>
      {Object.keys(chosen).length > 0 && <a href={linkTo(PATH)}>Clear filters</a>}
    </Form>
  );
}

type EntriesProps = { readonly entries: readonly AuditEntry[]; readonly now: number };

export function AuditEntries({ entries, now }: EntriesProps): JSX.Element {
  return (
    <ol class="lines audit">
      {entries.map((entry) => (
        <Entry key={entry.id} entry={entry} now={now} />
      ))}
    </ol>
  );
}

function Entry({ entry, now }: { readonly entry: AuditEntry; readonly now: number }): JSX.Element {
  const { at, name, role, from, action, target, detail, value, invocationId, jobId, outcome, reason } = entry;
  const link =
    invocationId !== undefined
      ? ["invocations", invocationId]
      : jobId !== undefined
        ? ["jobs", jobId]
        : undefined;
  return (
    <li>
      <span class="time">
        <Moment at={at} now={now} />
      </span>
      <span>
        <strong>
          {name === undefined ? from === undefined ? "The server" : "An anonymous user" : <Name>{name}</Name>}
        </strong>{" "}
        {auditActionText(action)}{" "}
        {link === undefined ? <Name>{target}</Name> : <a href={linkTo(link)}>{<Name>{target}</Name>}</a>}
        {(detail ?? value) !== undefined && (
          <Name>{`: ${[detail, value].filter((text) => text !== undefined).join(": ")}`}</Name>
        )}
        {reason !== undefined && (
          <span class="reason">
            <Name>{reason}</Name>
          </span>
        )}
        <span class="more">
          {role}
          {from !== undefined && ` from ${from}`}
          {outcome !== "done" && <Name>{`: ${outcome}`}</Name>}
        </span>
      </span>
    </li>
  );
}
