/** Collects the steps that a failure or a cancellation aborted or kept from starting, and names them in the failure. */
import { ABANDONED_STEP_KEY, shortText, type Failure } from "@holdfast/protocol";

const NAMES_MAX = 100;
const NAMES_IN_MESSAGE_MAX = 5;
const NAME_LENGTH_MAX = 200;

export interface AbandonedStep {
  readonly name: string;
  /** True if the handler called the step after a cancellation, so it may have been meant as cleanup. */
  readonly followsCancel: boolean;
  /** Set if a result arrived after all. */
  readonly outcome?: unknown;
  readonly proposal?: unknown;
}

/** With `extendsMessage`, the message also names possible cleanup, because most logs show nothing but the message. */
export function withAbandonedSteps(
  failure: Failure,
  all: readonly AbandonedStep[],
  extendsMessage: boolean,
): Failure {
  const steps = all.filter(({ outcome, proposal }) => (outcome ?? proposal) === undefined);
  if (steps.length === 0) return failure;
  const late = namesOf(steps.filter(({ followsCancel }) => followsCancel && extendsMessage));
  const listed = late.slice(0, NAMES_IN_MESSAGE_MAX).map((name) => JSON.stringify(name));
  if (late.length > listed.length) listed.push("…");
  return {
    ...failure,
    message:
      late.length === 0 ? failure.message : `${failure.message} (abandoned steps: ${listed.join(", ")})`,
    metadata: [
      ...(failure.metadata ?? []),
      ...namesOf(steps).map((name) => [ABANDONED_STEP_KEY, name] as const),
    ],
  };
}

function namesOf(steps: readonly AbandonedStep[]): string[] {
  const names = [...new Set(steps.map(({ name }) => name))].slice(0, NAMES_MAX);
  return names.map((name) => shortText(name, NAME_LENGTH_MAX).toWellFormed());
}
