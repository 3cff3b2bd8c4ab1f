/** The error catalog entries for operator actions on invocations. */
import type { ErrorCatalogueEntry } from "./error-entry.ts";

export const actionErrors = {
  "invocation-completed": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" has already completed',
    hint: "A completed invocation cannot be changed. To run it again as a new invocation: holdfast invocations restart <id>",
  },
  "invocation-runs-elsewhere": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" is currently running on another deployment',
    hint: "Pause it first: holdfast invocations pause <id> && holdfast invocations resume <id> --on <deployment>",
  },
  "invocation-id-ambiguous": {
    status: 409,
    source: "admin",
    message: 'Several invocation ids start with "{prefix}"',
    hint: "Use more characters of the id. The details list some of the matching ids.",
  },
  "bulk-action-not-found": {
    status: 404,
    source: "admin",
    message: 'There is no bulk action "{id}"',
    hint: "Only the most recent bulk actions are kept. To list them, run holdfast jobs list.",
  },
  "invocation-not-completed": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" has not completed yet',
    hint:
      "Wait for the invocation to complete, or stop it first. holdfast invocations cancel <id> lets its handler clean up, and " +
      "holdfast invocations kill <id> does not.",
  },
  "invocation-not-scheduled": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" is not waiting for its start time',
    hint: "You can reschedule only an invocation that was sent with a delay and has not started.",
  },
  "invocation-not-paused": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" is not paused',
    hint: "Pause the invocation first, so that the step is not executed in the meantime: holdfast invocations pause <id>",
  },
  "step-not-open": {
    status: 409,
    source: "admin",
    message: "{reason}. Steps without a result: {open}",
    hint: "You can set the result only of a ctx.run step that has started and has no result yet. To see the journal, describe the invocation.",
  },
  "step-ambiguous": {
    status: 409,
    source: "admin",
    message: "Several steps have no result: {steps}",
    hint: "Select the step by name with --step, or by number with --command.",
  },
  "outcome-not-recordable": {
    status: 409,
    source: "admin",
    message: "The outcome cannot be recorded: {reason}",
    hint: "Nothing was changed. To see the steps and their outcomes, describe the invocation.",
  },
  "invocation-not-started": {
    status: 425,
    source: "admin",
    message: 'Invocation "{invocationId}" has not started yet',
    hint: "Wait until the invocation has started, or cancel it: holdfast invocations cancel <id>",
  },
  "journal-gone": {
    status: 410,
    source: "admin",
    message: 'The journal of invocation "{invocationId}" has been deleted',
    hint: "To keep journals longer, raise journalRetention in the options of the service.",
  },
  "restart-point-invalid": {
    status: 400,
    source: "admin",
    message: 'Invocation "{invocationId}" cannot be restarted from {from}: {reason}',
    hint: "Choose a command such that all earlier commands have a result. Restarting from 0 repeats everything.",
  },
  "restart-unsafe": {
    status: 409,
    source: "admin",
    message:
      'Invocation "{invocationId}" cannot be restarted from its failed step, because work could be repeated or skipped: {reason}',
    hint:
      "Review the steps and choose a restart point. holdfast invocations restart <id> --from <n> keeps the journal up to that " +
      "command and repeats the rest. Without --from, every step is repeated.",
  },
  "input-not-patchable": {
    status: 409,
    source: "admin",
    message:
      'The input of "{invocationId}" cannot be patched, because it is encrypted or is not a JSON object',
    hint: "Replace the whole input instead: holdfast invocations restart <id> --input <json>",
  },
  "move-would-stop": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" is incompatible with {deploymentId}: {reason}',
    hint: "The invocation was not moved. Let it finish on its current deployment, or deploy compatible code and retry the move.",
  },
  "move-unchecked": {
    status: 409,
    source: "admin",
    message: 'It is unknown whether "{invocationId}" is compatible with {deploymentId}: {reason}',
    hint: "To move the invocation anyway: holdfast invocations move <id> --on <deployment> --unchecked.",
  },
  "restart-unsupported": {
    status: 422,
    source: "admin",
    message: 'Invocation "{invocationId}" cannot be restarted: {reason}',
    hint: "Restart the invocation from 0, which repeats everything. For a workflow, restart the most recent run.",
  },
} as const satisfies Readonly<Record<string, ErrorCatalogueEntry>>;
