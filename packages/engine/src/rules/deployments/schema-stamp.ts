/**
 * Detects whether a handler's code was replaced while an invocation was waiting. The journal's input entry stores a stamp of
 * the code that was newest when the call was accepted. The stamp consists of the fingerprints of the handler's schemas and
 * the service's revision.
 */
import type { HandlerManifest, SchemaFingerprints, StartMessage } from "@holdfast/protocol";

import { IN_PROCESS_SCHEME, type JournalEntry, type HandlerTarget } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

type Stamp = {
  readonly revision: number;
  readonly start: number;
  readonly text: string;
  readonly acceptedBy: SchemaFingerprints;
};

/** The latest stamp of each handler. Its invocations share one string, which is cheap to compare and to encode. */
const stamps = new WeakMap<HandlerManifest, Stamp>();

/** Returns the stamp of the code that a new invocation would run on, or "" if the handler has no schemas. */
export function newestSchemaVersionStamp(tables: Tables, target: HandlerTarget): string {
  const service = tables.service(target.service);
  return schemaStamp(tables, service?.deployment, target, service?.handlers.get(target.handler))?.text ?? "";
}

/**
 * Adds the schema information that the SDK needs to an attempt's Start message. The last argument is the journal's input
 * entry.
 */
export function addSchemaToStartMessage(
  tables: Tables,
  start: StartMessage,
  { cause: stamp }: JournalEntry,
): void {
  if (!tables.hasBehavior("schemaStamps")) return;
  start.takesSchemaNotes = true;
  const handler = tables.deployments
    .get(start.deployment)
    ?.manifest.services.find(({ name }) => name === start.service)
    ?.handlers.find(({ name }) => name === start.handler);
  const current = schemaStamp(tables, start.deployment, start, handler);
  if (current === undefined) return;
  if (stamp === current.text) start.acceptedBy = current.acceptedBy;
  else Object.assign(start, replacedCodeStartFields(tables, stamp));
}

/** Returns the fields that `addSchemaToStartMessage` adds when the code was replaced. */
export function replacedCodeStartFields(tables: Tables, stamp: string): Partial<StartMessage> {
  if (!tables.hasBehavior("schemaStamps")) return {};
  return { takesSchemaNotes: true, acceptedBy: parseFingerprints(stamp), isCodeReplaced: true };
}

function parseFingerprints(stamp: string): SchemaFingerprints {
  const [input = "", promises = ""] = stamp.split(" ");
  return { input, promises };
}

function schemaStamp(
  tables: Tables,
  deployment: string | undefined,
  { service }: Pick<HandlerTarget, "service">,
  handler: HandlerManifest | undefined,
): Stamp | undefined {
  // A stored manifest can have any JSON value here, so only its conversion to text is used.
  const fingerprints = handler?.certain?.fingerprints ?? undefined;
  if (handler === undefined || fingerprints === undefined || !tables.hasBehavior("schemaStamps"))
    return undefined;
  const row = tables.deployments.get(deployment ?? "");
  // In-process handlers can have different code after every start, even with the same manifest.
  const start = row?.url.startsWith(IN_PROCESS_SCHEME) === true ? tables.meta.epoch : 0;
  const revision = row?.revisions[service] ?? 0;
  const known = stamps.get(handler);
  if (known?.revision === revision && known.start === start) return known;
  const text = `${fingerprints.input} ${fingerprints.promises} ${revision}.${start}`;
  const stamp = { revision, start, text, acceptedBy: parseFingerprints(text) };
  stamps.set(handler, stamp);
  return stamp;
}
