/** The list of invocations. Its filters, sort order and page are stored in the URL. */
import type { InvocationSummary, Page as ListPage } from "@holdfast/client";
import {
  INVOCATION_SORTS,
  countNoun,
  toSingleLine,
  parseTagFilter,
  truncateText,
  escapeLine,
  pickTagColumns,
  getTag,
  defaultSortDirection,
  type InvocationSort,
  GROUP_BY_TAG_PREFIX,
} from "@holdfast/protocol";
import {
  Badge,
  EmptyState,
  errorText,
  navigate,
  hrefTo,
  SafeText,
  formatElapsed,
  formatTime,
} from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { TimestampLabel, shortenToUniquePrefixes, TargetLabel } from "../components/inline-labels.tsx";
import { invocationBadge, waitOrFailureText } from "../components/invocation-badges.ts";
import { ColumnHeader, TableCell, TableHeaderRow } from "../components/list-table.tsx";
import { ConsolePage } from "../components/page-layout.tsx";
import { TagLink, TopTagValuesList } from "../components/tags.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { useBulkAction } from "../jobs/use-bulk-action.tsx";
import { RepairButton } from "../remediation/remediation-buttons.tsx";
import { useSession } from "../session/session.ts";
import { useFetch, type FetchState } from "../session/use-fetch.ts";
import { FilterBar } from "./filter-bar.tsx";
import { ListKeyboardShortcuts } from "./list-keyboard-shortcuts.tsx";
import {
  toInvocationListApiPath,
  callListCliArgs,
  toApiCallFilter,
  toCallListOptions,
  readInvocationListQuery,
  callListUrlQuery,
  type CallListFilters,
  type CallListQuery,
} from "./list-query.ts";
import { toInvocationListSql } from "./list-sql.ts";
import { SavedFiltersBar } from "./saved-filters-bar.tsx";
import { BulkSelectionBar, type RowSelection } from "./selection-bar.tsx";

const PATH = ["invocations"];
const NONE: RowSelection = new Set();
const SORT_NAMES: Readonly<Record<InvocationSort, string>> = {
  created: "Created",
  duration: "Duration",
  start: "Scheduled start",
  reason: "Reason",
  service: "Service",
  handler: "Handler",
  status: "Status",
  deployment: "Deployment",
};
/**
 * The status to which each of these sort orders restricts the list. Invocations with other statuses have no value to sort
 * by.
 */
const ONLY_STATUS: Partial<Record<InvocationSort, string>> = { duration: "completed", start: "scheduled" };
const DIRECTION_NAMES = {
  created: { desc: "newest first", asc: "oldest first" },
  duration: { desc: "longest first", asc: "shortest first" },
  text: { desc: "Z to A", asc: "A to Z" },
} as const;

function useInvocations(list: CallListQuery) {
  const { admin } = useSession();
  const { filters, sort } = list;
  const requested = JSON.stringify(list);
  const page = useFetch(
    async () => ({ ...(await admin.invocations.list(toCallListOptions(list, Date.now()))), requested }),
    [requested],
  );
  // The previous request's rows stay visible until new ones arrive, but their cursor is not valid for the new query.
  const nextCursor = page.value?.requested === requested ? page.value.nextCursor : undefined;
  const byStatus = useFetch(
    () => admin.invocations.count("status", toApiCallFilter(filters, Date.now())),
    [JSON.stringify(filters)],
  );
  const services = useFetch(() => admin.services.list(), []);

  const total = byStatus.value?.items
    .filter(({ status }) => (ONLY_STATUS[sort] ?? status) === status)
    .reduce((sum, { count }) => sum + count, 0);
  const refresh = (): void => {
    page.refetch();
    byStatus.refetch();
  };
  const isCounting = total === undefined && byStatus.isSlow;
  return { requested, page, nextCursor, total, isCounting, services: services.value ?? [], refresh };
}

