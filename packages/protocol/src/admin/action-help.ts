/** The help for the actions in `invocation-action-table.ts`. It is a separate table so that the console does not include it. */

import type { InvocationAction } from "./invocation-action-table.ts";

type ActionHelp = {
  /** One line, for the command list and the documentation. */
  readonly summary: string;
  /** A paragraph, for the command's help and documentation. */
  readonly description: string;
  /** Examples for the help: the arguments after `holdfast invocations NAME`, and an explanation. */
  readonly examples: ReadonlyArray<readonly [line: string, help: string]>;
};

const BY_ID = ["inv_1bcDe", "one invocation, by id prefix"] as const;

export const INVOCATION_ACTION_HELP: Readonly<Record<InvocationAction, ActionHelp>> = {
  cancel: {
    summary: "cancel invocations and let their handlers clean up",
    description:
      "The handler's next wait throws a CancelledError, so that the handler can clean up. Calls that the invocation is still " +
      "waiting for are cancelled too. An invocation that has not started is cancelled immediately. An invocation that is " +
      "paused or backing off runs again to clean up. After a cancellation, an error outside a step is not retried: the undo " +
      "steps run and the invocation ends.",
    examples: [
      BY_ID,
      ["counter/visits", "all invocations of one key, after confirmation"],
      ["mail --after 1h -y --json", "for scripts"],
    ],
  },
  kill: {
    summary: "stop invocations immediately, without cleanup",
    description:
      "The handler cannot clean up, and its undo steps do not run. Use this for invocations that do not respond to " +
      "cancellation. Calls that the invocation is waiting for are killed too. Invocations that it started with a send keep " +
      "running.",
    examples: [
      BY_ID,
      ["mail/send --status backing-off --dry-run", "preview which invocations would be killed"],
      ["--deployment dp_1cPQ -y", "all invocations pinned to a deployment"],
    ],
  },
  pause: {
    summary: "pause invocations until they are resumed",
    description:
      "Pausing ends the current attempt. A step that was running is executed again when the invocation resumes. An exclusive " +
      "handler of an object keeps the lock on its key.",
    examples: [BY_ID, ["mail --status backing-off", "stop the retries of a service"]],
  },
  resume: {
    summary: "resume paused invocations, or retry failing ones now",
    description:
      "An invocation that is backing off is retried immediately. By default, an invocation resumes on the deployment that " +
      "started it. To resume on another deployment, that deployment's code must be compatible with the journal.",
    examples: [
      BY_ID,
      ["mail --on latest -y", "all invocations of a service, on the latest deployment"],
      ["--status backing-off --service mail", "retry now"],
    ],
  },
  restart: {
    summary: "run completed invocations again as new invocations",
    description:
      "A restart creates a new invocation with the same input or an edited input. The original invocation keeps its outcome. " +
      "The new invocation repeats every step, unless you pass --from. Restarting a workflow starts its next run, with the same " +
      "state and promises. A bulk restart skips invocations that a restarted caller will call again, that were already " +
      "restarted, or that were cancelled or killed. If the journal does not show what is safe, the restart lists its " +
      "questions. Answer them with --keep, --rerun, --others or --reread-state.",
    examples: [
      ["inv_1bcDe", "restart from the beginning"],
      [
        "deploy --result failure --after 1h --from failed",
        "everything that failed in the last hour, each from its failed step",
      ],
      ["inv_1bcDe --from failed --keep notify", "answer a question: do not repeat the step notify"],
      [`inv_1bcDe --edit 3='{"ok":true}'`, "continue after command 3 with a different result"],
      [
        `--tag customer=ada --result failure --from failed --patch '{"address":{"zip":"10115"}}' --dry-run`,
        "preview which steps are kept and repeated with a corrected input",
      ],
    ],
  },
  purge: {
    summary: "delete completed invocations, or only their journals",
    description:
      "Purging deletes the result, the idempotency key and the journal. A later call with the same key starts a new " +
      "invocation. The server purges invocations automatically when their retention period ends.",
    examples: [
      BY_ID,
      ["mail --before 2h -y", "invocations of a service that are older than two hours"],
      ["mail --journal-only -y", "free space, but keep the results"],
    ],
  },
  reschedule: {
    summary: "change the start time of delayed invocations",
    description: "If you pass neither --at nor --delay, the invocations start immediately.",
    examples: [
      ["inv_1bcDe --delay 3d", "three days from now"],
      ["cleanup/remove", "start all delayed calls to a handler now, after confirmation"],
    ],
  },
  "complete-step": {
    summary: "set the result of a step in a paused invocation, and resume it",
    description:
      "Use this when a step keeps failing and you have done its work manually, or when its result was not stored. " +
      "The step is not executed again, and you cannot " +
      "change the result afterwards. The invocation keeps its id, lock, callers and deployment. If other steps also have no " +
      "result, the invocation stays paused until you complete them or resume it.",
    examples: [
      [`inv_1bcDe --step charge --value '{"receipt":"r-17"}'`, "record a payment that was taken by phone"],
      ["inv_1bcDe --skip-undo 7", "skip a stuck undo step, and run the remaining undos"],
      ["inv_1bcDe --value @result.json --dry-run", "show which step would receive the result"],
    ],
  },
  "resolve-commit": {
    summary: "say whether a paused transaction was committed before a restore, and resume it",
    description:
      "After a restore, a transaction pauses if it may be one of the commits that the restore lost, but its input or earlier " +
      "results differ. Describe the invocation to compare the transaction with those commits.",
    examples: [
      [
        "inv_1bcDe --as 0b6f6e0c-5d0e-4c59-9a5e-0d1f4f6a7b21",
        "use the result of this commit, and commit nothing",
      ],
      ["inv_1bcDe --as new", "commit this transaction"],
      ["inv_1bcDe --as all-new", "commit it, and ask no more about these commits"],
    ],
  },
  "abandon-calls": {
    summary: "let failed invocations end without waiting for their cancelled callees",
    description:
      "A failed or cancelled handler waits for its callees to end before it runs its undo steps. This action ends that wait. " +
      "The undo steps then run, unless the invocation failed because its retries were exhausted, and the key is released. " +
      "The callees stay cancelled, but can have effects until they end.",
    examples: [BY_ID, ["deploy --dry-run", "preview which invocations of a service are affected"]],
  },
  "record-outcome": {
    summary: "record what a step of a completed invocation really did",
    description:
      "Use this after you have checked a step whose outcome is unknown, or have reversed a step manually. Specify the step " +
      "and its outcome: no-effect, done or undone. A restart keeps a step that is done, and runs any other step with a new " +
      "idempotency key. Without --value, a successful step keeps its result, and a failed step returns undefined. A call or " +
      "send can only be recorded as undone. The action runs nothing, and a later record replaces an earlier one.",
    examples: [
      ["inv_1bcDe charge no-effect", "the bank has no record of the payment"],
      [
        `inv_1bcDe charge done --value '{"receipt":"r-17"}'`,
        "the payment was made, but its response was lost",
      ],
      ["inv_1bcDe 3 undone", "you have reversed command 3 manually"],
    ],
  },
  move: {
    summary: "move waiting invocations to another compatible deployment",
    description:
      "The target deployment first replays each journal, without executing anything. Incompatible invocations are not moved. Sleeps and " +
      "waits continue unchanged. An invocation that is backing off is retried immediately, and a paused invocation stays paused.",
    examples: [
      BY_ID,
      ["--deployment dp_1cPQ --dry-run", "preview which invocations can move off an old deployment"],
      ["--tag customer=ada --resume -y", "move one customer's invocations to the latest deployment"],
    ],
  },
};
