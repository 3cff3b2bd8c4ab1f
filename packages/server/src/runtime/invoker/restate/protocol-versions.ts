/**
 * Versions of the Restate service protocol. SDKs support 5 to 7. Version 7 changes the form of suspensions and how steps are
 * acknowledged.
 */

export const RESTATE_PROTOCOL_MIN = 5;
export const RESTATE_PROTOCOL_MAX = 7;
/** The highest version to use, unless the settings specify another. */
export const RESTATE_PROTOCOL_DEFAULT: number = RESTATE_PROTOCOL_MAX;
/** The first version in which failures can have metadata. SDKs for earlier versions reject such metadata. */
const FAILURE_METADATA_SINCE = 6;
/** The first version in which waits are trees of futures and steps are acknowledged by a separate message. */
const FUTURES_SINCE = 7;

export function supportsFutures(version: number): boolean {
  return version >= FUTURES_SINCE;
}

export function supportsFailureMetadata(version: number): boolean {
  return version >= FAILURE_METADATA_SINCE;
}

/** Returns all supported versions up to `newest`, oldest first. */
export function restateProtocolVersions(newest: number): number[] {
  const count = newest - RESTATE_PROTOCOL_MIN + 1;
  return Array.from({ length: count }, (_, index) => RESTATE_PROTOCOL_MIN + index);
}

export function restateProtocolMediaType(version: number): string {
  return `application/vnd.restate.invocation.v${version}`;
}
