/** Lists all schedules, each with its next occurrence and last outcome. */
import type { ScheduleInfo } from "@holdfast/client";
import { scheduleStatusText, scheduleTargetText, scheduleTimingText } from "@holdfast/protocol";
import {
  Badge,
  EmptyState,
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
import { useState } from "preact/hooks";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { ScheduleForm } from "./schedule-form.tsx";
import { OccurrenceBadge, SCHEDULE_BADGES } from "./schedule-status.tsx";

const EVERY_MS = 2_000;

export function SchedulesPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { admin } = useSession();
  const { prefix, missed, cursor } = query;
  const filter = {
    ...(prefix === undefined ? {} : { prefix }),
    ...(cursor === undefined ? {} : { cursor }),
    missed: missed !== undefined,
  };
  const response = useFetch(() => admin.schedules.list(filter), [prefix, missed, cursor], EVERY_MS);
  const [isAdding, setIsAdding] = useState(false);
  const mayAct = useHasMinRole("operator");
  const { value: page, at = 0 } = response;
  if (page === undefined)
    return loadingPage(response, { title: "Schedules", failed: "Could not load schedules" });
  const isPart = [prefix, missed, cursor].some((provided) => provided !== undefined);
  return (
    <ConsolePage
      title="Schedules"
      summary={summarize(page.items, isPart, page.nextCursor !== undefined)}
      actions={
        mayAct &&
        !isAdding && (
          <button class="main" onClick={() => setIsAdding(true)}>
            Add a schedule…
          </button>
        )
      }
      commands={{
        cli: [
          "schedules",
          "list",
          ...(prefix === undefined ? [] : [prefix]),
          ...(filter.missed ? ["--missed"] : []),
        ],
        path: `/schedules${toQueryString({ prefix, missed, cursor })}`,
      }}
    >
      {isAdding ? <ScheduleForm onCancel={() => setIsAdding(false)} /> : <Search query={query} />}
      {page.items.length === 0 && !isAdding && (
        <EmptyState icon="calendar" title={isPart ? "No schedules match this search" : "No schedules yet"}>
          {isPart ? (
            <a href={hrefTo(["schedules"])}>Clear the search</a>
          ) : (
            "A schedule calls a handler at regular times. Add one here, or declare it in your code."
          )}
        </EmptyState>
      )}
      <ul class="lines schedules">
        {page.items.map((info) => (
          <Line key={info.name} info={info} now={at} />
        ))}
      </ul>
      {page.nextCursor !== undefined && (
        <p class="actions">
          <a href={hrefTo(["schedules"], { prefix, missed, cursor: page.nextCursor })}>Next page</a>
        </p>
      )}
    </ConsolePage>
  );
}

function summarize(items: readonly ScheduleInfo[], isPart: boolean, hasMore: boolean): string {
  if (items.length === 0) return isPart ? "No matching schedules" : "No schedules";
  const missed = items.filter(({ times: [last] }) => last?.outcome === "missed").length;
  const paused = items.filter(({ status }) => status === "paused").length;
  return [
    `${formatCount(items.length)}${hasMore ? "+ schedules" : items.length === 1 ? " schedule" : " schedules"}`,
    ...(missed > 0 ? [`${missed} missed ${missed === 1 ? "its" : "their"} last occurrence`] : []),
    ...(paused > 0 ? [`${paused} paused`] : []),
  ].join(", ");
}

function Search({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const search = (event: SubmitEvent): void => {
    navigate(["schedules"], {
      prefix: formValue(event, "prefix") || undefined,
      missed: formValue(event, "missed") || undefined,
    });
  };
  return (
    <Form class="filters" role="search" onSubmit={search}>
      <input
        name="prefix"
        aria-label="Name prefix"
        placeholder="Name prefix"
        autocomplete="off"
        defaultValue={query["prefix"]}
      />
      <label>
        <input type="checkbox" name="missed" value="true" defaultChecked={query["missed"] !== undefined} />{" "}
        Has missed occurrences
      </label>
      <button>Search</button>
    </Form>
  );
}

function Line({ info, now }: { readonly info: ScheduleInfo; readonly now: number }): JSX.Element {
  const {
    name,
    status,
    next: [next],
    times: [last],
  } = info;
  return (
    <li>
      <div class="schedule">
        <Badge {...SCHEDULE_BADGES[status]} />
        <LabelLink class="name" href={hrefTo(["schedules", name])} text={name} />
        <code>
          <SafeText>{scheduleTimingText(info)}</SafeText>
        </code>
        {status === "active" && next !== undefined ? (
          <span>
            next run <TimestampLabel at={next} now={now} />
          </span>
        ) : (
          <span>
            <SafeText>{scheduleStatusText(info)}</SafeText>
          </span>
        )}
      </div>
      <span class="more">
        <SafeText>{scheduleTargetText(info)}</SafeText>
        {info.warnings !== undefined && <b> · has a warning</b>}
        {last !== undefined && (
          <>
            {" · "}
            <TimestampLabel at={last.lastDue ?? last.due} now={now} /> <OccurrenceBadge time={last} />
          </>
        )}
      </span>
    </li>
  );
}
