/** Shows an invocation's journal as a timeline. Callees expand in place, on the same time scale. */
import type { InvocationDetail, JournalEntryInfo, StepOutput } from "@holdfast/client";
import {
  attemptPeriods,
  countNoun,
  formatExecutionCount,
  formatStepOutcome,
  escapeLine,
  escapeLines,
} from "@holdfast/protocol";
import {
  CopyButton,
  EmptyState,
  errorText,
  hrefTo,
  SafeText,
  formatCount,
  formatElapsed,
  Timeline,
  TimelineTrack,
  type TimeScale,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState, useLayoutEffect, useRef } from "preact/hooks";

import { FailurePanel } from "../components/failure-details-view.tsx";
import { formatJson } from "../components/format-value.ts";
import { TimestampLabel } from "../components/inline-labels.tsx";
import { JournalValueView } from "../components/journal-value.tsx";
import { joinStreamItems } from "../components/stream-text.ts";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { journalRows, type JournalViewRow } from "./journal-rows.ts";
import type { RestartDialogInput } from "./restart-dialog.tsx";
import { StepOutcomeForm } from "./step-outcome-form.tsx";
import { useJournalEntries } from "./use-journal-entries.ts";

type JournalProps = {
  readonly detail: InvocationDetail;
  readonly now: number;
  readonly onRestart: OnRestart;
};

type OnRestart = (restart: RestartDialogInput) => void;

export function JournalPanel({ detail, now, onRestart }: JournalProps): JSX.Element {
  const [requested, setRequested] = useState(0);
  const [edits, setEdits] = useState(0);
  const { entries, error } = useJournalEntries(detail, requested, edits);
  const mayAct = useHasMinRole("operator");
  const { journalEntries, journalKept, completedAt, createdAt } = detail;
  const from = Date.parse(createdAt);
  const scale = { from, to: Math.max(from + 1, completedAt === undefined ? now : Date.parse(completedAt)) };
  if (!journalKept)
    return (
      <EmptyState icon="clock" title="The journal is no longer retained">
        To keep journals longer, increase the handler's <code>journalRetention</code> option.
      </EmptyState>
    );
  return (
    <>
      <Timeline scale={scale}>
        <Attempts detail={detail} scale={scale} now={now} />
        <Rows
          detail={detail}
          entries={entries}
          scale={scale}
          now={now}
          {...(detail.status === "completed" && mayAct
            ? { onRestart, onRecorded: () => setEdits(edits + 1) }
            : {})}
        />
      </Timeline>
      {entries.length < journalEntries && (
        <p class="pages">
          <span>
            {formatCount(entries.length)} of {formatCount(journalEntries)} entries
          </span>
          <button onClick={() => setRequested(Math.max(requested, entries.length) + 1)}>Show more</button>
          <span role="alert">{error !== undefined && errorText(error)}</span>
        </p>
      )}
    </>
  );
}

type AttemptsProps = { readonly detail: InvocationDetail; readonly scale: TimeScale; readonly now: number };

/** Shows when the attempts ran, on the journal's time scale. */
function Attempts({ detail, scale, now }: AttemptsProps): JSX.Element | null {
  const attempts = attemptPeriods(detail, now);
  if (detail.breaks === undefined || attempts.length === 0) return null;
  const worked = attempts.reduce((sum, { from, to = now }) => sum + to - from, 0);
  return (
    <div class="line attempts">
      <span class="what">
        <span class="index" />
        {countNoun(detail.attempt, "attempt")}
      </span>
      <TimelineTrack
        scale={scale}
        spans={attempts.map(({ from, to = now }) => ({ from, to, fill: "attempt" }))}
      />
      <span class="took">{formatElapsed(worked)}</span>
    </div>
  );
}

type RowsProps = {
  readonly detail: InvocationDetail;
  readonly entries: readonly JournalEntryInfo[];
  readonly scale: TimeScale;
  readonly now: number;
  /** The restart callback. Absent while the invocation is in flight, and for callees. */
  readonly onRestart?: OnRestart;
  readonly onRecorded?: () => void;
};

