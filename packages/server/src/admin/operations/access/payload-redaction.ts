/**
 * Removes payloads from responses to viewers: inputs, results, state, headers, and data attached to failures. Names, keys,
 * sizes and error messages are kept.
 */

import {
  roleCovers,
  type CommitQuestionInfo,
  type FailureInfo,
  type Identity,
  type InvocationDetail,
  type ValuePreview,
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
    ...(failure === undefined ? {} : { failure: withoutMetadata(failure) }),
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

function withoutMetadata({ metadata: _metadata, ...failure }: FailureInfo): FailureInfo {
  return failure;
}
