/** Lists the promises and awakeables that invocations are waiting for, oldest first. */
import type { DecisionInfo, InvocationSummary, OpenDecision } from "@holdfast/client";
import { EmptyState, Icon, hrefTo, SafeText, formatCount, formatElapsed, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { TimestampLabel, TargetLabel } from "../components/inline-labels.tsx";
import { waitReasonBadge } from "../components/invocation-badges.ts";
import { InvocationInputView } from "../components/invocation-input-output.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { SettlePromiseForm } from "./settle-promise-form.tsx";

const EVERY_MS = 5_000;
const STEP = 50;
/** The number of characters of an awakeable's ID that are shown. */
const AWAKEABLE_SHOWN = 16;

export function PendingPromisesPage(): JSX.Element {
  const { admin } = useSession();
  const [limit, setLimit] = useState(STEP);
  const response = useFetch(() => admin.decisions({ limit }), [limit], EVERY_MS);
  const { value, at = 0, refetch } = response;
  const [message, setMessage] = useState("");
  /**
   * The decisions that the user has expanded. They stay visible even if they are settled elsewhere, because the user may be
   * typing in their forms.
   */
  const [opened, setOpened] = useState<readonly OpenDecision[]>([]);
  if (value === undefined)
    return loadingPage(response, { title: "Promises", failed: "Could not load the promises" });
  const { items, nextCursor } = value;
  const ids = new Set(items.map(decisionId));
  const gone = opened.filter((each) => !ids.has(decisionId(each)));
  const visible = [...items, ...gone].toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
  return (
    <ConsolePage
      title="Promises"
      summary={summarize(items, nextCursor !== undefined, at)}
      commands={{
        cli: ["promises", "list"],
        path: "/decisions",
        sql: "SELECT service_name, service_key, key FROM sys_promise WHERE NOT completed",
      }}
    >
      <p class="lead" role="status">
        {message}
      </p>
      {visible.length === 0 && (
        <EmptyState icon="approval" title="No invocation is waiting for a promise">
          When a handler waits for a durable promise or an awakeable, you can resolve or reject it here.
        </EmptyState>
      )}
      <ul class="lines decisions">
        {visible.map((decision) => (
          <Decision
            key={decisionId(decision)}
            decision={decision}
            isGone={gone.includes(decision)}
            now={at}
            onToggle={(isOpen) =>
              setOpened((last) => [
                ...last.filter((each) => decisionId(each) !== decisionId(decision)),
                ...(isOpen ? [decision] : []),
              ])
            }
            onDone={(text) => {
              setMessage(text);
              setOpened((last) => last.filter((each) => decisionId(each) !== decisionId(decision)));
              refetch();
            }}
          />
        ))}
      </ul>
      {nextCursor !== undefined && (
        <p class="pages">
          <button onClick={() => setLimit(limit + STEP)}>Show more</button>
        </p>
      )}
    </ConsolePage>
  );
}

function decisionId({ invocation, promise, awakeable }: OpenDecision): string {
  return `${invocation.id} ${promise ?? awakeable}`;
}

function summarize(items: readonly OpenDecision[], hasMore: boolean, now: number): string {
  const [oldest] = items.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
  if (oldest === undefined) return "No pending promises";
  const age = formatElapsed(now - Date.parse(oldest.since));
  if (hasMore) return `The oldest promise has been pending for ${age}`;
  return items.length === 1
    ? `1 promise has been pending for ${age}`
    : `${formatCount(items.length)} promises are pending, the oldest for ${age}`;
}

type DecisionProps = {
  readonly decision: OpenDecision;
  readonly isGone: boolean;
  readonly now: number;
  readonly onToggle: (isOpen: boolean) => void;
  readonly onDone: (message: string) => void;
};

function Decision({ decision, isGone, now, onToggle, onDone }: DecisionProps): JSX.Element {
  const { invocation, since, until } = decision;
  const [isOpen, setIsOpen] = useState(false);
  return (
    <li>
      <details
        open={isOpen}
        onToggle={({ currentTarget: { open } }) => {
          if (open === isOpen) return;
          setIsOpen(open);
          onToggle(open);
        }}
      >
        <summary>
          <StatusIcon {...waitReasonBadge("decision")} />
          <span class="asked">
            <DecisionTitle decision={decision} />
          </span>
          <TargetLabel of={invocation} />
          <span class="more">
            pending for {formatElapsed(now - Date.parse(since))}
            {until !== undefined && `, ${formatElapsed(Date.parse(until) - now)} left`}
          </span>
          <Icon name={isOpen ? "expanded" : "collapsed"} />
        </summary>
        {isOpen && (
          <div class="inside">
            {isGone && (
              <ErrorAlert text="This promise is no longer pending. It was resolved or rejected, or the invocation stopped waiting for it." />
            )}
            <p class="more">
              Pending since <TimestampLabel at={since} now={now} />
              {until !== undefined && (
                <>
                  , times out at <TimestampLabel at={until} now={now} />
                </>
              )}
              . <a href={hrefTo(["invocations", invocation.id])}>View invocation</a>
            </p>
            <InvocationInputView id={invocation.id} />
            <SettlePromiseForm decision={decision} workflow={invocation} onDone={onDone} />
          </div>
        )}
      </details>
    </li>
  );
}

/** Shows the decision's name, preceded by its question if the schema has one. */
function DecisionTitle({
  decision: { promise, awakeable = "", schema },
}: {
  readonly decision: DecisionInfo;
}): JSX.Element {
  const { description, title } = (typeof schema === "object" && schema !== null ? schema : {}) as {
    readonly description?: unknown;
    readonly title?: unknown;
  };
  const question = [description, title].find((text) => typeof text === "string" && text !== "");
  return (
    <>
      {typeof question === "string" && (
        <>
          <SafeText>{question}</SafeText>{" "}
        </>
      )}
      <code title={promise ?? awakeable}>
        <SafeText>{promise ?? `${awakeable.slice(0, AWAKEABLE_SHOWN)}…`}</SafeText>
      </code>
    </>
  );
}

type InvocationDecisionsProps = {
  readonly decisions: readonly DecisionInfo[];
  readonly invocation: InvocationSummary;
  readonly onDone: () => void;
};

export function InvocationPromisesPanel({
  decisions,
  invocation,
  onDone,
}: InvocationDecisionsProps): JSX.Element {
  const [message, setMessage] = useState("");
  return (
    <>
      {decisions.map((decision) => (
        <section key={decision.promise ?? decision.awakeable} class="notice ask">
          <h2>
            Promise: <DecisionTitle decision={decision} />
          </h2>
          <SettlePromiseForm
            decision={decision}
            workflow={invocation}
            onDone={(text) => {
              setMessage(text);
              onDone();
            }}
          />
        </section>
      ))}
      <p role="status">{message}</p>
    </>
  );
}
