/**
 * The operator actions on invocations. The admin API, the client, the CLI, the console, the documentation and the simulator
 * all derive from this table. docs/internals/extending.md explains how to add an action.
 */

import type { InvocationDetail } from "./admin/invocations.ts";
import { OPEN_STATUSES, type InvocationStatus } from "./invocation-filter.ts";
import type { Role } from "./roles.ts";

export type ActionInfo = {
  /** The label that precedes "3 invocations" in the console's job list, such as "Cancel". */
  readonly title: string;
  /** One line, for the command list and the documentation. */
  readonly summary: string;
  /** A paragraph, for the command's help and documentation. */
  readonly description: string;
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
  readonly fields: Readonly<Record<string, ActionField>>;
  /** Two mutually exclusive fields. */
  readonly notBoth?: readonly [one: string, other: string, why?: string];
  /** A request body that is accepted for any invocation that the action applies to. The simulator and tests send it. */
  readonly sample: Readonly<Record<string, unknown>>;
  /** Examples for the help: the arguments after `holdfast invocations NAME`, and an explanation. */
  readonly examples: ReadonlyArray<readonly [line: string, help: string]>;
  /** The buttons on the console's invocation page. */
  readonly offers: readonly ActionOffer[];
};

export type ActionField = {
  readonly kind: keyof ActionValues;
  readonly help: string;
  /** The CLI option name, without dashes. It takes precedence over a filter with the same name. */
  readonly option?: string;
  readonly isRequired?: boolean;
  /** Set if the field applies only to single-invocation requests, or only to bulk requests. */
  readonly only?: "one" | "many";
};

/** The kinds of fields, each with its type in a request. */
export type ActionValues = {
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
  readonly restartPoint: RestartFrom;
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
export type RestartFrom = number | "failed" | "all-failed";

export type ActionOffer = {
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

const BY_ID = ["inv_1bcDe", "one invocation, by id prefix"] as const;

const INVOCATION_ACTIONS = {
  cancel: {
    title: "Cancel",
    summary: "cancel invocations and let their handlers clean up",
    description:
      "The handler's next wait throws a CancelledError, so that the handler can clean up. Calls that the invocation is still " +
      "waiting for are cancelled too. An invocation that has not started is cancelled immediately. An invocation that is " +
      "paused or backing off runs again to clean up. After a cancellation, an error outside a step is not retried: the undo " +
      "steps run and the invocation ends.",
    past: "marked for cancellation",
    unchanged: "is already being cancelled",
    appliesTo: OPEN_STATUSES,
    role: "operator",
    isBulk: true,
    fields: {},
    sample: {},
    examples: [
      BY_ID,
      ["counter/visits", "all invocations of one key, after confirmation"],
      ["mail --after 1h -y --json", "for scripts"],
    ],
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
    summary: "stop invocations immediately, without cleanup",
    description:
      "The handler cannot clean up, and its undo steps do not run. Use this for invocations that do not respond to " +
      "cancellation. Calls that the invocation is waiting for are killed too. Invocations that it started with a send keep " +
      "running.",
    past: "killed",
    unchanged: "has already completed",
    appliesTo: OPEN_STATUSES,
    role: "operator",
    isBulk: true,
    fields: {},
    sample: {},
    examples: [
      BY_ID,
      ["mail/send --status backing-off --dry-run", "preview which invocations would be killed"],
      ["--deployment dp_1cPQ -y", "all invocations pinned to a deployment"],
    ],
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
    summary: "pause invocations until they are resumed",
    description:
      "Pausing ends the current attempt. A step that was running is executed again when the invocation resumes. An exclusive " +
      "handler of an object keeps the lock on its key.",
    past: "paused",
    unchanged: "is already paused",
    appliesTo: ["ready", "running", "backing-off", "suspended"],
    role: "operator",
    isBulk: true,
    fields: {},
    sample: {},
    examples: [BY_ID, ["mail --status backing-off", "stop the retries of a service"]],
    offers: [{ name: "Pause", statuses: ["running", "backing-off", "suspended"], done: "Paused." }],
  },
  resume: {
    title: "Resume",
    summary: "resume paused invocations, or retry failing ones now",
    description:
      "An invocation that is backing off is retried immediately. By default, an invocation resumes on the deployment that " +
      "started it. To resume on another deployment, that deployment's code must be compatible with the journal.",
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
    examples: [
      BY_ID,
      ["mail --on latest -y", "all invocations of a service, on the latest deployment"],
      ["--status backing-off --service mail", "retry now"],
    ],
    offers: [
      { name: "Resume", statuses: ["paused"], look: "main", done: "Resumed." },
      { name: "Retry now", statuses: ["backing-off"], look: "main", done: "Retry started." },
    ],
  },
  restart: {
    title: "Restart",
    summary: "run completed invocations again as new invocations",
    description:
      "A restart creates a new invocation with the same input or an edited input. The original invocation keeps its outcome. " +
      "The new invocation repeats every step, unless you pass --from. Restarting a workflow starts its next run, with the same " +
      "state and promises. A bulk restart skips invocations that a restarted caller will call again, that were already " +
      "restarted, or that were cancelled or killed.",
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
    },
    notBoth: [
      "fromCommand",
      "result",
      "a restart with an edited result continues from that result's command",
    ],
    sample: {},
    examples: [
      ["inv_1bcDe", "restart from the beginning"],
      [
        "deploy --result failure --after 1h --from failed",
        "everything that failed in the last hour, each from its failed step",
      ],
      [`inv_1bcDe --edit 3='{"ok":true}'`, "continue after command 3 with a different result"],
      [
        `--tag customer=ada --result failure --from failed --patch '{"address":{"zip":"10115"}}' --dry-run`,
        "preview which steps are kept and repeated with a corrected input",
      ],
    ],
    // The console has a dedicated dialog that shows the plan.
    offers: [],
  },
  purge: {
    title: "Purge",
    summary: "delete completed invocations, or only their journals",
    description:
      "Purging deletes the result, the idempotency key and the journal. A later call with the same key starts a new " +
      "invocation. The server purges invocations automatically when their retention period ends.",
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
    examples: [
      BY_ID,
      ["mail --before 2h -y", "invocations of a service that are older than two hours"],
      ["mail --journal-only -y", "free space, but keep the results"],
    ],
    offers: [],
  },
  reschedule: {
    title: "Reschedule",
    summary: "change the start time of delayed invocations",
    description: "If you pass neither --at nor --delay, the invocations start immediately.",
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
    examples: [
      ["inv_1bcDe --delay 3d", "three days from now"],
      ["cleanup/remove", "start all delayed calls to a handler now, after confirmation"],
    ],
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
    summary: "set the result of a step in a paused invocation, and resume it",
    description:
      "Use this when a step keeps failing and you have done its work manually. The step is not executed again, and you cannot " +
      "change the result afterwards. The invocation keeps its id, lock, callers and deployment. If other steps also have no " +
      "result, the invocation stays paused until you complete them or resume it.",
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
        help: "result of the step; use null if the step returns nothing",
      },
      step: {
        kind: "text",
        option: "step",
        help: "name of the step; defaults to the only step without a result",
      },
      command: { kind: "count", option: "command", help: "command number of the step, as shown by describe" },
      unencrypted: {
        kind: "flag",
        option: "unencrypted",
        help: "store an unencrypted value even though the handler encrypts its values",
      },
      dryRun: { kind: "flag", option: "dry-run", help: "only report which step would receive the result" },
    },
    notBoth: ["step", "command"],
    sample: { value: "by hand" },
    examples: [
      [`inv_1bcDe --step charge --value '{"receipt":"r-17"}'`, "record a payment that was taken by phone"],
      ["inv_1bcDe --value @result.json --dry-run", "show which step would receive the result"],
    ],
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
          text: "Use this if you have done the step's work manually. The step is not executed again, and the result cannot be changed afterwards.",
          yes: "Set result",
          no: "Cancel",
          inputs: { value: "Result (JSON)", step: "Step name (required if several steps have no result)" },
        },
      },
    ],
  },
  move: {
    title: "Move",
    summary: "move waiting invocations to another compatible deployment",
    description:
      "The target deployment first replays each journal, without executing anything. Incompatible invocations are not moved. Sleeps and " +
      "waits continue unchanged. An invocation that is backing off is retried immediately, and a paused invocation stays paused.",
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
    examples: [
      BY_ID,
      ["--deployment dp_1cPQ --dry-run", "preview which invocations can move off an old deployment"],
      ["--tag customer=ada --resume -y", "move one customer's invocations to the latest deployment"],
    ],
    offers: [
      {
        name: "Move to latest deployment…",
        statuses: ["backing-off", "suspended", "paused"],
        done: "Moved.",
        question: {
          title: "Move this invocation to the latest deployment?",
          text: "If its journal is compatible, the invocation runs its remaining steps with the latest code.",
          yes: "Move invocation",
          no: "Cancel",
        },
      },
    ],
  },
} as const satisfies Readonly<Record<string, ActionInfo>>;

