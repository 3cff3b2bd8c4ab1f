/**
 * Ranks the definitions of replicas by the order in which the log first recorded them. A higher rank is preferred as the leader.
 *
 * New definitions rank directly above the highest entry with which they share a service, and below all entries if there is none.
 * An entry never moves relative to the others. An old replica that restarts therefore stays old, and an unrelated replica that
 * led while it was alone gives the leadership back. A manifest also lists the former names of renamed services.
 */

import { createHash } from "node:crypto";

import { type EndpointManifest, isJsonObject, type ServiceManifest } from "@holdfast/protocol";

import { DocumentCodec, shape } from "../../../base/index.ts";

/** The services of a manifest, each with its part of the manifest's other schemas. */
export type Definitions = ReadonlyArray<
  ServiceManifest & { readonly state?: unknown; readonly eventSchemas?: unknown }
>;

/** `sequence` counts the recorded definitions. */
type Entry = { readonly fingerprint: string; readonly services: string[]; readonly sequence: number };

/** The index of an entry is its rank. */
export type DefinitionHistory = { readonly entries: Entry[] };

/** Definitions that have been dropped from the history count as new. */
const ENTRIES_MAX = 100;
/** Lower than any other rank. */
export const NO_SERVICES_RANK = -1;

export const DEFINITION_HISTORY: DocumentCodec<DefinitionHistory> = new DocumentCodec({
  name: "history of the replicas' definitions",
  shape: shape.object<DefinitionHistory>({
    entries: shape.array(
      shape.object<Entry>({
        fingerprint: shape.string,
        services: shape.array(shape.string),
        sequence: shape.number,
      }),
    ),
  }),
});

export function definitionsOf(endpoint: { readonly manifest: EndpointManifest } | undefined): Definitions {
  const { services = [], state, eventSchemas } = endpoint?.manifest ?? {};
  return services.map((service) => ({
    ...service,
    state: state?.[service.name],
    eventSchemas: eventSchemas?.[service.name],
  }));
}

/** Ignores the order of services, handlers and object keys. It is stored, so a change would make all definitions new. */
export function fingerprintOf(definitions: Definitions): string {
  const services = definitions.map((service) => ({ ...service, handlers: byName(service.handlers) }));
  const text = JSON.stringify(byName(services), (_key, value: unknown) =>
    isJsonObject(value)
      ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
      : value,
  );
  return createHash("sha256").update(text).digest("base64url");
}

function byName(items: ReadonlyArray<{ readonly name: string }>): object {
  return Object.fromEntries(items.map((item) => [item.name, item]));
}

/** The rank of unrecorded definitions is halfway between the entries that would be their neighbors. */
export function rankOf({ entries }: DefinitionHistory, definitions: Definitions): number {
  if (definitions.length === 0) return NO_SERVICES_RANK;
  const fingerprint = fingerprintOf(definitions);
  const recorded = entries.findIndex((entry) => entry.fingerprint === fingerprint);
  if (recorded >= 0) return recorded;
  const names = new Set(definitions.map(({ name }) => name));
  return entries.findLastIndex(({ services }) => services.some((name) => names.has(name))) + 0.5;
}

/** Adds the definitions, unless they are empty or already recorded. */
export function withDefinitions(history: DefinitionHistory, definitions: Definitions): DefinitionHistory {
  const rank = rankOf(history, definitions);
  if (Number.isInteger(rank)) return history;
  const sequence = Math.max(0, ...history.entries.map((entry) => entry.sequence)) + 1;
  const added = {
    fingerprint: fingerprintOf(definitions),
    services: definitions.map(({ name }) => name),
    sequence,
  };
  const entries = history.entries.toSpliced(Math.ceil(rank), 0, added);
  return { entries: entries.filter((entry) => entry.sequence > sequence - ENTRIES_MAX) };
}
