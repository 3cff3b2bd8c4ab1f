/**
 * The details page for an object key. Shows the invocation that holds the lock, why that invocation has not completed, the
 * queue, and the state.
 */
import type { InvocationSummary, KeyQueue } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import {
  formatCount,
  formatElapsed,
  hrefTo,
  parseTimeRange,
  type UiRoute,
  Section,
  LabelLink,
  TimeRangePicker,
  SafeText,
  ZoomBar,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { sqlLiteral } from "../components/format-value.ts";
import { InvocationLink, TimestampLabel } from "../components/inline-labels.tsx";
import { type CliAndApiEquivalentSpec, ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { QueueChart } from "../history/queue-disk-charts.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { BlockingChainView } from "./blocking-chain-view.tsx";
import { ObjectStatePanel, type ObjectIdentityProps } from "./object-state.tsx";

const EVERY_MS = 2_000;
const QUEUE_SHOWN = 10;

export function ObjectPage({
  query,
  ...address
}: ObjectIdentityProps & { readonly query: UiRoute["query"] }): JSX.Element {
  const { service, name, scope } = address;
  const { admin } = useSession();
  const inScope = scope === undefined ? {} : { scope };
  const response = useFetch(
    () => admin.state.queue(service, name, inScope),
    [service, name, scope],
    EVERY_MS,
  );
  const { value, at = 0 } = response;
  const title = `${service}/${name}`;
  const page = {
    title,
    heading: <SafeText>{title}</SafeText>,
    crumbs: [
      { name: "Objects", href: hrefTo(["objects"]) },
      { name: service, href: hrefTo(["objects"], { service }) },
    ],
  };
  const range = parseTimeRange(query, "7d");
  if (value === undefined) return loadingPage(response, { ...page, failed: "Could not load the key" });
  return (
    <ConsolePage
      {...page}
      state={
        value.blockedBy === undefined ? { word: "Unlocked", mark: "idle" } : { word: "Locked", mark: "queue" }
      }
      summary={summarize(value, at)}
      actions={
        <a class="button" href={hrefTo(["invocations"], { service, key: name, scope })}>
          View invocations
        </a>
      }
      commands={queueCommands(address)}
    >
      {scope !== undefined && (
        <p class="lead">
          This key belongs to the scope <SafeText>{scope}</SafeText>.
        </p>
      )}
      {value.blockedBy !== undefined && (
        <>
          <p class="notice">
            <SafeText>{value.blockedBy.text}</SafeText>
          </p>
          <BlockingChainView by={value.blockedBy} />
        </>
      )}
      <ObjectStatePanel {...address} polled={{ version: value.version, at }} />
      <Section
        title="Queue history"
        actions={<TimeRangePicker range={range} presets={["1h", "6h", "24h", "7d", "30d"]} />}
      >
        <ZoomBar range={range} />
        <QueueChart service={service} name={name} scope={scope} range={range} />
      </Section>
      <Queue
        value={value}
        now={at}
        all={hrefTo(["invocations"], { service, key: name, scope, status: "queued", order: "asc" })}
      />
    </ConsolePage>
  );
}

function summarize({ blockedBy, queued }: KeyQueue, now: number): JSX.Element {
  const holder = blockedBy?.chain[0]?.invocation;
  if (holder === undefined) return <>This key is not locked</>;
  const waits = queued === 0 ? "" : `, with ${countNoun(queued, "invocation")} waiting`;
  return (
    <>
      Locked by <SafeText>{holder.handler}</SafeText> for{" "}
      {formatElapsed(now - Date.parse(holder.startedAt ?? holder.modifiedAt))}
      {waits}
    </>
  );
}

type QueueProps = {
  readonly value: KeyQueue;
  readonly now: number;
  /** The link to the whole queue. */
  readonly all: string;
};

function Queue({ value: { queue, queued }, now, all }: QueueProps): JSX.Element | null {
  if (queued === 0) return null;
  return (
    <>
      <h2>
        Queue <span>{formatCount(queued)}, in execution order</span>
      </h2>
      <ol class="lines queue">
        {queue.slice(0, QUEUE_SHOWN).map((waiting) => (
          <li key={waiting.id}>
            <LabelLink class="name" href={hrefTo(["invocations", waiting.id])} text={waiting.handler} />{" "}
            <span class="more">
              <Caller of={waiting} /> at <TimestampLabel at={waiting.createdAt} now={now} />
            </span>
          </li>
        ))}
        {queued > QUEUE_SHOWN && (
          <li>
            <a href={all}>View all {formatCount(queued)} queued invocations</a>
          </li>
        )}
      </ol>
    </>
  );
}

function Caller({ of: { invokedBy } }: { readonly of: InvocationSummary }): JSX.Element {
  if (invokedBy?.kind === "schedule") return <>called by schedule {invokedBy.name}</>;
  if (invokedBy?.kind === "subscription") return <>called from Kafka topic {invokedBy.topic}</>;
  if (invokedBy?.kind === "event") return <>started by event {invokedBy.name}</>;
  if (invokedBy?.kind === "failure") return <>started by a failure</>;
  if (invokedBy?.kind === "outbox") return <>called from the outbox</>;
  if (invokedBy?.kind !== "invocation") return <>called by an external client</>;
  return (
    <>
      called by <InvocationLink id={invokedBy.id} />
    </>
  );
}

function queueCommands({ service, name, scope }: ObjectIdentityProps): CliAndApiEquivalentSpec {
  const path = `/services/${encodeURIComponent(service)}/queue/${encodeURIComponent(name)}`;
  return {
    cli: ["state", "queue", `${service}/${name}`, ...(scope === undefined ? [] : ["--scope", scope])],
    path: scope === undefined ? path : `${path}?scope=${encodeURIComponent(scope)}`,
    sql: `SELECT sequence_number, id, created_at FROM sys_inbox WHERE service_name = ${sqlLiteral(service)} AND service_key = ${sqlLiteral(name)} ORDER BY sequence_number`,
  };
}
