/** Records the trace of a run: a hash of all events for comparing runs, and optionally one line of text per event. */

import { crc32 } from "node:zlib";

import { encodeMessage } from "@holdfast/protocol";

import type { WorldEvent } from "./invariants/world-event.ts";
import type { Observer } from "./run.ts";

const FNV_OFFSET = 0x811c_9dc5;
const FNV_PRIME = 0x0100_0193;
const LINE_LENGTH_MAX = 240;

export class Trace implements Observer {
  readonly #isKept: boolean;
  readonly lines: string[] = [];
  #hash = FNV_OFFSET;
  #count = 0;

  constructor(isKept: boolean) {
    this.#isKept = isKept;
  }

  get hash(): string {
    return (this.#hash >>> 0).toString(16).padStart(8, "0");
  }

  observe(event: WorldEvent, at: number, partition: number | undefined): void {
    this.#count += 1;
    const line = `${at} ${partition === undefined ? "" : `partition ${partition} `}${event.kind} ${formatDetails(event)}`;
    for (let index = 0; index < line.length; index++)
      this.#hash = Math.imul(this.#hash ^ line.charCodeAt(index), FNV_PRIME);
    for (const body of bodiesOf(event)) this.#hash = crc32(body, this.#hash >>> 0);
    if (this.#isKept) this.lines.push(`${this.#count} ${line}`.slice(0, LINE_LENGTH_MAX));
  }

  atRest(): void {}
}

function formatDetails(event: WorldEvent): string {
  switch (event.kind) {
    case "appended":
      return `incarnation ${event.life} position ${event.position} ${event.hash.slice(0, 8)} ${event.records.map(({ body }) => ("id" in body ? `${body.kind} ${body.id}` : body.kind)).join(", ")}`;
    case "durable":
    case "checkpointed":
      return `incarnation ${event.life} position ${event.position}`;
    case "trimmed":
      return `incarnation ${event.life} up to ${event.upTo}`;
    case "recovered":
      return `incarnation ${event.life} epoch ${event.epoch} checkpoint ${event.checkpointPosition} batches ${event.batches[0]?.position ?? 0}..${event.batches.at(-1)?.position ?? 0}`;
    case "crashed":
      return `incarnation ${event.life} cause ${event.how}`;
    case "attempt-started":
      return `${event.invocation}#${event.attempt} on ${event.deployment} with ${event.knownEntries} entries`;
    case "delivered":
      return `${event.invocation}#${event.attempt} type ${event.entry.type.toString(16)}`;
    case "run-acked":
      return `${event.invocation}#${event.attempt} step ${event.completionId}`;
    case "received":
      return `${event.invocation}#${event.attempt} type ${event.message.type.toString(16)}`;
    case "step-began":
      return `${event.execution} ${event.invocation}#${event.attempt} ${event.name} fence ${event.fencingToken}`;
    case "step-stopped":
      return `${event.execution}: ${event.reason}`;
    case "step-ended":
      return `${event.execution} ${event.invocation}#${event.attempt} ${event.name} ${event.ok ? "ok" : "failed"}`;
    case "handlers-stopping":
    case "handlers-died":
      return `process ${event.process}`;
    case "list-read":
    case "event-received":
    case "reader-opened":
    case "reader-received":
    case "reader-rejected":
      return JSON.stringify({ ...event, kind: undefined });
    case "messages-sent":
    case "messages-resumed":
    case "messages-acknowledged":
      return `up to ${event.last} on the link with partition ${event.other}`;
    case "grown":
      return `to ${event.layout.count} partitions at position ${event.position}`;
    case "divided":
      return "";
    case "client-sent":
      return `#${event.operation} ${event.verb} ${event.invocation ?? ""} ${event.detail}`;
    case "client-told":
      return `#${event.operation} ${event.outcome} ${event.status} ${event.invocation ?? ""} ${event.body}`;
  }
}

/** Returns the message bodies that an event's line omits, so that they can be included in the hash. */
function bodiesOf(event: WorldEvent): readonly Uint8Array[] {
  switch (event.kind) {
    case "attempt-started":
      return event.journal.map(({ body }) => body);
    case "delivered":
      return [event.entry.body];
    case "received":
      return [encodeMessage(event.message)];
    default:
      return [];
  }
}
