/**
 * Checks that the optional fields of an invocation form a legal combination. The rules hold between records, in every edition. An
 * older edition can lack a field, so a rule only states what the presence of a field requires.
 */
import type { Invocation, InvocationExtras } from "../rows.ts";

type Rule = {
  readonly fields: ReadonlyArray<keyof InvocationExtras>;
  readonly requires: (row: Readonly<Invocation>) => boolean;
  /** Describes a row that does not meet the requirement. */
  readonly violation: string;
};

const RULES: readonly Rule[] = [
  {
    fields: [
      "commitQuestion",
      "commitAnswers",
      "expiry",
      "deadline",
      "ending",
      "aliases",
      "inFlightSlot",
      "claim",
      "isHeld",
    ],
    requires: ({ status }) => status !== "completed",
    violation: "has completed",
  },
  {
    fields: [
      "outcomes",
      "outcomesVersion",
      "outdatedRestart",
      "restartableUntil",
      "isKeyReleased",
      "structInputHash",
      "unconfirmed",
    ],
    requires: ({ status }) => status === "completed",
    violation: "has not completed",
  },
  {
    fields: ["endedAs", "failureHandler", "isUnhandledFailure", "isUnreceivedFailure", "isOutdated"],
    requires: ({ result }) => result?.kind === "failure",
    violation: "has not failed",
  },
  {
    fields: ["hasFailedCleanup", "handledBy", "attachedBy"],
    requires: ({ extras }) => extras?.endedAs !== undefined,
    violation: "has no recorded ending",
  },
  {
    fields: ["isUnreceivedFailure"],
    requires: ({ extras }) => extras?.handledBy === undefined,
    violation: "a caller has received its failure",
  },
  {
    fields: ["isContinuation", "partial", "isEdited"],
    requires: ({ source }) => source.kind === "restart",
    violation: "is not a restart",
  },
  {
    fields: ["inheritsKey", "startsAfter", "isHeld"],
    requires: ({ extras }) => extras?.isContinuation === true,
    violation: "is not a restart from the failed step",
  },
  {
    fields: ["lateSignalsFrom"],
    requires: ({ result, journalLength }) => result?.kind === "failure" && journalLength > 0,
    violation: "is not a failure with a journal",
  },
  {
    fields: ["lateSignals"],
    requires: ({ extras }) => extras?.lateSignalsFrom !== undefined,
    violation: "keeps no late signals",
  },
  {
    fields: ["eventQuestion"],
    requires: ({ extras }) => extras?.undoneEvents?.asks === true,
    violation: "is not part of a repair",
  },
  {
    fields: ["isAwaitedDelay"],
    requires: ({ status }) => status === "scheduled",
    violation: "is not scheduled",
  },
  {
    fields: ["isPauseRequested"],
    requires: ({ status }) => status === "paused",
    violation: "is not paused",
  },
  {
    fields: ["outcomes"],
    requires: ({ extras }) => extras?.outcomesVersion !== undefined,
    violation: "has no outcomesVersion",
  },
];

/** Returns the first problem, if there is one. */
export function checkExtras(row: Readonly<Invocation>): string | undefined {
  const { extras } = row;
  if (extras === undefined) return undefined;
  for (const { fields, requires, violation } of RULES) {
    if (requires(row)) continue;
    for (const field of fields)
      if (extras[field] !== undefined) return `has the field ${field}, but ${violation}`;
  }
  return undefined;
}
