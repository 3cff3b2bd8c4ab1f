/** The invocation details page. Shows why the invocation is waiting, the available actions, and its history. */

import type { InvocationDetail } from "@holdfast/client";
import {
  countNoun,
  isUnlimitedTime,
  TIME_SPENT_LABELS,
  BREAKDOWN_ENTRIES_MAX,
  capitalize,
  timeSpent,
  type TimeSpentKind,
  parseDuration,
  parseInstant,
  type Duration,
} from "@holdfast/protocol";
import {
  CopyButton,
  DetailList,
  type DetailRow,
  formatCount,
  formatElapsed,
  linkTo,
  MessageText,
  type Route,
  Tabs,
  TextLink,
  UserText,
  type BarFill,
  fieldValue,
  Form,
  formatTime,
  TextInput,
  useConfirmation,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { AuditEntries } from "../audit/audit-page.tsx";
import { DeploymentName } from "../components/deployment-name.tsx";
import { FailureText } from "../components/failure-text.tsx";
import { Timestamp, ShortId, TargetLabel } from "../components/inline-labels.tsx";
import { invocationBadge, statusText } from "../components/invocation-badges.ts";
import { InvocationValues } from "../components/invocation-values.tsx";
import { Page, placeholderPage } from "../components/page.tsx";
import { BarWithLegend } from "../components/stacked-bar.tsx";
import { TagLink } from "../components/tags.tsx";
import { ErrorMessage, useAsyncAction } from "../components/use-async-action.tsx";
import { InvocationDecisions } from "../decisions/decisions-page.tsx";
import { UpcomingPromises } from "../decisions/upcoming-promises.tsx";
import { BlockerChain, SlotHolders } from "../objects/blockers.tsx";
import { useSession, useHasRole } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { InvocationActions } from "./actions.tsx";
import { CallTree } from "./call-tree.tsx";
import { isFailingStep } from "./journal-rows.ts";
import { StepExecutions, Journal } from "./journal.tsx";
import { RestartDialog, type RestartRequest } from "./restart-dialog.tsx";
import { useJournalEntries } from "./use-journal-entries.ts";

/** The refresh interval. It is short so that the user can watch the invocation make progress. */
const EVERY_MS = 400;
const AUDIT_ENTRIES_SHOWN = 10;

const CRUMBS = [{ name: "Invocations", href: linkTo(["invocations"]) }];

type InvocationPageProps = { readonly id: string; readonly query: Route["query"] };

export function InvocationPage({ id, query }: InvocationPageProps): JSX.Element {
  const { admin } = useSession();
  const [restart, setRestart] = useState<RestartRequest>();
  const response = useFetch(() => admin.invocations.get(id), [id], EVERY_MS, id);
  const { value, at = 0, refetch } = response;
  if (value === undefined)
    return placeholderPage(response, {
      title: id,
      heading: "Invocation",
      crumbs: CRUMBS,
      failed: "Could not load the invocation",
    });
  const path = `/invocations/${value.id}`;
  return (
    <Page
      title={value.target}
      crumbs={[...CRUMBS, { name: value.service, href: linkTo(["invocations"], { service: value.service }) }]}
      heading={<TargetLabel of={value} />}
      state={invocationBadge(value)}
      summary={<MessageText>{summarize(value)}</MessageText>}
      commands={{
        cli: ["invocations", "describe", value.id],
        path,
        sql: `SELECT "index", entry_type, name, completed, appended_at FROM sys_journal WHERE id = '${value.id}' ORDER BY "index"`,
      }}
    >
      <InvocationActions detail={value} onDone={refetch} onRestart={setRestart} />
      {restart !== undefined && (
        <RestartDialog detail={value} requested={restart} onClose={() => setRestart(undefined)} />
      )}
      {value.status === "scheduled" && <RescheduleForm detail={value} onDone={refetch} />}
      <Failure detail={value} />
      <InvocationValues key={value.id} detail={value} />
      <InvocationDecisions decisions={value.decisions ?? []} invocation={value} onDone={refetch} />
      {value.blockedBy !== undefined && <BlockerChain by={value.blockedBy} />}
      {value.slotHolders !== undefined && <SlotHolders holders={value.slotHolders} />}
      <DetailList rows={detailRows(value, at)} />
      <History detail={value} now={at} showsTree={query["view"] === "tree"} onRestart={setRestart} />
      {value.hasPromises === true && <UpcomingPromises detail={value} onDone={refetch} />}
      <AuditLog detail={value} now={at} />
    </Page>
  );
}

type HistoryProps = {
  readonly detail: InvocationDetail;
  readonly now: number;
  readonly showsTree: boolean;
  readonly onRestart: (restart: RestartRequest) => void;
};

/** Shows the invocation's own journal, or the call tree that it belongs to. */
function History({ detail, now, showsTree, onRestart }: HistoryProps): JSX.Element {
  const path = ["invocations", detail.id];
  const tabs = [
    { name: "Journal", href: linkTo(path), isCurrent: !showsTree },
    { name: "Call tree", href: linkTo(path, { view: "tree" }), isCurrent: showsTree },
  ];
  return (
    <>
      <Tabs label="Views" tabs={tabs}>
        <a class="soft" href={linkTo([...path, "compare"])}>
          Compare…
        </a>
      </Tabs>
      {showsTree ? (
        <CallTree id={detail.id} />
      ) : (
        <>
          <TimeBreakdown detail={detail} now={now} />
          <Journal detail={detail} now={now} onRestart={onRestart} />
        </>
      )}
    </>
  );
}

function summarize(detail: InvocationDetail): string {
  const { status, result, createdAt, completedAt } = detail;
  const sentence = statusText(detail);
  if (status === "completed") {
    const took = formatElapsed(Date.parse(completedAt ?? createdAt) - Date.parse(createdAt));
    if (detail.endedBy !== undefined)
      return `${invocationBadge(detail).word} ${detail.attempt === 0 ? "before it started" : `after ${took}`}`;
    return result === "failure" ? `Failed after ${took}: ${sentence}` : `Succeeded after ${took}`;
  }
  return sentence === "" ? "Running" : sentence;
}

/** Shows the final failure with its stack trace, or the latest failure while the invocation is in flight. */
function Failure({ detail }: { readonly detail: InvocationDetail }): JSX.Element | null {
  const { failure, lastFailure, status, journal } = detail;
  const displayed = failure ?? (status === "completed" ? undefined : lastFailure);
  if (displayed === undefined) return null;
  // The error of a cancelled or killed invocation can name a replacing call, or steps that were not undone.
  if (detail.endedBy !== undefined)
    return (
      <section class={failure?.hint === undefined ? "notice" : "notice retry"}>
        <h2>Returned to callers</h2>
        {failure && <FailureText failure={failure} />}
      </section>
    );
  const step = journal.findLast((entry) => isFailingStep(entry, detail));
  return (
    <section class={failure === undefined ? "notice retry" : "notice stop"}>
      <h2>{failure === undefined ? "Last failure" : "Failure"}</h2>
      <FailureText failure={displayed} />
      {step?.executions !== undefined && <StepExecutions step={step} />}
    </section>
  );
}

type DetailProps = { readonly detail: InvocationDetail; readonly now: number };

function AuditLog({ detail, now }: DetailProps): JSX.Element | null {
  const { admin } = useSession();
  const { id, status, scheduledAt, restartedAs, cancelRequested } = detail;
  const { value } = useFetch(
    () => admin.audit({ contains: id, limit: AUDIT_ENTRIES_SHOWN }),
    [id, status, scheduledAt, restartedAs, String(cancelRequested)],
  );
  if (value === undefined || value.items.length === 0) return null;
  return (
    <>
      <h2>Audit log</h2>
      <AuditEntries entries={value.items} now={now} />
    </>
  );
}

function detailRows(detail: InvocationDetail, now: number): readonly DetailRow[] {
  const { createdAt, startedAt, completedAt, scheduledAt, attempt, deployment } = detail;
  const { id, invokedBy, restartedFrom, callees, calleeCount = callees.length, service, key, scope } = detail;
  const calls = <a href={linkTo(["invocations"], { caller: id })}>{countNoun(calleeCount, "invocation")}</a>;
  const time = (at: string | undefined): JSX.Element | undefined =>
    at === undefined ? undefined : <Timestamp at={at} now={now} />;
  return [
    [
      "ID",
      <span class="copied">
        <ShortId id={detail.id} /> <CopyButton text={detail.id} />
      </span>,
    ],
    ...Object.entries(detail.tags ?? {}).map(([name, value]): DetailRow => [
      name,
      <TagLink key={name} name={name} value={value} />,
    ]),
    ["Created", time(createdAt)],
    ["Scheduled for", detail.status === "scheduled" ? time(scheduledAt) : undefined],
    ["Started", time(startedAt)],
    ["Deadline", time(detail.deadline)],
    ["Completed", time(completedAt)],
    ["Attempts", attempt > 0 ? formatCount(attempt) : undefined],
    ["Called by", invokedBy?.kind === "invocation" ? <Link id={invokedBy.id} /> : undefined],
    [
      "Schedule",
      invokedBy?.kind === "schedule" ? (
        <a href={linkTo(["schedules", invokedBy.name])}>{invokedBy.name}</a>
      ) : undefined,
    ],
    [
      "Kafka record",
      invokedBy?.kind === "subscription"
        ? `${invokedBy.topic}, partition ${invokedBy.partition}, offset ${invokedBy.offset}`
        : undefined,
    ],
    ["Outbox row", invokedBy?.kind === "outbox" ? invokedBy.row : undefined],
    ["Event", named(invokedBy?.kind === "event" ? `${invokedBy.name} (${invokedBy.eventId})` : undefined)],
    ["Streams", named(detail.streams?.map(({ name }) => name).join(", "))],
    ["Handles failure of", invokedBy?.kind === "failure" ? <Link id={invokedBy.id} /> : undefined],
    ["Failure handler", detail.failureHandler && <Link id={detail.failureHandler} />],
    ["Restarted from", restartedFrom === undefined ? undefined : <Link id={restartedFrom} />],
    ["Restarted as", detail.restartedAs === undefined ? undefined : <Link id={detail.restartedAs} />],
    ["Outgoing calls", callees.length === 0 ? undefined : calls],
    [
      "Key",
      key === undefined ? undefined : (
        <TextLink href={linkTo(["objects", service, key], { scope })} text={key} />
      ),
    ],
    [
      "Deployment",
      deployment === undefined ? undefined : <DeploymentName id={deployment} release={detail.release} />,
    ],
    ["Scope", named(detail.scope)],
    ["Limit key", named(detail.limitKey)],
    [
      "Queue",
      named(
        detail.queue &&
          Object.entries(detail.queue)
            .map(([name, value]) => `${name}=${value}`)
            .join(", "),
      ),
    ],
    ["Idempotency key", named(detail.idempotencyKey)],
    ["Retained until", isUnlimitedTime(detail.retentionUntil) ? "no expiry" : time(detail.retentionUntil)],
  ];
}

function named(text: string | undefined): JSX.Element | undefined {
  return text === undefined ? undefined : <UserText>{text}</UserText>;
}

function Link({ id }: { readonly id: string }): JSX.Element {
  return (
    <a href={linkTo(["invocations", id])}>
      <ShortId id={id} />
    </a>
  );
}

const FILLS: Readonly<Record<TimeSpentKind, BarFill>> = {
  steps: "run",
  retry: "retry",
  queue: "queue",
  call: "call",
  decision: "ask",
  sleep: "sleep",
  paused: "stop",
  other: "rest",
  unread: "rest",
};

function TimeBreakdown({ detail, now }: DetailProps): JSX.Element | null {
  // If the journal cannot be fetched, the bar shows the unaccounted time as "unread".
  const { entries } = useJournalEntries(detail, BREAKDOWN_ENTRIES_MAX);
  if (detail.breaks === undefined || !detail.journalKept) return null;
  const { totalMs, parts } = timeSpent(detail, entries, now);
  if (parts.length === 0) return null;
  const bar = parts.map(({ kind, ms }) => ({
    title: capitalize(TIME_SPENT_LABELS[kind]),
    fill: FILLS[kind],
    amount: ms,
  }));
  return (
    <section class="card time-spent">
      <h2>
        Time breakdown <span>{formatElapsed(totalMs)} total</span>
      </h2>
      <BarWithLegend parts={bar} format={formatElapsed} />
    </section>
  );
}

type RescheduleProps = { readonly detail: InvocationDetail; readonly onDone: () => void };

function RescheduleForm({ detail: { id }, onDone }: RescheduleProps): JSX.Element | null {
  const { admin } = useSession();
  const [message, setMessage] = useState("");
  const { isBusy, problem, setProblem, perform } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  const mayAct = useHasRole("operator");

  const move = (event: SubmitEvent): void => {
    const text = fieldValue(event, "start");
    const at = parseInstant(text);
    setProblem(undefined);
    if (at === undefined && parseDuration(text) === undefined) {
      setProblem(
        `"${text}" is not a valid time. Enter a delay such as 3d, or a date such as 2030-01-31T09:00:00Z.`,
      );
      return;
    }
    const when = at === undefined ? `in ${text}` : `at ${formatTime(at, Date.now())}`;
    const send = (): void =>
      void perform(async () => {
        await admin.invocations.reschedule(
          id,
          at === undefined ? { delay: text as Duration } : { at: new Date(at) },
        );
        setMessage(`Rescheduled to start ${when}.`);
        onDone();
      });
    if (at === undefined ? parseDuration(text) !== 0 : at > Date.now()) return send();
    ask({
      title: "Start this invocation now?",
      text: "The new start time is not in the future, so the handler runs immediately.",
      yes: "Start now",
      onYes: send,
    });
  };
  if (!mayAct) return null;
  return (
    <>
      <Form onSubmit={move} aria-label="Reschedule invocation">
        <div class="actions">
          <label>
            New start time <TextInput name="start" placeholder="3d, or a date" required />
          </label>
          <button disabled={isBusy}>Reschedule</button>
          <span role="status">{message}</span>
        </div>
        <ErrorMessage text={problem} />
      </Form>
      {dialog}
    </>
  );
}
