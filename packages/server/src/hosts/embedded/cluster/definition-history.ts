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
  ServiceManifest & { readonly state?: unknown; readonly schemaHashes?: readonly string[] | undefined }
>;

/** `sequence` counts the recorded definitions. */
type Entry = { readonly fingerprint: string; readonly services: string[]; readonly sequence: number };

/**
 * The index of an entry is its rank. `registeredRank` belongs to the most recent leader with services. It cannot be derived from
 * the registered manifest, which lacks some fields in the first term after an upgrade.
 */
export type DefinitionHistory = {
  readonly entries: Entry[];
  readonly registeredRank: number;
  /** Set while only replicas without services have led. The events after this position wait for their subscribers. */
  readonly earlyEventsAfter?: number | undefined;
};

/** Definitions that have been dropped from the history count as new. */
const ENTRIES_MAX = 100;
/** Lower than any other rank. */
export const NO_SERVICES_RANK = -1;

export const DEFINITION_HISTORY: DocumentCodec<DefinitionHistory> = new DocumentCodec({
  name: "history of the replicas' definitions",
  shape: shape.object<DefinitionHistory>({
    registeredRank: shape.number,
    earlyEventsAfter: shape.optional(shape.number),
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
  const { services = [], state, schemaHashes } = endpoint?.manifest ?? {};
  return services.map((service) => ({
    ...service,
    state: state?.[service.name],
    schemaHashes: schemaHashes?.[service.name],
  }));
}

/**
 * Ignores the order of services and handlers, and the fields that can differ between the processes of one release. `schemaHashes`
 * replaces `certain`. The result is stored, so a change would make all definitions new.
 */
export function fingerprintOf(definitions: Definitions): string {
  const services = definitions.map((service) => ({ ...service, handlers: comparable(service.handlers) }));
  return createHash("sha256")
    .update(comparableJson(comparable(services)))
    .digest("base64url");
}

function comparable(items: ReadonlyArray<{ readonly name: string }>): object {
  return Object.fromEntries(
    items.map((item) => [item.name, { ...item, metadata: undefined, certain: undefined }]),
  );
}

/** Ignores the order of object keys, and the default values in schemas. */
export function comparableJson(root: unknown): string {
  return JSON.stringify(root, (_key, value: unknown) => {
    if (!isJsonObject(value)) return value;
    // In a map of fields or handlers, "default" is a name, and "type" is never a string.
    const kept = typeof value["type"] === "string" ? { ...value, default: undefined } : value;
    return Object.fromEntries(Object.entries(kept).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  });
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

/** Records a new leader's definitions, unless they are empty. */
export function withDefinitions(history: DefinitionHistory, definitions: Definitions): DefinitionHistory {
  const rank = rankOf(history, definitions);
  if (rank === NO_SERVICES_RANK) return history;
  if (Number.isInteger(rank)) return { ...history, registeredRank: rank };
  const sequence = Math.max(0, ...history.entries.map((entry) => entry.sequence)) + 1;
  const added = {
    fingerprint: fingerprintOf(definitions),
    services: definitions.map(({ name }) => name),
    sequence,
  };
  const entries = history.entries
    .toSpliced(Math.ceil(rank), 0, added)
    .filter((entry) => entry.sequence > sequence - ENTRIES_MAX);
  return { entries, registeredRank: entries.indexOf(added) };
}
