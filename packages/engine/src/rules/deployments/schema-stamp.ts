/**
 * Detects whether a handler's code was replaced while an invocation was waiting. The journal's input entry stores a stamp of
 * the code that was newest when the call was accepted. The stamp consists of the fingerprints of the handler's schemas and
 * the service's revision.
 */
import type { SchemaFingerprints, StartMessage } from "@holdfast/protocol";

import { IN_PROCESS_SCHEME, type JournalEntry, type HandlerTarget } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

/** The latest stamp of each handler. Its invocations share one string, which is cheap to compare and to encode. */
const stamps = new WeakMap<
  SchemaFingerprints,
  { readonly revision: number; readonly start: number; readonly text: string }
>();

/** Returns the stamp of the code that a new invocation would run on, or "" if the handler has no schemas. */
export function newestSchemaVersionStamp(tables: Tables, target: HandlerTarget): string {
  const service = tables.service(target.service);
  const fingerprints = service?.handlers.get(target.handler)?.certain?.fingerprints;
  return schemaStamp(tables, service?.deployment, target, fingerprints);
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
  const fingerprints = tables.deployments
    .get(start.deployment)
    ?.manifest.services.find(({ name }) => name === start.service)
    ?.handlers.find(({ name }) => name === start.handler)?.certain?.fingerprints;
  if (fingerprints === undefined) return;
  if (stamp === schemaStamp(tables, start.deployment, start, fingerprints)) start.acceptedBy = fingerprints;
  else Object.assign(start, replacedCodeStartFields(tables, stamp));
}

/** Returns the fields that `addSchemaToStartMessage` adds when the code was replaced. */
export function replacedCodeStartFields(tables: Tables, stamp: string): Partial<StartMessage> {
  if (!tables.hasBehavior("schemaStamps")) return {};
  const [input = "", promises = ""] = stamp.split(" ");
  return { takesSchemaNotes: true, acceptedBy: { input, promises }, isCodeReplaced: true };
}

function schemaStamp(
  tables: Tables,
  deployment: string | undefined,
  { service }: Pick<HandlerTarget, "service">,
  fingerprints: SchemaFingerprints | undefined,
): string {
  if (fingerprints === undefined || !tables.hasBehavior("schemaStamps")) return "";
  const row = tables.deployments.get(deployment ?? "");
  // In-process handlers can have different code after every start, even with the same manifest.
  const start = row?.url.startsWith(IN_PROCESS_SCHEME) === true ? tables.meta.epoch : 0;
  const revision = row?.revisions[service] ?? 0;
  const known = stamps.get(fingerprints);
  if (known?.revision === revision && known.start === start) return known.text;
  const text = [fingerprints.input, fingerprints.promises, `${revision}.${start}`].join(" ");
  stamps.set(fingerprints, { revision, start, text });
  return text;
}