export function InvocationList({ query }: { readonly query: Readonly<Record<string, string>> }): JSX.Element {
  const list = readInvocationListQuery(query);
  const { filters, sort, cursor } = list;
  const { requested, page, nextCursor, total, isCounting, services, refresh } = useInvocations(list);
  const show = (change: Partial<CallListQuery>): void =>
    navigate(PATH, callListUrlQuery({ ...list, cursor: undefined, ...change }));
  const [selection, setSelection] = useState(NONE);
  // Clear the selection when the query changes, because a selection refers either to the visible rows or to all matches of
  // the query.
  useEffect(() => setSelection(NONE), [requested]);
  const bulk = useBulkAction(refresh);
  // The server has accepted an action on the selection.
  useEffect(() => {
    if (bulk.jobId !== undefined) setSelection(NONE);
  }, [bulk.jobId]);
  const status = ONLY_STATUS[sort];
  const pageLink = (at: string | undefined): string =>
    hrefTo(PATH, callListUrlQuery({ ...list, cursor: at }));

  return (
    <ConsolePage
      title="Invocations"
      summary={summarize(total, isCounting)}
      actions={<ListActions filters={filters} page={page} onRefresh={refresh} />}
      commands={{
        cli: callListCliArgs(list),
        path: toInvocationListApiPath(list, Date.now()),
        sql: toInvocationListSql(list),
      }}
    >
      <SavedFiltersBar list={list} />
      <Tools>
        <FilterBar
          filters={filters}
          services={services.map(({ name }) => name)}
          onChange={(changed) => show({ filters: changed })}
        />
        <SortBy list={list} onSort={show} />
        <CountsByTag names={pickTagColumns(page.value?.items ?? [])} filters={filters} />
      </Tools>
      {page.error !== undefined && <ErrorAlert text={errorText(page.error)} />}
      {page.value !== undefined && page.value.items.length > 0 && (
        <Table
          page={page.value}
          list={list}
          now={page.at ?? 0}
          onSort={show}
          selection={selection}
          onSelect={setSelection}
        />
      )}
      {page.value?.items.length === 0 && <Empty filters={filters} isLater={cursor !== undefined} />}
      <BulkSelectionBar
        selection={selection}
        onChange={setSelection}
        items={page.value?.items ?? []}
        total={total}
        filter={toApiCallFilter(status === undefined ? filters : { ...filters, status }, Date.now())}
        bulk={bulk}
        onRepaired={refresh}
      />
      {bulk.view}
      <PageLinks
        first={cursor === undefined ? undefined : pageLink(undefined)}
        next={nextCursor === undefined ? undefined : pageLink(nextCursor)}
      />
      <ListKeyboardShortcuts />
    </ConsolePage>
  );
}

type PageLinksProps = { readonly first: string | undefined; readonly next: string | undefined };

function PageLinks({ first, next }: PageLinksProps): JSX.Element {
  return (
    <p class="pages">
      {first !== undefined && (
        <a class="button" href={first}>
          First page
        </a>
      )}
      {next !== undefined && (
        <a class="button" href={next}>
          Next page
        </a>
      )}
    </p>
  );
}

type ListActionsProps = RefreshProps & { readonly filters: CallListFilters };

function ListActions({ filters, page, onRefresh }: ListActionsProps): JSX.Element {
  // A repair supports only these filters. Its dialog lists the ones that apply.
  const { service, handler, key, createdAfter: since = "1h", createdBefore: until = "" } = filters;
  const selection = {
    ...(service && { service }),
    ...(handler && { handler }),
    ...(key !== undefined && { key }),
  };
  return (
    <>
      <RepairButton selection={selection} period={{ since, until }} onDone={onRefresh}>
        Repair a period…
      </RepairButton>
      <Refresh page={page} onRefresh={onRefresh} />
    </>
  );
}

type RefreshProps = { readonly page: FetchState<unknown>; readonly onRefresh: () => void };

function Refresh({ page: { at, isSlow }, onRefresh }: RefreshProps): JSX.Element {
  return (
    <>
      <button onClick={onRefresh}>Refresh</button>
      <small role="status">{isSlow ? "Loading…" : at !== undefined && `As of ${formatTime(at, at)}`}</small>
    </>
  );
}

type ToolsProps = { readonly children: ComponentChildren };

/** The filters and the sort order. On a phone, a button shows and hides them. */
function Tools({ children }: ToolsProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <div class={isOpen ? "list-tools open" : "list-tools"}>
      <button aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
        Filter and sort
      </button>
      {children}
    </div>
  );
}

function summarize(total: number | undefined, isSlow: boolean): string {
  if (total === undefined) return isSlow ? "Counting invocations…" : "Loading…";
  return countNoun(total, "invocation");
}

