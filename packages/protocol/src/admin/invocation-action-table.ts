/**
 * The operator actions on invocations. The admin API, the client, the CLI, the console, the documentation and the simulator
 * all derive from this table. docs/internals/extending.md explains how to add an action.
 */

import { OPEN_STATUSES, type InvocationStatus } from "../invocation-filter.ts";
import type { Role } from "../roles.ts";
import type { ManualStepOutcome } from "../step-outcome.ts";
import type { InvocationDetail } from "./invocations.ts";

export type InvocationActionInfo = {
  /** The label that precedes "3 invocations" in the console's job list, such as "Cancel". */
  readonly title: string;
  /** The text that follows an id or a count on success, such as "killed". */
  readonly past: string;
  /** The text that follows an id if there was nothing to do, such as "is already paused". */
  readonly unchanged: string;
  /**
   * The statuses that are selected if a filter specifies none. This is only a default: the state machine decides whether the
   * action is allowed.
   */
  readonly appliesTo: readonly InvocationStatus[];
  /** The role that the action requires. Viewers cannot perform any action. */
  readonly role: Exclude<Role, "viewer">;
  /** True if the action can be applied to all invocations that match a filter. */
  readonly isBulk: boolean;
  /** The fields of the request body, in the order in which the command's help lists them. */
  readonly fields: Readonly<Record<string, CallActionParamSpec>>;
  /** Two mutually exclusive fields. */
  readonly notBoth?: readonly [one: string, other: string, why?: string];
  /** A request body that is accepted for any invocation that the action applies to. The simulator and tests send it. */
  readonly sample: Readonly<Record<string, unknown>>;
  /** The buttons on the console's invocation page. */
  readonly offers: readonly ActionButtonSpec[];
};

export type CallActionParamSpec = {
  readonly kind: keyof ActionFieldJsonTypes;
  readonly help: string;
  /** The CLI option name, without dashes. It takes precedence over a filter with the same name. */
  readonly option?: string;
  /** True if the CLI takes the field as a positional argument after the invocation ID. Not for bulk actions. */
  readonly isArgument?: true;
  readonly isRequired?: boolean;
  /** The name of another field that makes this required field unnecessary. */
  readonly replacedBy?: string;
  /** Set if the field applies only to single-invocation requests, or only to bulk requests. */
  readonly only?: "one" | "many";
};

/** The kinds of fields, each with its type in a request. */
export type ActionFieldJsonTypes = {
  readonly text: string;
  readonly flag: boolean;
  readonly count: number;
  /** An ISO date. */
  readonly time: string;
  /** A duration such as "90s" or "3d". */
  readonly duration: string;
  /** Any value in its stored JSON form, null included. */
  readonly value: unknown;
  readonly deployment: "keep" | "latest" | (string & {});
  readonly restartPoint: RestartFromOption;
  /** A step, identified by its name or by its command index. */
  readonly step: string | number;
  readonly steps: ReadonlyArray<string | number>;
  readonly stepChoice: "keep" | "rerun";
  readonly outcome: ManualStepOutcome;
  /** A new result for a command, identified by its index or by its step name. */
  readonly editedResult: ({ readonly command: number } | { readonly step: string }) & {
    readonly value: unknown;
  };
  /**
   * A JSON Merge Patch. Each of its fields, at any depth, replaces the field with the same name. A null value removes the
   * field.
   */
  readonly patch: Readonly<Record<string, unknown>>;
};

/**
 * The index of the last command that a restart keeps. "failed" keeps the results that are still valid, and retries the
 * failures that ended the run. "all-failed" also retries the failures that the handler recovered from.
 */
export type RestartFromOption = number | "failed" | "all-failed";

export type ActionButtonSpec = {
  /** The button's label. */
  readonly name: string;
  readonly statuses: readonly InvocationStatus[];
  /** A condition in addition to the status. */
  readonly when?: (detail: InvocationDetail) => boolean;
  /** The button's style: "main" for the most likely next step, and "final" for a last resort. */
  readonly look?: "main" | "final";
  /** The message that is shown afterward. */
  readonly done: string;
  /** The confirmation dialog. `inputs` maps the name of each request field that the dialog prompts for to its label. */
  readonly question?: {
    readonly title: string;
    readonly text: string;
    readonly yes: string;
    readonly no: string;
    readonly inputs?: Readonly<Record<string, string>>;
  };
};

const UNENCRYPTED = {
  kind: "flag",
  option: "unencrypted",
  help: "store an unencrypted value even though the handler encrypts its values",
} as const;

