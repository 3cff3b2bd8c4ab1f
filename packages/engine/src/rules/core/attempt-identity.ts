/**
 * Identifies attempts outside the state machine. An ID and an attempt number are not enough: after a purge or an expiry, a request
 * can reuse the ID, and the attempts of the new invocation start at 1 again.
 */
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

export type AttemptIdentity = {
  readonly id: string;
  /** See `invocationSerial`. */
  readonly serial: number;
  readonly attempt: number;
};

/**
 * Distinguishes the invocations that have had the same ID. A later one has a higher value. Until a cluster has finished its upgrade
 * to data format 9, two that were accepted in the same millisecond have the same value.
 */
export function invocationSerial({ createdAt, acceptanceNumber }: Readonly<Invocation>): number {
  return createdAt + acceptanceNumber;
}

/** Returns the attempt's invocation, or undefined if a record has ended the attempt. */
export function findRunningAttempt(
  { invocations }: Tables,
  { id, serial, attempt }: AttemptIdentity,
): Readonly<Invocation> | undefined {
  const row = invocations.get(id);
  return row?.status === "running" && row.attempt === attempt && invocationSerial(row) === serial
    ? row
    : undefined;
}

/** Returns true if the attempt's ID now belongs to another invocation. */
export function isIdReused({ invocations }: Tables, { id, serial }: AttemptIdentity): boolean {
  const row = invocations.get(id);
  return row !== undefined && invocationSerial(row) !== serial;
}
