/** `/expected-failures`: the kinds of failure that send no first-failure alert. */

/** A kind of failure. It has no message, because similar messages can have different causes. */
export type FailureKind = {
  readonly service: string;
  readonly handler: string;
  /** The name of the step that failed, or "call SERVICE/HANDLER", or "promise NAME". Absent if the handler itself threw. */
  readonly step?: string;
  /** The error's own code, such as "card-declined". For an error without one, its status, such as "402". */
  readonly code: string;
};

/** A mark that declares a kind of failure as expected. */
export type ExpectedFailure = FailureKind & {
  readonly id: string;
  readonly markedAt: string;
  /** The name of the admin token, if it has one. */
  readonly markedBy?: string;
};

/** Returns text such as "billing/pay, code 402 in charge". The names are not escaped. */
export function describeFailureKind(kind: FailureKind): string {
  return `${kind.service}/${kind.handler}, ${failureKindText(kind)}`;
}

/** Returns text such as "code 402 in charge". */
export function failureKindText({ step, code }: Pick<FailureKind, "step" | "code">): string {
  return `code ${code} ${step === undefined ? "outside any step" : `in ${step}`}`;
}