const INVOCATION_ACTIONS = {
  cancel: {
    title: "Cancel",
    past: "marked for cancellation",
    unchanged: "is already being cancelled",
    appliesTo: OPEN_STATUSES,
    role: "operator",
    isBulk: true,
    fields: {},
    sample: {},
    offers: [
      {
        name: "Cancel…",
        statuses: OPEN_STATUSES,
        when: ({ cancelRequested }) => cancelRequested !== true,
        done: "Cancelled.",
        question: {
          title: "Cancel this invocation?",
          text: "The handler's next wait throws an error, so that it can undo its work. Calls that it is waiting for are cancelled too.",
          yes: "Cancel invocation",
          no: "Keep invocation",
        },
      },
    ],
  },
  kill: {
    title: "Kill",
    past: "killed",
    unchanged: "has already completed",
    appliesTo: OPEN_STATUSES,
    role: "operator",
    isBulk: true,
    fields: {},
    sample: {},
    offers: [
      {
        name: "Kill…",
        statuses: OPEN_STATUSES,
        look: "final",
        done: "Killed.",
        question: {
          title: "Kill this invocation?",
          text: "The invocation and the calls that it is waiting for stop immediately. Undo steps do not run. To allow cleanup, cancel it instead.",
          yes: "Kill invocation",
          no: "Keep invocation",
        },
      },
    ],
  },
  pause: {
    title: "Pause",
    past: "paused",
    unchanged: "is already paused",
    appliesTo: ["ready", "running", "backing-off", "suspended"],
    role: "operator",
    isBulk: true,
    fields: {},
    sample: {},
    offers: [{ name: "Pause", statuses: ["running", "backing-off", "suspended"], done: "Paused." }],
  },
  resume: {
    title: "Resume",
    past: "resumed",
    unchanged: "is already running",
    appliesTo: ["paused"],
    role: "operator",
    isBulk: true,
    fields: {
      deployment: {
        kind: "deployment",
        option: "on",
        help: "deployment to resume on: keep (the current one, default), latest, or an id",
      },
    },
    sample: {},
    offers: [
      {
        name: "Resume",
        statuses: ["paused"],
        when: ({ hasUnstoredResult, hasCommitQuestion }) => (hasUnstoredResult ?? hasCommitQuestion) !== true,
        look: "main",
        done: "Resumed.",
      },
      {
        name: "Run step again…",
        statuses: ["paused"],
        when: ({ hasUnstoredResult }) => hasUnstoredResult === true,
        done: "Resumed.",
        question: {
          title: "Run the step again?",
          text: "The step has already run, so its side effects will be repeated. To avoid this, set the step's result instead.",
          yes: "Run again",
          no: "Cancel",
        },
      },
      {
        name: "Resume on deployment…",
        statuses: ["paused"],
        when: ({ hasUnstoredResult, hasCommitQuestion }) => (hasUnstoredResult ?? hasCommitQuestion) !== true,
        done: "Resumed.",
        question: {
          title: "Resume this invocation on another deployment?",
          text: "The journal is not checked against that deployment's code. To check it first, move the invocation, and then resume it.",
          yes: "Resume invocation",
          no: "Cancel",
          inputs: { deployment: "Deployment" },
        },
      },
      { name: "Retry now", statuses: ["backing-off"], look: "main", done: "Retry started." },
    ],
  },
  restart: {
    title: "Restart",
    past: "restarted",
    unchanged: "was already restarted",
    appliesTo: ["completed"],
    role: "operator",
    isBulk: true,
    fields: {
      fromCommand: {
        kind: "restartPoint",
        option: "from",
        help:
          "keep the journal up to command N, as numbered by describe; failed keeps the successful steps and runs the rest; " +
          "all-failed also repeats failures that the handler continued past",
      },
      keep: {
        kind: "steps",
        option: "keep",
        help: "steps in question that keep their results, by name or command number",
      },
      rerun: {
        kind: "steps",
        option: "rerun",
        help: "steps in question that run again, by name or command number",
      },
      repeatSteps: {
        kind: "steps",
        option: "repeat-step",
        help: "successful steps that run again, by name or command number",
      },
      undone: {
        kind: "steps",
        option: "undone",
        help: "steps that error handling or an operator has reversed, which run again with new idempotency keys",
      },
      others: { kind: "stepChoice", option: "others", help: "keep or rerun all remaining steps in question" },
      rereadState: {
        kind: "flag",
        option: "reread-state",
        help: "read the current state; use this only if the kept work does not depend on the state that has changed",
      },
      result: {
        kind: "editedResult",
        option: "edit",
        help: "keep the journal up to command N or the named step, and continue as if it had returned this value",
      },
      patch: {
        kind: "patch",
        option: "patch",
        help: "change fields of the input; objects are merged, and null removes a field",
      },
      input: { kind: "value", option: "input", only: "one", help: "replace the input with this value" },
      deployment: {
        kind: "deployment",
        option: "on",
        help: "deployment to run on: latest (default), keep (the original one), or an id",
      },
      dryRun: {
        kind: "flag",
        only: "one",
        help: "only return the plan, which lists the steps to keep and the steps to repeat",
      },
      repeat: {
        kind: "flag",
        option: "repeat",
        only: "many",
        help: "include invocations whose work would be done twice",
      },
      includeCancelled: {
        kind: "flag",
        option: "include-cancelled",
        only: "many",
        help: "include invocations that were cancelled or killed",
      },
      includeSkipped: {
        kind: "flag",
        option: "include-skipped",
        only: "many",
        help: "include invocations that need no repair, such as stopped, replaced or handled ones",
      },
    },
    notBoth: [
      "fromCommand",
      "result",
      "a restart with an edited result continues from that result's command",
    ],
    sample: {},
    // The console has a dedicated dialog that shows the plan.
    offers: [],
  },
  purge: {
    title: "Purge",
    past: "purged",
    unchanged: "had nothing to purge",
    appliesTo: ["completed"],
    role: "operator",
    isBulk: true,
    fields: {
      journalOnly: {
        kind: "flag",
        option: "journal-only",
        help: "delete only the journal and keep the result",
      },
    },
    sample: {},
    offers: [],
  },
  reschedule: {
    title: "Reschedule",
    past: "rescheduled",
    unchanged: "already has this start time",
    appliesTo: ["scheduled"],
    role: "operator",
    isBulk: true,
    fields: {
      at: { kind: "time", option: "at", help: "start at this time, such as 2026-11-24T06:00:00Z" },
      delay: { kind: "duration", option: "delay", help: "start after this delay, such as 90s or 3d" },
    },
    notBoth: ["at", "delay"],
    sample: { delay: "1s" },
    offers: [
      {
        name: "Start now…",
        statuses: ["scheduled"],
        done: "Started.",
        question: {
          title: "Start this invocation now?",
          text: "The handler runs immediately instead of at its scheduled time.",
          yes: "Start now",
          no: "Cancel",
        },
      },
    ],
  },
  "complete-step": {
    title: "Set step result",
    past: "given a step result",
    unchanged: "already has that step result",
    appliesTo: ["paused"],
    role: "operator",
    isBulk: false,
    fields: {
      value: {
        kind: "value",
        option: "value",
        isRequired: true,
        replacedBy: "skipUndo",
        help: "result of the step; use null if the step returns nothing",
      },
      step: {
        kind: "text",
        option: "step",
        help: "name of the step; defaults to the only step without a result",
      },
      command: { kind: "count", option: "command", help: "command number of the step, as shown by describe" },
      skipUndo: {
        kind: "count",
        option: "skip-undo",
        help: "instead of setting a value, record the undo step with this command number as failed; the effect of its step stays",
      },
      unencrypted: UNENCRYPTED,
      dryRun: { kind: "flag", option: "dry-run", help: "only report which step would receive the result" },
    },
    notBoth: ["step", "command"],
    sample: { value: "by hand" },
    offers: [
      {
        name: "Set step result…",
        statuses: ["paused"],
        // Also offer the action if the journal is only partly loaded, because an open step may be in the unloaded part.
        when: ({ journal, journalEntries }) =>
          journal.length < journalEntries ||
          journal.some(({ type, completed }) => type === "Run" && completed === false),
        done: "Step result saved.",
        question: {
          title: "Set the step's result?",
          text: "Use this if the step has already run, or if you have done its work manually. The step is not executed again, and the result cannot be changed afterwards. A result for an undo declares that the original step is reversed, so a restart repeats that step.",
          yes: "Set result",
          no: "Cancel",
          inputs: { value: "Result (JSON)", step: "Step name (required if several steps have no result)" },
        },
      },
    ],
  },
  move: {
    title: "Move",
    past: "moved",
    unchanged: "is already on that deployment",
    appliesTo: ["ready", "backing-off", "suspended", "paused"],
    role: "operator",
    isBulk: true,
    fields: {
      deployment: {
        kind: "deployment",
        option: "on",
        help: "deployment to continue on: latest (default), or an id",
      },
      resume: { kind: "flag", option: "resume", help: "also resume paused invocations after moving them" },
      unchecked: {
        kind: "flag",
        option: "unchecked",
        help: "also move invocations whose compatibility is unknown, such as those of Restate's SDKs",
      },
    },
    sample: {},
    offers: [
      {
        name: "Move to deployment…",
        statuses: ["backing-off", "suspended", "paused"],
        done: "Moved.",
        question: {
          title: "Move this invocation to another deployment?",
          text: "If its journal is compatible, the invocation runs its remaining steps with that deployment's code.",
          yes: "Move invocation",
          no: "Cancel",
          inputs: { deployment: "Deployment" },
        },
      },
    ],
  },
  "resolve-commit": {
    title: "Resolve the transaction of",
    past: "given an answer about lost commits",
    unchanged: "already has that answer",
    appliesTo: ["paused"],
    role: "operator",
    isBulk: false,
    fields: {
      answer: {
        kind: "text",
        option: "as",
        isRequired: true,
        help: "ID of the lost commit that is the same work, new, or all-new",
      },
      attempt: {
        kind: "count",
        option: "attempt",
        help: "reject the answer unless this attempt has asked the open question",
      },
    },
    sample: { answer: "new" },
    offers: [],
  },
  "abandon-calls": {
    title: "Abandon the calls of",
    past: "released from waiting for callees",
    unchanged: "is not waiting for cancelled callees",
    appliesTo: ["running", "suspended"],
    role: "operator",
    isBulk: true,
    fields: {},
    sample: {},
    offers: [
      {
        name: "Stop waiting…",
        statuses: OPEN_STATUSES,
        when: ({ waitingForCallees }) => waitingForCallees !== undefined,
        done: "Stopped waiting.",
        question: {
          title: "Stop waiting for the cancelled callees?",
          text: "The undo steps run, unless retries were exhausted. The key is released, although the callees can still have effects.",
          yes: "Stop waiting",
          no: "Keep waiting",
        },
      },
    ],
  },
  "record-outcome": {
    title: "Record outcome",
    past: "updated",
    unchanged: "already has that outcome",
    appliesTo: ["completed"],
    role: "operator",
    isBulk: false,
    fields: {
      step: { kind: "step", isArgument: true, isRequired: true, help: "name or command number of the step" },
      outcome: { kind: "outcome", isArgument: true, isRequired: true, help: "no-effect, done or undone" },
      value: { kind: "value", option: "value", help: "result of a step that is done" },
      unencrypted: UNENCRYPTED,
    },
    sample: { step: 1, outcome: "done" },
    // The console offers the action for each step of the journal.
    offers: [],
  },
} as const satisfies Readonly<Record<string, InvocationActionInfo>>;

