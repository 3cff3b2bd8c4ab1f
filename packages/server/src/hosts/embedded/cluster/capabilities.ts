/**
 * Describes what a replica can do: its handlers and their triggers. A handler or an event with another schema is a different
 * capability, because a leader with the other version could reject the replica's work.
 */

import { createHash } from "node:crypto";

import { comparableJson, type Definitions } from "./definition-history.ts";

/** Short hashes. Replicas of different versions compare them, so a change would leave only the rank to decide. */
export type Capabilities = ReadonlySet<string>;

/** The fields that determine how the values of a handler are read. */
export const VALUE_FIELDS = [
  "inputSchema",
  "outputSchema",
  "promises",
  "isRaw",
  "verifies",
  "idempotencyHeader",
] as const;

const HASH_LENGTH = 12;

export function capabilitiesOf(definitions: Definitions): Capabilities {
  const all = definitions.flatMap(({ name: service, handlers, schemaHashes = [] }) =>
    handlers.flatMap((manifest) => {
      const { name, kind, on = [], cancelOn = [], schedules = [] } = manifest;
      const schemaOf = (value: string): string | undefined =>
        schemaHashes.find((hash) => hash.startsWith(`${name} ${value} `));
      return [
        ["handler", kind, schemaOf("input"), VALUE_FIELDS.map((field) => manifest[field])],
        ...on.map((event) => ["on", event, schemaOf(event)]),
        ...cancelOn.map((event) => ["cancelOn", event]),
        ...schedules.map((schedule) => ["schedule", schedule]),
      ].map((capability) => comparableJson([service, name, capability]));
    }),
  );
  return new Set(
    all.map((text) => createHash("sha256").update(text).digest("base64url").slice(0, HASH_LENGTH)),
  );
}

/** Returns true if `more` has everything that `less` has, and more. Unknown capabilities cover nothing, and are never covered. */
export function covers(more: Capabilities | undefined, less: Capabilities | undefined): boolean {
  return (
    more !== undefined &&
    less !== undefined &&
    more.size > less.size &&
    [...less].every((each) => more.has(each))
  );
}