type EmptyProps = { readonly filters: CallListFilters; readonly isLater: boolean };

function Empty({ filters, isLater }: EmptyProps): JSX.Element {
  if (isLater || Object.keys(filters).length > 0) {
    return (
      <EmptyState
        icon="search"
        title={isLater ? "This page no longer has any invocations" : "No invocations match these filters"}
      >
        Completed invocations are listed only while they are retained.{" "}
        <a href={hrefTo(PATH)}>Clear filters</a>
      </EmptyState>
    );
  }
  return (
    <EmptyState icon="activity" title="No invocations yet" command="holdfast call SERVICE/HANDLER">
      Call a handler from the <a href={hrefTo(["services"])}>page of its service</a>, or from a terminal.
    </EmptyState>
  );
}

type TableProps = {
  readonly page: ListPage<InvocationSummary>;
  readonly list: CallListQuery;
  readonly now: number;
  readonly onSort: (change: Pick<CallListQuery, "sort" | "order">) => void;
  readonly selection: RowSelection;
  readonly onSelect: (selection: RowSelection) => void;
};

function Table({ page: { items }, list, now, onSort, selection, onSelect }: TableProps): JSX.Element {
  const ids = shortenToUniquePrefixes(items.map(({ id }) => id));
  const tags = pickTagColumns(items);
  const isSelected = (id: string): boolean => selection === "all" || selection.has(id);
  const isAll = items.every(({ id }) => isSelected(id));
  const select = (some: readonly string[], isChecked: boolean): void => {
    const before = selection === "all" ? items.map(({ id }) => id) : [...selection];
    const others = before.filter((id) => !some.includes(id));
    onSelect(new Set(isChecked ? [...others, ...some] : others));
  };
  const heading = (sort: InvocationSort, text: string): JSX.Element => (
    <SortedHeading sort={sort} text={text} list={list} onSort={onSort} />
  );
  return (
    <table class="list invocation-table" role="table" aria-label="Invocations">
      <TableHeaderRow>
        <ColumnHeader class="choice">
          <input
            type="checkbox"
            aria-label="Select all on this page"
            checked={isAll}
            onChange={() =>
              select(
                items.map(({ id }) => id),
                !isAll,
              )
            }
          />
        </ColumnHeader>
        {heading("reason", "Status")}
        {heading("service", "Target")}
        {tags.map((name) => (
          <ColumnHeader key={name}>{name}</ColumnHeader>
        ))}
        <ColumnHeader>Details</ColumnHeader>
        {heading("duration", "Duration")}
        {heading("created", "Created")}
        <ColumnHeader class="optional">ID</ColumnHeader>
      </TableHeaderRow>
      <tbody role="rowgroup">
        {items.map((summary, index) => (
          <Row
            key={summary.id}
            summary={summary}
            tags={tags}
            filters={list.filters}
            shortId={ids[index] ?? summary.id}
            now={now}
            isSelected={isSelected(summary.id)}
            onSelect={(isChecked) => select([summary.id], isChecked)}
          />
        ))}
      </tbody>
    </table>
  );
}

/** The sort control. It is needed for sort orders that have no column header, and on phones, where the table has no headers. */
function SortBy({ list: { sort, order }, onSort }: Pick<TableProps, "list" | "onSort">): JSX.Element {
  return (
    <p class="sort-by">
      <label>
        Sorted by{" "}
        <select
          value={sort}
          onChange={({ currentTarget }) => {
            const chosen = currentTarget.value as InvocationSort;
            onSort({ sort: chosen, order: defaultSortDirection(chosen) });
          }}
        >
          {INVOCATION_SORTS.map((each) => (
            <option key={each} value={each}>
              {SORT_NAMES[each]}
            </option>
          ))}
        </select>
      </label>{" "}
      {sort === "start" ? (
        "soonest first"
      ) : (
        <button onClick={() => onSort({ sort, order: order === "desc" ? "asc" : "desc" })}>
          {DIRECTION_NAMES[sort === "created" || sort === "duration" ? sort : "text"][order]}
        </button>
      )}
    </p>
  );
}

type SortedHeadingProps = Pick<TableProps, "list" | "onSort"> & {
  readonly sort: InvocationSort;
  readonly text: string;
};