export type InvocationAction = keyof typeof INVOCATION_ACTIONS;

export const CALL_ACTION_NAMES = Object.keys(INVOCATION_ACTIONS) as readonly InvocationAction[];

/** Returns the table entry of an action, widened to `InvocationActionInfo`. */
export function callActionInfo(action: InvocationAction): InvocationActionInfo {
  return INVOCATION_ACTIONS[action];
}

/** Returns the request fields of an action, for a single-invocation or a bulk request. */
export function callActionFields(
  action: InvocationAction,
  about: "one" | "many",
): ReadonlyArray<readonly [name: string, field: CallActionParamSpec]> {
  return Object.entries(callActionInfo(action).fields).filter(([, { only = about }]) => only === about);
}

type FieldsOf<Action extends InvocationAction> = (typeof INVOCATION_ACTIONS)[Action]["fields"];

/** Every field in the table as a pair of name and kind, excluding the fields that are only for bulk requests. */
export type InvocationActionFields<Action extends InvocationAction = InvocationAction> = {
  [Each in Action]: {
    [Name in keyof FieldsOf<Each>]: FieldsOf<Each>[Name] extends { readonly only: "many" }
      ? never
      : FieldsOf<Each>[Name] extends { readonly kind: infer Kind extends keyof ActionFieldJsonTypes }
        ? { name: Name & string; kind: Kind }
        : never;
  }[keyof FieldsOf<Each>];
}[Action];

/**
 * The body of `POST` or `PATCH /invocations/{id}/{action}`. Without `Action`, the type has the fields of all actions. The
 * server rejects fields that the action does not support.
 */
export type InvocationActionRequest<Action extends InvocationAction = InvocationAction> = {
  readonly [Field in InvocationActionFields<Action> as Field["name"]]?: ActionFieldJsonTypes[Field["kind"]];
};
