/** The part of the error catalog for attempts and their handlers. These errors are shown on invocations. */
import type { ErrorEntry } from "./error-entry.ts";

export const executionErrors = {
  "invocation-failed": {
    status: 500,
    source: "invocation",
    message: "{reason}",
    hint: "The handler ended with this failure. Calling it again starts a new invocation, unless the idempotency key or the workflow is the same.",
  },
  "handler-error": {
    status: 500,
    source: "invocation",
    message: "The handler threw an error: {reason}",
    hint: "The handler's retry policy decides when the next attempt begins. To end the invocation instead, throw a TerminalError.",
  },
  "journal-mismatch": {
    status: 500,
    source: "invocation",
    message: "The code no longer matches the journal: entry {index} was {recorded}, now it is {now}",
    hint: "Serve the code that began the invocation, and resume it. Or execute its steps once more in a new one: holdfast invocations kill <id> && holdfast invocations restart <id>. Put everything that can vary into ctx.run.",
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
    hint: "Update its SDK. If that does not help, please report it as a defect.",
  },
  "endpoint-refused": {
    status: 503,
    source: "invocation",
    message: "The endpoint did not run the handler: {reason}",
    hint: "The server retries by the handler's retry policy. Check the endpoint, and any proxy between it and this server.",
  },
  "abort-timeout": {
    status: 500,
    source: "invocation",
    message: "The attempt was aborted: it made no progress for {timeout} after it was asked to suspend",
    hint: "Put long work into a step, which may take any time unless abortTimeout is set for the handler, its service or the server (in Go: restate.WithAbortTimeout). If it is set, raise it.",
  },
  "engine-crashed": {
    status: 500,
    source: "invocation",
    message: "The engine crashed while this attempt ran",
    hint: "Nothing is lost, and a new attempt begins. An invocation that runs in several crashes in a row is paused.",
  },
  "crash-loop": {
    status: 500,
    source: "invocation",
    message:
      "The invocation was running in each of the last {crashes} crashes of the engine, without finishing a step in between",
    hint: "Check the last output of the server and its memory. Then resume the invocation (holdfast invocations resume <id>) or kill it.",
  },
  "deployment-unavailable": {
    status: 503,
    source: "invocation",
    message: 'Deployment "{deploymentId}" cannot be reached: {reason}',
    hint: "Check that it is running. The invocation continues when it can be reached again.",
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
    message: "The handler waits for promises that are combined in more than {limit} levels",
    hint: "An earlier version of the server paused the invocation for this. The limit no longer exists: resume it.",
  },
  "value-not-storable": {
    status: 500,
    source: "invocation",
    message: "{path}: {problem} cannot be stored in the journal",
    hint: "Return plain data: JSON, dates, maps, sets, big integers, bytes and errors can be stored.",
  },
  "step-exhausted": {
    status: 500,
    source: "invocation",
    message: 'Step "{step}" failed {attempts} times: {reason}',
    hint: "The step's retry policy allows no more attempts. To continue without its result, catch the error.",
  },
  "queue-expired": {
    status: 429,
    source: "invocation",
    message: "Expired: it could not begin {when}",
    hint: "Nothing of it was executed. It waited longer than its expireAfter, or that of its rule: holdfast rules list shows what is full.",
  },
  superseded: {
    status: 409,
    source: "invocation",
    message: "Superseded by {invocationId}",
    hint: "Nothing of it was executed. A newer call of its group took its place, by debounce or singleton: attach to that one.",
  },
  dropped: {
    status: 409,
    source: "invocation",
    message: "Dropped: {invocationId} of its group has not ended",
    hint: "Nothing of it was executed, because it is a singleton. Attach to the other one, or call again when that has ended.",
  },
  deadlock: {
    status: 409,
    source: "invocation",
    message: "The invocation waits for itself: {cycle}",
    hint: "Break the cycle of calls between exclusive handlers: use ctx.send instead of ctx.call, or a shared handler.",
  },
  cancelled: {
    status: 409,
    source: "invocation",
    message: "The invocation was cancelled",
    hint: "An operator, a caller or another handler cancelled it. The invocation's events show when.",
  },
  killed: {
    status: 409,
    source: "invocation",
    message: "The invocation was killed",
    hint: "An operator killed it. Its undo steps did not run.",
  },
  "journal-too-long": {
    status: 500,
    source: "invocation",
    message: "The journal has reached the limit of {limit} entries",
    hint: "Split the work: let the handler process a batch and send itself the rest. Raise the limit and resume this invocation, or cancel it: its clean-up and undo have room.",
  },
} as const satisfies Readonly<Record<string, ErrorEntry>>;
