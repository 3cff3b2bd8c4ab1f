/**
 * The details page for an object key. Shows the invocation that holds the lock, why that invocation has not completed, the
 * queue, and the state.
 */
import type { InvocationSummary, KeyQueue } from "@holdfast/client";
import { counted, shownLine } from "@holdfast/protocol";
import { linkTo, Name, shownCount, shownDuration, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page, unanswered } from "../frame/page.tsx";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { QueueHistory } from "../history/history-plots.tsx";
import { waitState } from "../parts/invocation-state.ts";
import { Moment } from "../parts/names.tsx";
import { Blockers } from "./blockers.tsx";
import { ObjectState, type ObjectAddress } from "./object-state.tsx";

const EVERY_MS = 2_000;

export function ObjectPage(address: ObjectAddress): JSX.Element {
  const { service, name, scope } = address;
  const { admin } = useSession();
  const inScope = scope === undefined ? {} : { scope };
  const answer = useAnswer(() => admin.state.queue(service, name, inScope), [service, name, scope], EVERY_MS);
  const { value, at = 0 } = answer;
  const title = `${service}/${name}`;
  if (value === undefined)
    return unanswered(answer, { title, heading: "Object", failed: "Could not load the key" });
  const path = `/services/${encodeURIComponent(service)}/queue/${encodeURIComponent(name)}`;
  return (
    <Page
      title={title}
      heading={headingOf(value, at)}
      same={{
        cli: ["state", "queue", title, ...(scope === undefined ? [] : ["--scope", scope])],
        path: scope === undefined ? path : `${path}?scope=${encodeURIComponent(scope)}`,
        sql: `SELECT sequence_number, id, created_at FROM sys_inbox WHERE service_name = ${sqlText(service)} AND service_key = ${sqlText(name)} ORDER BY sequence_number`,
      }}
    >
      <p class="crumb">
        <span class="target" dir="ltr">
          <a href={linkTo(["objects"], { service })}>
            <Name>{service}</Name>
          </a>
          <i>/</i>
          <Name>{name}</Name>
        </span>
        {scope !== undefined && (
          <span>
            in scope <Name>{scope}</Name>
          </span>
        )}
        <a href={linkTo(["invocations"], { service, key: name, scope })}>View invocations</a>
      </p>
      {value.blockedBy !== undefined && (
        <>
          <p class="lead">
            <bdi>{shownLine(value.blockedBy.text)}</bdi>
          </p>
          <Blockers by={value.blockedBy} />
        </>
      )}
      <QueueHistory service={service} name={name} scope={scope} />
      <Queue value={value} now={at} />
      <ObjectState {...address} newest={value.version} />
    </Page>
  );
}

function sqlText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

function headingOf({ blockedBy, queued }: KeyQueue, now: number): JSX.Element {
  const holder = blockedBy?.chain[0]?.invocation;
  if (holder === undefined) return <>This key is not locked</>;
  const waits = queued === 0 ? "" : `, with ${counted(queued, "invocation")} waiting`;
  return (
    <>
      Locked by <Name>{holder.handler}</Name> for{" "}
      {shownDuration(now - Date.parse(holder.startedAt ?? holder.modifiedAt))}
      {waits}
    </>
  );
}

function Queue({ value: { queue, queued }, now }: { readonly value: KeyQueue; readonly now: number }) {
  if (queued === 0) return null;
  return (
    <>
      <h2>
        Queue <span>{shownCount(queued)}, in execution order</span>
      </h2>
      <ol class="lines">
        {queue.map((waiting) => (
          <li key={waiting.id}>
            <StateMark {...waitState("key")} />{" "}
            <a href={linkTo(["invocations", waiting.id])}>
              <Name>{waiting.handler}</Name>
            </a>{" "}
            <span class="more">
              <Caller of={waiting} /> at <Moment at={waiting.createdAt} now={now} />,{" "}
              <code>{waiting.id}</code>
            </span>
          </li>
        ))}
        {queue.length < queued && <li>and {shownCount(queued - queue.length)} more</li>}
      </ol>
    </>
  );
}

/** Shows the caller of an invocation. */
function Caller({ of: { invokedBy } }: { readonly of: InvocationSummary }): JSX.Element {
  if (invokedBy?.kind === "schedule") return <>called by schedule {invokedBy.name}</>;
  if (invokedBy?.kind === "outbox") return <>called from the outbox</>;
  if (invokedBy?.kind !== "invocation") return <>called by an external client</>;
  return (
    <>
      called by{" "}
      <a href={linkTo(["invocations", invokedBy.id])}>
        <code>{invokedBy.id}</code>
      </a>
    </>
  );
}