function SortedHeading({ sort, text, list, onSort }: SortedHeadingProps): JSX.Element {
  const isSorted = list.sort === sort;
  const isDown = list.order === "desc";
  return (
    <ColumnHeader
      class={sort === "created" || sort === "duration" ? "number" : undefined}
      aria-sort={isSorted ? (isDown ? "descending" : "ascending") : undefined}
    >
      <button
        onClick={() =>
          onSort({ sort, order: isSorted ? (isDown ? "asc" : "desc") : defaultSortDirection(sort) })
        }
      >
        {text}
        <span aria-hidden="true">{isSorted ? (isDown ? " ↓" : " ↑") : ""}</span>
      </button>
    </ColumnHeader>
  );
}

type RowProps = {
  readonly summary: InvocationSummary;
  readonly tags: readonly string[];
  readonly filters: CallListFilters;
  readonly shortId: string;
  readonly now: number;
  readonly isSelected: boolean;
  readonly onSelect: (isChecked: boolean) => void;
};

function Row({ summary, tags, filters, shortId, now, isSelected, onSelect }: RowProps): JSX.Element {
  const { id, target, createdAt, completedAt } = summary;
  const state = invocationBadge(summary);
  const note = waitOrFailureText(summary);
  const ended = completedAt === undefined ? now : Date.parse(completedAt);
  return (
    <tr role="row">
      <TableCell class="choice">
        <input
          type="checkbox"
          aria-label={`Select ${escapeLine(target)}, ${shortId}`}
          checked={isSelected}
          onChange={() => onSelect(!isSelected)}
        />
      </TableCell>
      <TableCell class="state">
        <Badge {...state} />
      </TableCell>
      <TableCell class="of">
        <a class="name" href={hrefTo([...PATH, id])}>
          <TargetLabel of={summary} />
        </a>
      </TableCell>
      {tags.map((name) => {
        const value = getTag(summary.tags, name);
        return (
          <TableCell key={name} class="tag" data-label={name}>
            {value !== undefined && (
              <TagLink
                name={name}
                value={value}
                query={filters}
                others={parseTagFilter(filters.tags ?? "")}
              />
            )}
          </TableCell>
        );
      })}
      <TableCell class="why wide" title={note}>
        {/* The column is narrow, and the error matters more than the number of attempts. */}
        <SafeText>
          {summary.reason?.kind === "retry" && summary.lastFailure !== undefined
            ? toSingleLine(truncateText(summary.lastFailure.message, 500))
            : note}
        </SafeText>
      </TableCell>
      <TableCell class="number long">{formatElapsed(ended - Date.parse(createdAt))}</TableCell>
      <TableCell class="number created">
        <TimestampLabel at={createdAt} now={now} />
      </TableCell>
      <TableCell class="id optional">
        <code>{shortId}</code>
      </TableCell>
    </tr>
  );
}

const VALUES_SHOWN = 20;

type CountsByTagProps = { readonly names: readonly string[]; readonly filters: CallListFilters };

/**
 * Counts the listed invocations by tag. The count runs only when the user asks for it, because the server has to read every
 * matching invocation.
 */
function CountsByTag({ names, filters }: CountsByTagProps): JSX.Element | null {
  const { admin } = useSession();
  const requested = JSON.stringify(filters);
  const [result, setResult] = useState<{ readonly requested: string; readonly what: JSX.Element | string }>();
  if (names.length === 0) return null;

  const count = async (name: string): Promise<void> => {
    const counting = { requested, what: "Counting…" };
    setResult(counting);
    const what = await admin.invocations
      .count(`${GROUP_BY_TAG_PREFIX}${name}`, toApiCallFilter(filters, Date.now()))
      .then(({ distinct = 0, items }) => {
        const top = items.flatMap(({ value, count }) => (value === undefined ? [] : { value, count }));
        const values = { distinct, top: top.slice(0, VALUES_SHOWN) };
        return (
          <TopTagValuesList
            name={name}
            values={values}
            query={filters}
            others={parseTagFilter(filters.tags ?? "")}
          />
        );
      }, errorText);
    setResult((last) => (last === counting ? { requested, what } : last));
  };
  return (
    <p class="by-tag">
      {names.map((name) => (
        <>
          <button onClick={() => void count(name)}>Count by {name}</button>{" "}
        </>
      ))}
      <span role="status">{result?.requested === requested && result.what}</span>
    </p>
  );
}
