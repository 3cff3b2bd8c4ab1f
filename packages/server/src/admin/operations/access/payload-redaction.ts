/**
 * Removes payloads from responses to viewers: inputs, results, state, headers, and data attached to failures. Names, keys,
 * sizes and redacted error messages are kept.
 */

import {
  roleCovers,
  type CommitQuestionInfo,
  type FailureInfo,
  type Identity,
  type InvocationDetail,
  type ValuePreview,
  redactMessage,
  JOURNAL_MISMATCH_CODE,
} from "@holdfast/protocol";

type WithPayload = {
  readonly value?: ValuePreview;
  readonly failure?: FailureInfo;
  /** Hidden too, because small payloads could be guessed from their hash. */
  readonly inputHash?: number;
};

export function maySeePayloads({ role }: Identity): boolean {
  return roleCovers(role, "operator");
}

/** Hides the payloads of a listed invocation, a journal entry or a promise, unless the operator may see them. */
export function redactPayloads<Info extends WithPayload>(operator: Identity, info: Info): Info {
  if (maySeePayloads(operator)) return info;
  const { value, failure, inputHash: _hash, ...rest } = info;
  return {
    ...rest,
    ...(value === undefined ? {} : { value: { bytes: value.bytes, hidden: true } }),
    ...(failure === undefined ? {} : { failure: redactFailure(failure) }),
  } as Info;
}

export function redactInvocationDetail(operator: Identity, detail: InvocationDetail): InvocationDetail {
  if (maySeePayloads(operator)) return detail;
  const { headers: _headers, commitQuestion, ...rest } = redactPayloads(operator, detail);
  return {
    ...rest,
    ...(commitQuestion && { commitQuestion: withoutEvidence(commitQuestion) }),
    journal: detail.journal.map((entry) => redactPayloads(operator, entry)),
  };
}

function withoutEvidence({ step, lost, hasMore }: CommitQuestionInfo): CommitQuestionInfo {
  return { step, lost: lost.map(({ evidence: _evidence, result: _result, ...commit }) => commit), hasMore };
}

/** The fields of responses that hold a `FailureInfo`. */
const FAILURE_FIELDS: ReadonlySet<string> = new Set(["failure", "lastFailure", "lastStepFailure"]);

/**
 * Redacts the failures and error messages anywhere in a response, so that no route can omit this step. Every string is
 * examined, because incidents, schedules, subscriptions and jobs store copies of messages.
 */
export function redactErrors(operator: Identity, body: unknown): unknown {
  return maySeePayloads(operator) ? body : withRedactedErrors(body, "");
}

/** Copies only the objects that change, because a raw JSON number cannot be copied. */
function withRedactedErrors(value: unknown, field: string): unknown {
  if (typeof value === "string") return redactMessage(value);
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => withRedactedErrors(item, ""));
  if (FAILURE_FIELDS.has(field) && "code" in value && "message" in value)
    return redactFailure(value as FailureInfo);
  const entries = Object.entries(value).map(
    ([name, item]) => [name, withRedactedErrors(item, name)] as const,
  );
  const isChanged = entries.some(([name, item]) => item !== Reflect.get(value, name));
  return isChanged ? Object.fromEntries(entries) : value;
}

/**
 * A stack trace repeats the message in another form, so it is omitted if part of the message is hidden. The hint of a failed
 * attempt comes from the error catalog. That of a terminal failure, which has no `at`, comes from its metadata, and can quote a
 * payload in any form.
 */
function redactFailure({ metadata: _data, stacktrace, hint, ...failure }: FailureInfo): FailureInfo {
  const code = failure.code === JOURNAL_MISMATCH_CODE ? "journal-mismatch" : failure.errorCode;
  const message = redactMessage(failure.message, code);
  return {
    ...failure,
    message,
    ...(hint === undefined || failure.at === undefined ? {} : { hint }),
    ...(stacktrace !== undefined && message === failure.message && { stacktrace: redactMessage(stacktrace) }),
  };
}
