/** Describes failures of invocations and attempts for the APIs. */

import type { CallHistoryEvent } from "@holdfast/engine";
import {
  formatCauses,
  decodeValue,
  errorCatalogue,
  isErrorCode,
  truncateText,
  toCancellationDetails,
  type Failure,
  type FailureInfo,
} from "@holdfast/protocol";

import { DETAIL_TEXT_MAX, toIso, truncateForList, truncatePairs } from "../../base/index.ts";

/** The maximum length of a stored cause that is decoded. Longer causes are skipped, because a list can contain many failures. */
const STORED_CAUSE_LENGTH_MAX = 65_536;

/** Describes the failure with which an invocation completed. Each string is truncated to `lengthMax`. */
export function failureInfo(failure: Failure, lengthMax = DETAIL_TEXT_MAX): FailureInfo {
  const all = failure.metadata ?? [];
  const own = (name: string): string | undefined => all.findLast(([key]) => key === `holdfast.${name}`)?.[1];
  const [stacktrace, errorCode, notUndone] = [own("stack"), own("code"), own("not-undone")];
  const { pairs, isCut } = truncatePairs(
    all.filter(([name]) => !name.startsWith("holdfast.")),
    lengthMax,
  );
  const short = (text: string): string => truncateText(text, lengthMax);
  const causes = storedCauses(failure.message, own("cause"));
  const { abandonedSteps = [], ...reason } = toCancellationDetails(failure);
  const steps = truncatePairs(
    abandonedSteps.map((name) => [name, ""]),
    lengthMax,
  );
  const hints = [
    ...(causes === undefined ? [] : [`Cause: ${short(causes)}`]),
    ...(notUndone === undefined ? [] : [`Steps that were not undone:\n${short(notUndone)}`]),
  ];
  const isLong = [failure.message, stacktrace, notUndone].some((text = "") => text.length > lengthMax);
  return {
    code: failure.code,
    message: short(failure.message),
    ...(errorCode === undefined ? {} : { errorCode: short(errorCode) }),
    ...reason,
    ...(steps.pairs.length === 0 ? {} : { abandonedSteps: steps.pairs.map(([name]) => name) }),
    ...(hints.length === 0 ? {} : { hint: hints.join("\n") }),
    ...(stacktrace === undefined ? {} : { stacktrace: short(stacktrace) }),
    ...(pairs.length === 0 ? {} : { metadata: Object.fromEntries(pairs) }),
    ...(isLong || isCut || steps.isCut ? { truncated: true } : {}),
  };
}

function storedCauses(message: string, stored: string | undefined): string | undefined {
  if (stored === undefined || stored.length > STORED_CAUSE_LENGTH_MAX) return undefined;
  try {
    return formatCauses(message, { cause: decodeValue(Buffer.from(stored)) });
  } catch {
    return undefined; // Not written by Holdfast's SDK.
  }
}

/** Describes why an attempt failed. The code comes from the error catalog. */
export function attemptFailureInfo(event: CallHistoryEvent, lengthMax = DETAIL_TEXT_MAX): FailureInfo {
  const { message, stacktrace } = event;
  const entry = isErrorCode(event.code) ? errorCatalogue[event.code] : undefined;
  return {
    code: entry?.status ?? 500,
    message: truncateText(message, lengthMax),
    errorCode: truncateForList(event.code),
    ...(entry === undefined ? {} : { hint: entry.hint }),
    ...(stacktrace === "" ? {} : { stacktrace: truncateText(stacktrace, lengthMax) }),
    at: toIso(event.at),
    ...(event.relatedCommandIndex < 0 ? {} : { relatedEntry: relatedEntry(event) }),
    ...(Math.max(message.length, stacktrace.length) > lengthMax ? { truncated: true } : {}),
  };
}

function relatedEntry(event: CallHistoryEvent): NonNullable<FailureInfo["relatedEntry"]> {
  const name = truncateForList(event.relatedCommandName);
  return { index: event.relatedCommandIndex, type: "command", ...(name === "" ? {} : { name }) };
}
