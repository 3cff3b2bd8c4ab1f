/** The invocation details page. Shows why the invocation is waiting, the available actions, and its history. */

import type { InvocationDetail } from "@holdfast/client";
import {
  countNoun,
  isFarFutureTime,
  TIME_BREAKDOWN_LABELS,
  TIME_BREAKDOWN_ENTRIES_MAX,
  capitalize,
  callTimeSpent,
  type TimeBreakdownCategory,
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
  hrefTo,
  type UiRoute,
  Tabs,
  LabelLink,
  SafeText,
  type TimelineBarFill,
  formValue,
  Form,
  formatTime,
  TextInput,
  useConfirmation,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { AuditEntryListView } from "../audit/audit-page.tsx";
import { DeploymentNameLabel } from "../components/deployment-name.tsx";
import { InvocationSubject } from "../components/dialog-subjects.tsx";
import { FailurePanel } from "../components/failure-details-view.tsx";
import { TimestampLabel, ShortIdLabel, TargetLabel } from "../components/inline-labels.tsx";
import { invocationBadge, waitOrFailureText } from "../components/invocation-badges.ts";
import { InvocationInputOutputView } from "../components/invocation-input-output.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { BarWithLegend } from "../components/stacked-bar.tsx";
import { TagLink } from "../components/tags.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { InvocationPromisesPanel } from "../decisions/pending-promises-page.tsx";
import { UpcomingPromisesPanel } from "../decisions/upcoming-promises.tsx";
import { BlockingChainView, SlotHoldersPanel } from "../objects/blocking-chain-view.tsx";
import { useSession, useHasMinRole } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { InvocationActions } from "./actions.tsx";
import { CallTreeView } from "./call-tree.tsx";
import { CommitQuestionPanel } from "./commit-question.tsx";
import { isFailingStep } from "./journal-rows.ts";
import { StepExecutionsNote, JournalPanel } from "./journal.tsx";
import { RestartDialog, type RestartDialogInput } from "./restart-dialog.tsx";
import { SkipUndoPanel } from "./skip-undo.tsx";
import { useJournalEntries } from "./use-journal-entries.ts";

/** The refresh interval. It is short so that the user can watch the invocation make progress. */
const EVERY_MS = 400;
const AUDIT_ENTRIES_SHOWN = 10;

const CRUMBS = [{ name: "Invocations", href: hrefTo(["invocations"]) }];

type InvocationPageProps = { readonly id: string; readonly query: UiRoute["query"] };

export function InvocationPage({ id, query }: InvocationPageProps): JSX.Element {
  const { admin } = useSession();
  const [restart, setRestart] = useState<RestartDialogInput>();
  const response = useFetch(() => admin.invocations.get(id), [id], EVERY_MS, id);
  const { value, at = 0, refetch } = response;
  if (value === undefined)
    return loadingPage(response, {
      title: id,
      heading: "Invocation",
      crumbs: CRUMBS,
      failed: "Could not load the invocation",
    });
  const path = `/invocations/${value.id}`;
  return (
    <ConsolePage
      title={value.target}
      crumbs={[...CRUMBS, { name: value.service, href: hrefTo(["invocations"], { service: value.service }) }]}
      heading={<TargetLabel of={value} />}
      state={invocationBadge(value)}
      summary={<SafeText>{summarize(value)}</SafeText>}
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
      {value.cleanupFailed === true && (
        <p class="notice stop">The cleanup failed. Some work may not have been undone.</p>
      )}
      <CommitQuestionPanel detail={value} now={at} onDone={refetch} />
      <Failure detail={value} />
      <SkipUndoPanel key={`undo ${value.id}`} detail={value} onDone={refetch} />
      <InvocationInputOutputView key={value.id} detail={value} />
      <InvocationPromisesPanel decisions={value.decisions ?? []} invocation={value} onDone={refetch} />
      {value.blockedBy !== undefined && <BlockingChainView by={value.blockedBy} />}
      {value.slotHolders !== undefined && <SlotHoldersPanel holders={value.slotHolders} />}
      <DetailList rows={detailRows(value, at)} />
      <History detail={value} now={at} showsTree={query["view"] === "tree"} onRestart={setRestart} />
      {value.hasPromises === true && <UpcomingPromisesPanel detail={value} onDone={refetch} />}
      <AuditLog detail={value} now={at} />
    </ConsolePage>
  );
}

type HistoryProps = {
  readonly detail: InvocationDetail;
  readonly now: number;
  readonly showsTree: boolean;
  readonly onRestart: (restart: RestartDialogInput) => void;
};

/** Shows the invocation's own journal, or the call tree that it belongs to. */
function History({ detail, now, showsTree, onRestart }: HistoryProps): JSX.Element {
  const path = ["invocations", detail.id];
  const tabs = [
    { name: "Journal", href: hrefTo(path), isCurrent: !showsTree },
    { name: "Call tree", href: hrefTo(path, { view: "tree" }), isCurrent: showsTree },
  ];
  return (
    <>
      <Tabs label="Views" tabs={tabs}>
        <a class="soft" href={hrefTo([...path, "compare"])}>
          Compare…
        </a>
      </Tabs>
      {showsTree ? (
        <CallTreeView id={detail.id} />
      ) : (
        <>
          <TimeBreakdown detail={detail} now={now} />
          <JournalPanel detail={detail} now={now} onRestart={onRestart} />
        </>
      )}
    </>
  );
}

function summarize(detail: InvocationDetail): string {
  const { status, result, createdAt, completedAt } = detail;
  const sentence = waitOrFailureText(detail);
  if (status === "completed") {
    const took = formatElapsed(Date.parse(completedAt ?? createdAt) - Date.parse(createdAt));
    const { word } = invocationBadge(detail);
    if (detail.endedBy !== undefined)
      return `${word} ${detail.attempt === 0 ? "before it started" : `after ${took}`}`;
    return result === "failure" ? `${word} after ${took}: ${sentence}` : `Succeeded after ${took}`;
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
        {failure && <FailurePanel failure={failure} />}
      </section>
    );
  const step = journal.findLast((entry) => isFailingStep(entry, detail));
  return (
    <section class={failure === undefined ? "notice retry" : "notice stop"}>
      <h2>{failure === undefined ? "Last failure" : "Failure"}</h2>
      <FailurePanel failure={displayed} />
      {step?.executions !== undefined && <StepExecutionsNote step={step} />}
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
      <AuditEntryListView entries={value.items} now={now} />
    </>
  );
}

function detailRows(detail: InvocationDetail, now: number): readonly DetailRow[] {
  const { createdAt, startedAt, completedAt, scheduledAt, attempt, deployment } = detail;
  const { id, invokedBy, restartedFrom, callees, calleeCount = callees.length, service, key, scope } = detail;
  const calls = <a href={hrefTo(["invocations"], { caller: id })}>{countNoun(calleeCount, "invocation")}</a>;
  const time = (at: string | undefined): JSX.Element | undefined =>
    at === undefined ? undefined : <TimestampLabel at={at} now={now} />;
  return [
    [
      "ID",
      <span class="copied">
        <ShortIdLabel id={detail.id} /> <CopyButton text={detail.id} />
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
        <a href={hrefTo(["schedules", invokedBy.name])}>{invokedBy.name}</a>
      ) : undefined,
    ],
    [
      "Kafka record",
      invokedBy?.kind === "subscription"
        ? `${invokedBy.topic}, partition ${invokedBy.partition}, offset ${invokedBy.offset}`
        : undefined,
    ],
    ["Outbox row", invokedBy?.kind === "outbox" ? invokedBy.row : undefined],
    ["Event", eventLink(detail)],
    ["Streams", streamLinks(detail)],
    ["Handles failure of", invokedBy?.kind === "failure" ? <Link id={invokedBy.id} /> : undefined],
    ["Failure handler", detail.failureHandler && <Link id={detail.failureHandler} />],
    ["Restarted from", restartedFrom === undefined ? undefined : <Link id={restartedFrom} />],
    ["Restarted as", detail.restartedAs === undefined ? undefined : <Link id={detail.restartedAs} />],
    ["Outgoing calls", callees.length === 0 ? undefined : calls],
    [
      "Key",
      key === undefined ? undefined : (
        <LabelLink href={hrefTo(["objects", service, key], { scope })} text={key} />
      ),
    ],
    [
      "Deployment",
      deployment === undefined ? undefined : <DeploymentNameLabel id={deployment} release={detail.release} />,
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
    ["Retained until", isFarFutureTime(detail.retentionUntil) ? "no expiry" : time(detail.retentionUntil)],
  ];
}

function named(text: string | undefined): JSX.Element | undefined {
  return text === undefined ? undefined : <SafeText>{text}</SafeText>;
}

function Link({ id }: { readonly id: string }): JSX.Element {
  return (
    <a href={hrefTo(["invocations", id])}>
      <ShortIdLabel id={id} />
    </a>
  );
}

const FILLS: Readonly<Record<TimeBreakdownCategory, TimelineBarFill>> = {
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
  const { entries } = useJournalEntries(detail, TIME_BREAKDOWN_ENTRIES_MAX);
  if (detail.breaks === undefined || !detail.journalKept) return null;
  const { totalMs, parts } = callTimeSpent(detail, entries, now);
  if (parts.length === 0) return null;
  const bar = parts.map(({ kind, ms }) => ({
    title: capitalize(TIME_BREAKDOWN_LABELS[kind]),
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

function eventLink({ invokedBy, scope }: InvocationDetail): JSX.Element | undefined {
  if (invokedBy?.kind !== "event") return undefined;
  const { name, eventId: id } = invokedBy;
  return <LabelLink href={hrefTo(["events"], { name, id, scope })} text={`${name} (${id})`} />;
}

function streamLinks({ streams }: InvocationDetail): JSX.Element[] | undefined {
  return streams?.map(({ name, scope }, index) => (
    <span key={index}>
      {index > 0 && ", "}
      <LabelLink href={hrefTo(["streams", name], { scope })} text={name} />
    </span>
  ));
}

type RescheduleProps = { readonly detail: InvocationDetail; readonly onDone: () => void };

function RescheduleForm({ detail, onDone }: RescheduleProps): JSX.Element | null {
  const { admin } = useSession();
  const [message, setMessage] = useState("");
  const { isBusy, problem, setProblem, perform } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  const mayAct = useHasMinRole("operator");

  const move = (event: SubmitEvent): void => {
    const text = formValue(event, "start");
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
          detail.id,
          at === undefined ? { delay: text as Duration } : { at: new Date(at) },
        );
        setMessage(`Rescheduled to start ${when}.`);
        onDone();
      });
    if (at === undefined ? parseDuration(text) !== 0 : at > Date.now()) return send();
    ask({
      title: "Start this invocation now?",
      subject: <InvocationSubject of={detail} />,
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
        <ErrorAlert text={problem} />
      </Form>
      {dialog}
    </>
  );
}
