/** The part of the error catalog for operator actions on invocations. */
import type { ErrorEntry } from "./error-entry.ts";

export const actionErrors = {
  "invocation-completed": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" has already completed',
    hint: "Only invocations that have not completed can be changed. To run it again as a new one: holdfast invocations restart <id>",
  },
  "invocation-runs-elsewhere": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" runs on another deployment at this moment',
    hint: "Pause it first: holdfast invocations pause <id> && holdfast invocations resume <id> --on <deployment>",
  },
  "invocation-id-ambiguous": {
    status: 409,
    source: "admin",
    message: 'Several invocation ids begin with "{prefix}"',
    hint: "Use more characters of the id. The details list some of the matching ids.",
  },
  "bulk-action-not-found": {
    status: 404,
    source: "admin",
    message: 'There is no bulk action "{id}"',
    hint: "Only the newest bulk actions are kept. holdfast jobs list shows them.",
  },
  "invocation-not-completed": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" has not completed yet',
    hint: "Wait for it, or end it first. holdfast invocations cancel <id> lets its handler clean up, and holdfast invocations kill <id> does not.",
  },
  "invocation-not-scheduled": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" is not waiting for its start time',
    hint: "Only an invocation that was sent with a delay and has not started can be rescheduled.",
  },
  "invocation-not-paused": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" is not paused',
    hint: "Pause it first, so that the step is not executed meanwhile: holdfast invocations pause <id>",
  },
  "step-not-open": {
    status: 409,
    source: "admin",
    message: "{reason}. Steps without a result: {open}",
    hint: "Only a step of ctx.run that has begun and has no result can be given one. describe shows the journal.",
  },
  "step-ambiguous": {
    status: 409,
    source: "admin",
    message: "Several steps have no result: {steps}",
    hint: "Say which one: by its name with --step, or by its number with --command.",
  },
  "invocation-not-started": {
    status: 425,
    source: "admin",
    message: 'Invocation "{invocationId}" has not started yet',
    hint: "Wait until it has started, or cancel it: holdfast invocations cancel <id>",
  },
  "journal-gone": {
    status: 410,
    source: "admin",
    message: 'The journal of invocation "{invocationId}" is no longer kept',
    hint: "Raise journalRetention in the service's options to keep journals for longer.",
  },
  "restart-point-invalid": {
    status: 400,
    source: "admin",
    message: 'Invocation "{invocationId}" cannot be restarted from {from}: {reason}',
    hint: "Choose a command before which every command has its result. 0 repeats everything.",
  },
  "restart-unsafe": {
    status: 409,
    source: "admin",
    message:
      'Invocation "{invocationId}" is not restarted from its failed step, because work could be done twice or be left out: {reason}',
    hint: "Look at its steps, and choose. holdfast invocations restart <id> --from <n> keeps all up to that command, and does the rest once more. Without --from, everything is done once more.",
  },
  "input-not-patchable": {
    status: 409,
    source: "admin",
    message: 'The input of "{invocationId}" is no JSON object, or is encrypted, so it has no fields to patch',
    hint: "Give it a whole input: holdfast invocations restart <id> --input <json>",
  },
  "move-would-stop": {
    status: 409,
    source: "admin",
    message: 'Invocation "{invocationId}" is incompatible with {deploymentId}: {reason}',
    hint: "It stays where it is. Let it finish there, or deploy compatible code and move it again.",
  },
  "move-unchecked": {
    status: 409,
    source: "admin",
    message: 'It is unknown whether "{invocationId}" is compatible with {deploymentId}: {reason}',
    hint: "holdfast invocations move <id> --on <deployment> --unchecked moves it anyway.",
  },
  "restart-unsupported": {
    status: 422,
    source: "admin",
    message: 'Invocation "{invocationId}" cannot be restarted: {reason}',
    hint: "Restart it from 0, which repeats everything. Of a workflow, restart the newest run.",
  },
} as const satisfies Readonly<Record<string, ErrorEntry>>;