function Rows({ detail, entries, scale, now, ...rest }: RowsProps): JSX.Element {
  const outputs = useStepOutput(detail);
  return (
    <ol class="journal">
      {journalRows(detail, entries).map((row) => (
        <li key={row.key}>
          <Row id={detail.id} row={row} scale={scale} now={now} {...rest} />
          {outputs
            .filter(({ completionId }) => row.to === undefined && completionId === row.command?.completionId)
            .map((output) => (
              <LiveStepOutput key={JSON.stringify(output.stream)} output={output} />
            ))}
        </li>
      ))}
    </ol>
  );
}

type RowProps = Omit<RowsProps, "detail" | "entries"> & {
  readonly id: string;
  readonly row: JournalViewRow;
};

function Row({ row, scale, now, ...rest }: RowProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  const { index, what, name, hasFailed, from, to, attempt, command } = row;
  const failures = command?.stepFailures;
  const isRepeated =
    (command?.executions ?? 0) + (command?.executionsUnknown ?? 0) > 1 &&
    (command?.completed === true || failures === undefined);
  const line = (
    <>
      <span class="what">
        <span class="index">{index}</span>
        {what}{" "}
        {name !== undefined && (
          <code title={escapeLine(name)}>
            <SafeText>{name}</SafeText>
          </code>
        )}
        {failures !== undefined && failures > 0 && (
          <em class="retry">failed {countNoun(failures, "time")}</em>
        )}
        {isRepeated && command !== undefined && (
          <em class="retry">executed {formatExecutionCount(command)}</em>
        )}
        {hasFailed === true && <em class="stop">failed</em>}
        {row.endedBy !== undefined && <em>{row.endedBy === "kill" ? "killed" : "cancelled"}</em>}
        {row.isUnstarted === true ? <em>not started</em> : row.wasLeft === true && <em>no result</em>}
        {command?.outcome !== undefined && (command.outcome !== "done" || command.isOutcomeRecorded) && (
          <em class={command.outcome === "unknown" ? "retry" : undefined}>
            outcome: {formatStepOutcome(command)}
          </em>
        )}
        {attempt !== undefined && <em>attempt {attempt}</em>}
      </span>
      <TimelineTrack scale={scale} spans={[row]} />
      <span class="took">
        {to === undefined ? `${formatElapsed(now - from)} so far` : to > from && formatElapsed(to - from)}
      </span>
    </>
  );
  if (command === undefined && row.event === undefined) return <div class="line">{line}</div>;
  return (
    <details onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}>
      <summary class="line">{line}</summary>
      {isOpen && <RowDetails row={row} scale={scale} now={now} {...rest} />}
    </details>
  );
}

function RowDetails({ id, row, scale, now, onRestart, onRecorded }: RowProps): JSX.Element {
  const { command, outcome, event, from } = row;
  const failure = outcome?.failure ?? command?.failure ?? event?.failure ?? command?.lastStepFailure;
  const callee = command?.invocationId;
  const isInput = command?.type !== "Run" && command?.type !== "Output";
  return (
    <div class="inside">
      <p class="facts">
        <TimestampLabel at={new Date(from).toISOString()} now={now} />
        {command !== undefined && command.attempt > 0 && <span>attempt {command.attempt}</span>}
        {command?.callSite !== undefined && <code>{escapeLine(command.callSite)}</code>}
        {command?.detail !== undefined && <SafeText>{command.detail}</SafeText>}
        {(command?.type === "ReadList" || command?.type === "RequestEvent") && (
          <SafeText>{outcome?.detail ?? ""}</SafeText>
        )}
        {command?.cause !== undefined && <span>by {escapeLine(command.cause)}</span>}
      </p>
      {command?.executions !== undefined && <StepExecutionsNote step={command} />}
      {failure === undefined ? (
        event !== undefined && <p>{escapeLine(event.detail)}</p>
      ) : (
        <FailurePanel failure={failure} />
      )}
      {command?.value !== undefined && (
        <JournalValueView
          label={isInput ? "Input" : "Result"}
          value={command.value}
          entry={{ id, index: command.index }}
        />
      )}
      {outcome?.value !== undefined && (
        <JournalValueView label="Result" value={outcome.value} entry={{ id, index: outcome.index }} />
      )}
      {onRestart !== undefined && <Restarts row={row} onRestart={onRestart} />}
      {onRecorded !== undefined && command !== undefined && (
        <StepOutcomeForm id={id} step={command} onDone={onRecorded} />
      )}
      {callee !== undefined && <Callee id={callee} scale={scale} now={now} />}
    </div>
  );
}

