/** Describes failures of invocations and attempts for the APIs. */

import type { InvocationEvent } from "@holdfast/engine";
import {
  causesOf,
  decodeValue,
  errorCatalogue,
  isErrorCode,
  type Failure,
  type FailureInfo,
} from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";

/** A longer cause is not decoded, because a list has many failures. */
const STORED_CAUSE_LENGTH_MAX = 65_536;

/** Describes the failure that an invocation ended with. */
export function failureInfo(failure: Failure): FailureInfo {
  const metadata = new Map(failure.metadata ?? []);
  const stacktrace = metadata.get("holdfast.stack");
  const errorCode = metadata.get("holdfast.code");
  const notUndone = metadata.get("holdfast.not-undone");
  const causes = storedCauses(failure.message, metadata.get("holdfast.cause"));
  const hints = [
    ...(causes === undefined ? [] : [`Cause: ${causes}`]),
    ...(notUndone === undefined ? [] : [`Not undone, and left as it is:\n${notUndone}`]),
  ];
  for (const name of metadata.keys()) if (name.startsWith("holdfast.")) metadata.delete(name);
  return {
    code: failure.code,
    message: failure.message,
    ...(errorCode === undefined ? {} : { errorCode }),
    ...(hints.length === 0 ? {} : { hint: hints.join("\n") }),
    ...(stacktrace === undefined ? {} : { stacktrace }),
    ...(metadata.size === 0 ? {} : { metadata: Object.fromEntries(metadata) }),
  };
}

function storedCauses(message: string, stored: string | undefined): string | undefined {
  if (stored === undefined || stored.length > STORED_CAUSE_LENGTH_MAX) return undefined;
  try {
    return causesOf(message, { cause: decodeValue(Buffer.from(stored)) });
  } catch {
    return undefined; // Not written by Holdfast's SDK.
  }
}

/** Describes why an attempt failed. The code is one of the catalogue. */
export function attemptFailure(event: InvocationEvent): FailureInfo {
  const entry = isErrorCode(event.code) ? errorCatalogue[event.code] : undefined;
  return {
    code: entry?.status ?? 500,
    message: event.message,
    errorCode: event.code,
    ...(entry === undefined ? {} : { hint: entry.hint }),
    ...(event.stacktrace === "" ? {} : { stacktrace: event.stacktrace }),
    at: iso(event.at),
    ...(event.relatedCommandIndex < 0 ? {} : { relatedEntry: relatedEntry(event) }),
  };
}

function relatedEntry(event: InvocationEvent): NonNullable<FailureInfo["relatedEntry"]> {
  const name = event.relatedCommandName;
  return { index: event.relatedCommandIndex, type: "command", ...(name === "" ? {} : { name }) };
}