export type InvocationAction = keyof typeof INVOCATION_ACTIONS;

export const ACTION_NAMES = Object.keys(INVOCATION_ACTIONS) as readonly InvocationAction[];

/** Returns the table entry of an action, widened to `ActionInfo`. */
export function actionInfo(action: InvocationAction): ActionInfo {
  return INVOCATION_ACTIONS[action];
}

/** Returns the request fields of an action, for a single-invocation or a bulk request. */
export function actionFields(
  action: InvocationAction,
  about: "one" | "many",
): ReadonlyArray<readonly [name: string, field: ActionField]> {
  return Object.entries(actionInfo(action).fields).filter(([, { only = about }]) => only === about);
}

type FieldsOf<Action extends InvocationAction> = (typeof INVOCATION_ACTIONS)[Action]["fields"];

/** Every field in the table as a pair of name and kind, excluding the fields that are only for bulk requests. */
export type ActionFieldKinds<Action extends InvocationAction = InvocationAction> = {
  [Each in Action]: {
    [Name in keyof FieldsOf<Each>]: FieldsOf<Each>[Name] extends { readonly only: "many" }
      ? never
      : FieldsOf<Each>[Name] extends { readonly kind: infer Kind extends keyof ActionValues }
        ? { name: Name & string; kind: Kind }
        : never;
  }[keyof FieldsOf<Each>];
}[Action];

/**
 * The body of `POST` or `PATCH /invocations/{id}/{action}`. Without `Action`, the type has the fields of all actions. The
 * server rejects fields that the action does not support.
 */
export type InvocationActionRequest<Action extends InvocationAction = InvocationAction> = {
  readonly [Field in ActionFieldKinds<Action> as Field["name"]]?: ActionValues[Field["kind"]];
};