export function StepExecutionsNote({ step }: { readonly step: JournalEntryInfo }): JSX.Element {
  const { idempotencyKey, executionsUnknown } = step;
  return (
    <p class="executions">
      Executed {formatExecutionCount(step)}
      {idempotencyKey !== undefined && (
        <>
          , with the idempotency key <code>{idempotencyKey}</code> <CopyButton text={idempotencyKey} />
        </>
      )}
      {executionsUnknown !== undefined && (
        <span> An attempt may have executed this step without recording its result.</span>
      )}
    </p>
  );
}

/** Commands whose result an operator can replace. */
const EDITABLE: ReadonlySet<string> = new Set(["Run", "Call", "GetPromise", "AttachInvocation"]);

type RestartsProps = { readonly row: JournalViewRow; readonly onRestart: OnRestart };

function Restarts({
  row: { what, name = "", command, outcome },
  onRestart,
}: RestartsProps): JSX.Element | null {
  const { commandIndex = 0, type = "" } = command ?? {};
  if (commandIndex === 0 || type === "Output") return null;
  const step = escapeLine(`${what} ${name}`);
  const json = outcome?.value?.json;
  const result = formatJson(json);
  return (
    <div class="actions">
      <button onClick={() => onRestart({ title: `Restart from ${step}?`, fromCommand: commandIndex - 1 })}>
        Restart from here…
      </button>
      {EDITABLE.has(type) && (
        <button
          onClick={() =>
            onRestart({
              title: `Restart with a different result for ${step}?`,
              fromCommand: commandIndex,
              result,
            })
          }
        >
          Edit result and restart…
        </button>
      )}
    </div>
  );
}

type CalleeProps = { readonly id: string; readonly scale: TimeScale; readonly now: number };

function Callee({ id, scale, now }: CalleeProps): JSX.Element {
  const { admin } = useSession();
  const { value, error } = useFetch(() => admin.invocations.get(id), [id]);
  return (
    <div class="callee">
      <a href={hrefTo(["invocations", id])}>View invocation</a>
      {error !== undefined && <p>{errorText(error)}</p>}
      {value !== undefined && <Rows detail={value} entries={value.journal} scale={scale} now={now} />}
    </div>
  );
}

const OUTPUT_EVERY_MS = 250;

/** Sends requests only while an invocation that has written to a stream is running. */
function useStepOutput({ id, status, streams }: InvocationDetail): readonly StepOutput[] {
  const { admin } = useSession();
  const isLive = useHasMinRole("operator") && status === "running" && streams !== undefined;
  const { value } = useFetch(
    async () => (isLive ? await admin.invocations.stepOutput(id) : []),
    [id, String(isLive)],
    isLive ? OUTPUT_EVERY_MS : undefined,
  );
  return value ?? [];
}

/** Shows what the running steps are writing to streams. The server sends only the newest items, which bounds the page. */
function LiveStepOutput({
  output: { stream, items, truncated },
}: {
  readonly output: StepOutput;
}): JSX.Element {
  const box = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  const text = joinStreamItems(items);
  // Follow the output, unless the user has scrolled up.
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [text]);
  const label = `Live output to ${escapeLine(stream.name)}`;
  return (
    <figure class="value live-output">
      <figcaption>
        <bdi>{label}</bdi>
        {truncated && <span>last {countNoun(items.length, "item")}</span>}
      </figcaption>
      <pre
        ref={box}
        tabIndex={0}
        aria-label={label}
        onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
          isAtEnd.current = scrollHeight - scrollTop - clientHeight < 2;
        }}
      >
        {escapeLines(text)}
      </pre>
    </figure>
  );
}
