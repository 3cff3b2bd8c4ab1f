/** The error catalog entries for failures of attempts and handlers. These errors appear in an invocation's details. */
import type { ErrorCatalogueEntry } from "./error-entry.ts";

export const executionErrors = {
  "invocation-failed": {
    status: 500,
    source: "invocation",
    message: "{reason}",
    hint:
      "The handler failed with this error. Calling the handler again starts a new invocation, unless you use the same " +
      "idempotency key or workflow key.",
  },
  "handler-error": {
    status: 500,
    source: "invocation",
    message: "The handler threw an error: {reason}",
    hint: "The handler's retry policy determines when the next attempt starts. To fail the invocation without a retry, throw a TerminalError.",
  },
  "step-outcome-unknown": {
    status: 500,
    source: "invocation",
    message: "The step {step} may have taken effect, and is not retried because of atMostOnce",
    hint:
      "The step was interrupted, or threw an error that is not a TerminalError. Check the external system. Then record what " +
      "happened with holdfast invocations record-outcome <id> <step> <outcome>, and run holdfast invocations restart <id> --from failed.",
  },
  "journal-mismatch": {
    status: 500,
    source: "invocation",
    message: "The code no longer matches the journal: entry {index} was {recorded}, now it is {now}",
    hint:
      "Serve the code that started the invocation, then resume the invocation. Alternatively, repeat its steps in a new " +
      "invocation: holdfast invocations kill <id> && holdfast invocations restart <id>. Put all nondeterministic code inside " +
      "ctx.run.",
  },
  "incompatible-code": {
    status: 500,
    source: "invocation",
    message: "The deployed code cannot continue the invocation: {reason}",
    hint: "The handler no longer exists, or its schema rejects a stored value. Deploy compatible code and resume the invocation, or cancel it.",
  },
  "protocol-violation": {
    status: 500,
    source: "invocation",
    message: "The deployment broke the protocol: {reason}",
    hint: "Update the deployment's SDK. If the error persists, please report it as a bug.",
  },
  "endpoint-refused": {
    status: 503,
    source: "invocation",
    message: "The endpoint did not run the handler: {reason}",
    hint: "The server retries according to the handler's retry policy. Check the endpoint and any proxy between the endpoint and this server.",
  },
  "abort-timeout": {
    status: 500,
    source: "invocation",
    message: "The attempt was aborted: it made no progress for {timeout} after it was asked to suspend",
    hint:
      "Put long-running work into a step. A step has no timeout unless abortTimeout is set for the handler, its service or the " +
      "server (in Go: restate.WithAbortTimeout). If abortTimeout is set, raise it.",
  },
  "engine-crashed": {
    status: 500,
    source: "invocation",
    message: "The engine crashed while this attempt ran",
    hint: "No recorded progress is lost, and a new attempt starts. An invocation that is running during several consecutive crashes is paused.",
  },
  "crash-loop": {
    status: 500,
    source: "invocation",
    message:
      "The invocation was running in each of the last {crashes} crashes of the engine, without finishing a step in between",
    hint: "Check the server's last output and its memory usage. Then resume the invocation (holdfast invocations resume <id>) or kill it.",
  },
  "deployment-unavailable": {
    status: 503,
    source: "invocation",
    message: 'Deployment "{deploymentId}" cannot be reached: {reason}',
    hint: "Check that the deployment is running. The invocation resumes when the deployment is reachable again.",
  },
  "message-too-large": {
    status: 413,
    source: "invocation",
    message: "A value of {size} bytes is larger than the limit of {limit} bytes",
    hint: "Store large data elsewhere and keep a reference in the journal.",
  },
  "future-too-deep": {
    status: 500,
    source: "invocation",
    message: "The handler awaits promises that are nested more than {limit} levels deep",
    hint:
      "An earlier version of the server paused the invocation because of this limit. The limit no longer exists, so you can " +
      "resume the invocation.",
  },
  "value-not-storable": {
    status: 500,
    source: "invocation",
    message: "{path}: {problem} cannot be stored in the journal",
    hint: "Return plain data. The journal can store JSON values, dates, maps, sets, big integers, bytes and errors.",
  },
  "step-exhausted": {
    status: 500,
    source: "invocation",
    message: 'Step "{step}" failed {attempts} times: {reason}',
    hint: "The step's retry policy allows no more attempts. To continue without the step's result, catch the error.",
  },
  "queue-expired": {
    status: 429,
    source: "invocation",
    message: "Expired: the call could not start {when}",
    hint:
      "The handler did not run. The call waited longer than the expireAfter of the call or of its rule. To see which limits " +
      "are reached, run holdfast rules list.",
  },
  superseded: {
    status: 409,
    source: "invocation",
    message: "Superseded by {invocationId}",
    hint:
      "The handler did not run. A newer call in the same group replaced this call because of debounce or singleton. Attach to " +
      "the newer invocation.",
  },
  dropped: {
    status: 409,
    source: "invocation",
    message: "Dropped: invocation {invocationId} in the same group is still in flight",
    hint:
      "The handler did not run, because the call is a singleton and its group already has an invocation in flight. Attach to " +
      "that invocation, or call again after it completes.",
  },
  deadlock: {
    status: 409,
    source: "invocation",
    message: "The invocation waits for itself: {cycle}",
    hint: "Break the cycle of calls between exclusive handlers: use ctx.send instead of ctx.call, or call a shared handler.",
  },
  cancelled: {
    status: 409,
    source: "invocation",
    message: "The invocation was cancelled",
    hint: "A timeout, an event, an operator, a caller or another handler cancelled the invocation. The invocation's events show when.",
  },
  killed: {
    status: 409,
    source: "invocation",
    message: "The invocation was killed",
    hint: "An operator killed the invocation. Its undo steps did not run.",
  },
  "journal-too-long": {
    status: 500,
    source: "invocation",
    message: "The journal has reached the limit of {limit} entries",
    hint:
      "Split the work: let the handler process one batch and send the rest to itself. For this invocation, raise the limit and " +
      "resume it, or cancel it. The journal reserves room for cleanup and undo steps.",
  },
} as const satisfies Readonly<Record<string, ErrorCatalogueEntry>>;
