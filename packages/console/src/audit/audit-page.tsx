/** The audit log page, which shows who changed what and why. Its filters are stored in the URL. */

import type { AuditEntry, AuditFilter, Page as ListPage } from "@holdfast/client";
import { auditActionText, countNoun, DAY, HOUR } from "@holdfast/protocol";
import {
  EmptyState,
  errorText,
  formValue,
  Form,
  formatCount,
  navigate,
  hrefTo,
  type UiRoute,
  LabelLink,
  toQueryString,
  SafeText,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage } from "../components/page-layout.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

type AuditQuery = {
  readonly name?: string;
  readonly action?: string;
  readonly contains?: string;
  /** One of `AUDIT_PERIODS`. */
  readonly since?: string;
};

/** The selectable periods. Each value is a duration that the CLI also accepts. */
const AUDIT_PERIODS = [
  { value: "1h", text: "Last hour", ms: HOUR },
  { value: "1d", text: "Last 24 hours", ms: DAY },
  { value: "7d", text: "Last 7 days", ms: 7 * DAY },
] as const;

function readAuditQuery(query: UiRoute["query"]): AuditQuery & { readonly cursor?: string } {
  const { name, action, contains, cursor } = query;
  const since = AUDIT_PERIODS.find(({ value }) => value === query["since"])?.value;
  const entries = Object.entries({ name, action, contains, since, cursor });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function auditCliArgs({ name, action, contains, since }: AuditQuery): readonly string[] {
  const options = [
    ...(name === undefined ? [] : [`--name=${name}`]),
    ...(action === undefined ? [] : [`--action=${action}`]),
    ...(since === undefined ? [] : [`--after=${since}`]),
  ];
  if (contains === undefined) return ["audit", ...options];
  return ["audit", ...options, ...(contains.startsWith("-") ? ["--"] : []), contains];
}

const PATH = ["audit"];
const EVERY_MS = 10_000;

export function AuditLogPage({ query }: { readonly query: Readonly<Record<string, string>> }): JSX.Element {
  const { admin } = useSession();
  const requested = readAuditQuery(query);
  const { cursor, ...chosen } = requested;
  const filter = (now: number): AuditFilter => toFilter(chosen, now);
  const response = useFetch(
    () => admin.audit({ ...filter(Date.now()), ...(cursor === undefined ? {} : { cursor }) }),
    [JSON.stringify(requested)],
    EVERY_MS,
  );
  const { value, error, at = 0 } = response;
  const isFiltered = Object.keys(chosen).length > 0;
  const commands = {
    cli: auditCliArgs(chosen),
    path: `/audit${toQueryString({ ...filter(at) })}`,
  };
  return (
    <ConsolePage title="Audit log" summary={summarize(value, isFiltered, cursor)} commands={commands}>
      <Filters key={JSON.stringify(chosen)} chosen={chosen} />
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {value?.items.length === 0 && (
        <EmptyState icon="audit" title="No entries">
          {isFiltered
            ? "Select a longer time range, or clear the filters."
            : "Changes that operators make through the console, the CLI or the API appear here."}
        </EmptyState>
      )}
      {value !== undefined && value.items.length > 0 && <AuditEntryListView entries={value.items} now={at} />}
      <p class="pages">
        {cursor !== undefined && <a href={hrefTo(PATH, chosen)}>Newest</a>}
        {value?.nextCursor !== undefined && (
          <a href={hrefTo(PATH, { ...chosen, cursor: value.nextCursor })}>Older</a>
        )}
      </p>
    </ConsolePage>
  );
}

function toFilter({ since, ...filter }: AuditQuery, now: number): AuditFilter {
  const ms = AUDIT_PERIODS.find(({ value }) => value === since)?.ms;
  return { ...filter, ...(ms === undefined ? {} : { after: new Date(now - ms).toISOString() }) };
}

function summarize(
  page: ListPage<AuditEntry> | undefined,
  isFiltered: boolean,
  cursor: string | undefined,
): string {
  if (page === undefined) return "Loading…";
  const { items, nextCursor } = page;
  if (items.length === 0) return isFiltered ? "No matching changes" : "No changes yet";
  if (cursor !== undefined) return "Earlier changes";
  if (nextCursor !== undefined) return `Latest ${formatCount(items.length)} changes`;
  return countNoun(items.length, "change");
}

function Filters({ chosen }: { readonly chosen: AuditQuery }): JSX.Element {
  const submit = (event: SubmitEvent): void => {
    const provided = (name: string): string | undefined => formValue(event, name) || undefined;
    const since = provided("since");
    navigate(PATH, { name: provided("name"), contains: provided("contains"), action: chosen.action, since });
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
        {AUDIT_PERIODS.map(({ value, text }) => (
          <option key={value} value={value} selected={value === chosen.since}>
            {text}
          </option>
        ))}
      </select>
      <button>Filter</button>
      {Object.keys(chosen).length > 0 && <a href={hrefTo(PATH)}>Clear filters</a>}
    </Form>
  );
}

type EntriesProps = { readonly entries: readonly AuditEntry[]; readonly now: number };

export function AuditEntryListView({ entries, now }: EntriesProps): JSX.Element {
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
  const unnamedActor = from === undefined ? "The server" : "An anonymous user";
  const link =
    invocationId !== undefined
      ? ["invocations", invocationId]
      : jobId !== undefined
        ? ["jobs", jobId]
        : undefined;
  return (
    <li>
      <span class="time">
        <TimestampLabel at={at} now={now} />
      </span>
      <span>
        <strong>{name === undefined ? unnamedActor : <SafeText>{name}</SafeText>}</strong>{" "}
        {auditActionText(action)}{" "}
        {link === undefined ? <SafeText>{target}</SafeText> : <LabelLink href={hrefTo(link)} text={target} />}
        {(detail ?? value) !== undefined && (
          <SafeText>{`: ${[detail, value].filter((text) => text !== undefined).join(": ")}`}</SafeText>
        )}
        {reason !== undefined && (
          <span class="reason">
            <SafeText>{reason}</SafeText>
          </span>
        )}
        <span class="more">
          {role}
          {from !== undefined && ` from ${from}`}
          {outcome !== "done" && <SafeText>{`: ${outcome}`}</SafeText>}
        </span>
      </span>
    </li>
  );
}
