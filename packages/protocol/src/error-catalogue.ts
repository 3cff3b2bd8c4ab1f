/**
 * The catalog of all errors that users can receive. Codes are stable, but messages may change. `docs/errors.md` is generated
 * from this file, `action-errors.ts`, `limit-errors.ts` and `execution-errors.ts`.
 *
 * A message starts with a capital letter, has no final period, states what failed, and quotes values. A placeholder such as
 * "{service}" is replaced by the error detail of that name. A hint is a sentence that says what to do. In a hint's command,
 * <id> and <deployment> are replaced by the error's own values. `packages/cli/src/ways-out.long.test.ts` runs these
 * commands.
 *
 * A 5xx status means that the server is at fault or unavailable. Errors that the caller can correct are 4xx.
 */

import { actionErrors } from "./action-errors.ts";
import type { ErrorEntry } from "./error-entry.ts";
import { executionErrors } from "./execution-errors.ts";
import { limitErrors } from "./limit-errors.ts";

export const errorCatalogue = {
  // -- calls ---------------------------------------------------------------------------------------------------------
  "service-not-found": {
    status: 404,
    source: "ingress",
    message: 'Service "{service}" is not registered',
    hint: "Check the name, and register the deployment that serves it: holdfast deployments register <url>.",
  },
  "handler-not-found": {
    status: 404,
    source: "ingress",
    message: 'Service "{service}" has no handler "{handler}"',
    hint: "Check the name. Calls go to the newest deployment of a service; an older one may have had the handler.",
  },
  "path-invalid": {
    status: 400,
    source: "ingress",
    message: 'The path "{path}" does not lead to a handler',
    hint: "Services are called as /{service}/{handler}, objects and workflows as /{service}/{key}/{handler}.",
  },
  "key-missing": {
    status: 400,
    source: "ingress",
    message: 'A call of "{service}" needs a key',
    hint: "Objects and workflows are addressed with a key: /{service}/{key}/{handler}.",
  },
  "key-invalid": {
    status: 400,
    source: "ingress",
    message: 'The key in the call of "{service}" is invalid: {reason}',
    hint: "Keys are non-empty UTF-8, percent-encoded in the path. Plain services take no key.",
  },
  "method-not-allowed": {
    status: 405,
    source: "ingress",
    message: "Method {method} is not allowed on this path",
    hint: "Use a method that the Allow header of this response lists.",
  },
  "content-type-mismatch": {
    status: 415,
    source: "ingress",
    message: 'Handler "{service}/{handler}" does not accept content type "{contentType}"',
    hint: "Send the content type that the handler declares, usually application/json.",
  },
  "body-invalid-json": {
    status: 400,
    source: "ingress",
    message: "The body is not valid JSON: {reason}",
    hint: "Send UTF-8 encoded JSON, or no body at all when the handler takes no input.",
  },
  "input-invalid": {
    status: 400,
    source: "ingress",
    message: 'The input of "{service}/{handler}" does not match its schema: {reason}',
    hint: 'The details list every place that does not match. Nothing was started, unless the source is "invocation".',
  },
  "input-refused": {
    status: 400,
    source: "ingress",
    message: 'The input of "{service}/{handler}" was refused: {reason}',
    hint: "Send the content type that the handler declares. Nothing was started.",
  },
  "body-too-large": {
    status: 413,
    source: "ingress",
    message: "The body is larger than {limit} bytes",
    hint: "Store large data elsewhere and pass a reference, or raise the limit ingress.bodyBytesMax.",
  },
  "header-too-large": {
    status: 431,
    source: "ingress",
    message: "The headers of the request are larger than {limit} bytes",
    hint: "Send fewer or shorter headers.",
  },
  "url-too-long": {
    status: 414,
    source: "ingress",
    message: "The URL is longer than {limit} bytes",
    hint: "Shorten the key or the query, or move data into the body.",
  },
  "request-malformed": {
    status: 400,
    source: "ingress",
    message: "The request is not valid HTTP: {reason}",
    hint: "Check the client, or the proxy in front of this server. The handler has no part in this.",
  },
  "request-timeout": {
    status: 408,
    source: "ingress",
    message: "The request did not arrive in time",
    hint: "Headers and body must arrive within ingress.requestTimeout. Nothing was started.",
  },
  "expectation-failed": {
    status: 417,
    source: "ingress",
    message: 'The expectation "{expect}" cannot be met',
    hint: "Leave the Expect header out, or send 100-continue.",
  },
  "origin-not-allowed": {
    status: 403,
    source: "ingress",
    message: 'Web pages of "{origin}" may not use this server',
    hint: "Add the origin to ingress.corsOrigins. The admin API is never open to pages of other origins.",
  },
  "delay-not-allowed": {
    status: 400,
    source: "ingress",
    message: "This request cannot be delayed: {reason}",
    hint: "Only sends can be delayed, because they do not wait for the result. Use the send path.",
  },
  "delay-invalid": {
    status: 400,
    source: "ingress",
    message: 'The delay "{delay}" is not a duration',
    hint: "Write it as 90s, 1h30m, 30d or in ISO-8601 as PT1H30M. 1M is rejected because it can mean a minute or a month.",
  },
  "idempotency-key-invalid": {
    status: 400,
    source: "ingress",
    message: "The idempotency key is invalid: {reason}",
    hint: "Use a non-empty text of visible characters, for example a UUID.",
  },
  "idempotency-key-not-allowed": {
    status: 400,
    source: "ingress",
    message: 'Workflow "{service}" takes no idempotency key',
    hint: "The run of a workflow is already idempotent by its key. Leave the header out.",
  },
  "idempotency-conflict": {
    status: 409,
    source: "ingress",
    message: 'The idempotency key "{idempotencyKey}" was used before with another input',
    hint: "Use a new idempotency key for a new request, and the same one only to repeat the same request.",
  },
  "workflow-already-started": {
    status: 409,
    source: "ingress",
    message: 'Workflow "{service}" has already been started for key "{key}"',
    hint: "A workflow runs once per key. To wait for its result, use `workflow(…, key).attach()` or GET /restate/workflow/{name}/{key}/attach. For another run, take a new key.",
  },
  "output-not-ready": {
    status: 470,
    source: "ingress",
    message: 'Invocation "{invocationId}" has not completed yet',
    hint: "Ask again later, or attach to wait for the result.",
  },
  "invocation-not-found": {
    status: 404,
    source: "ingress",
    message: 'Invocation "{invocationId}" does not exist',
    hint: "Check the id. Completed invocations are deleted when their retention has passed.",
  },
  "invocation-id-invalid": {
    status: 400,
    source: "ingress",
    message: '"{invocationId}" is not an invocation id',
    hint: "Invocation ids begin with inv_1 and have 38 characters. `holdfast invocations list` shows them.",
  },
  "awakeable-id-invalid": {
    status: 400,
    source: "ingress",
    message: '"{awakeableId}" is not an awakeable id',
    hint: "Awakeable ids begin with sign_1 and have 44 characters. Pass on the id exactly as the handler got it.",
  },
  "awakeable-not-found": {
    status: 404,
    source: "ingress",
    message: 'Awakeable "{awakeableId}" does not exist',
    hint: "The invocation that waits for it is unknown or has completed.",
  },
  "promise-not-found": {
    status: 404,
    source: "ingress",
    message: 'Workflow "{service}" declares no promise "{promise}"',
    hint: "Check the name against the promises in the workflow's definition.",
  },
  "workflow-not-found": {
    status: 404,
    source: "ingress",
    message: 'Workflow "{service}" has not been started for key "{key}"',
    hint: "Start it first. Completed workflows are deleted when their retention has passed.",
  },
  "promise-already-completed": {
    status: 409,
    source: "ingress",
    message: 'Promise "{promise}" of "{service}/{key}" has already been completed',
    hint: "A promise is completed only once, and keeps its first outcome.",
  },
  "workflow-completed": {
    status: 409,
    source: "ingress",
    message: 'Workflow "{service}/{key}" has completed',
    hint: "Promises of a completed workflow cannot be completed any more. Start a workflow under a new key.",
  },
  "service-private": {
    status: 400,
    source: "ingress",
    message: '"{service}/{handler}" is not public',
    hint: "Call it from another handler, or make it public in its definition.",
  },
  overloaded: {
    status: 429,
    source: "ingress",
    message: "The server is overloaded: {reason}",
    hint: "Nothing was started. Try again after the time in the Retry-After header.",
  },
  "internal-error": {
    status: 500,
    source: "ingress",
    message: "The server failed to handle this request",
    hint: "This is a defect of the server. Please report it, with the details from the server's log.",
  },
  "document-unreadable": {
    status: 500,
    source: "admin",
    message: 'The stored {name} "{key}" cannot be read: {reason}',
    hint: "The document is left unchanged. Restore a backup if you need its content, and report this error.",
  },
  "disk-full": {
    status: 507,
    source: "ingress",
    message: "The data directory is full",
    hint: "Nothing was started. Free disk space, or raise ulimit -n if the server ran out of files. It then accepts work again.",
  },
  "not-ready": {
    status: 503,
    source: "ingress",
    message: "The server takes no work now: {reason}",
    hint: "Nothing was started. Try again in a moment; holdfast health says more.",
  },
  "shutting-down": {
    status: 503,
    source: "ingress",
    message: "The server is shutting down",
    hint: "Nothing was started. Try again in a moment.",
  },
  "outcome-unknown": {
    status: 503,
    source: "ingress",
    message: "The server ended before it could tell whether this was recorded",
    hint: "It may have been done: look before you repeat it. What is sent with an idempotency key can be repeated safely.",
  },

  ...actionErrors,

  // -- deployments ---------------------------------------------------------------------------------------------------
  "deployment-not-found": {
    status: 404,
    source: "admin",
    message: 'Deployment "{deploymentId}" does not exist',
    hint: "holdfast deployments list shows all deployments.",
  },
  "no-earlier-deployment": {
    status: 409,
    source: "admin",
    message: 'Service "{service}" has no earlier release',
    hint: "Start the earlier code at an unused address, register it, and move the stuck invocations to it.",
  },
  "no-healthy-release": {
    status: 409,
    source: "admin",
    message: 'Service "{service}" has no healthy earlier release that is still registered: {reason}',
    hint: "Nothing was changed. Deploy a fix, or name a release with --to. To list them: holdfast services releases <service>.",
  },
  "release-not-found": {
    status: 404,
    source: "admin",
    message: '"{release}" does not identify a release of service "{service}"',
    hint: "To list the names and IDs: holdfast services releases <service>.",
  },
  "release-not-served": {
    status: 409,
    source: "admin",
    message: 'Release {release} of service "{service}" is no longer served: {reason}',
    hint: "Start that code at an unused address, register it, and move the stuck invocations to it.",
  },
  "deployment-id-ambiguous": {
    status: 409,
    source: "admin",
    message: 'Several deployment ids begin with "{prefix}"',
    hint: "Use more characters of the id. holdfast deployments list shows all deployments.",
  },
  "deployment-id-invalid": {
    status: 400,
    source: "admin",
    message: '"{deploymentId}" is not a deployment id',
    hint: "Deployment ids begin with dp_1 and have 26 characters.",
  },
  "deployment-changed": {
    status: 409,
    source: "admin",
    message: 'The deployment at "{url}" no longer serves what it served when it was registered',
    hint: "Serve the new version at a new URL, so that running invocations can finish on the old one. Or replace the old one with force: holdfast deployments register <url> --force.",
  },
  "deployment-contended": {
    status: 409,
    source: "admin",
    message: 'The deployment at "{url}" was changed by other requests while this one was in progress',
    hint: "Check the deployment as it is now, and repeat the request.",
  },
  "deployment-in-use": {
    status: 409,
    source: "admin",
    message: 'Deployment "{deploymentId}" serves new calls, or has {invocations} invocations to finish',
    hint: "It is drained when its last invocation has ended and new calls go to other deployments.",
  },
  "deployment-address-denied": {
    status: 422,
    source: "admin",
    message: 'This server does not connect to "{host}", {reason}',
    hint: "The settings deployments.allowedNetworks and deployments.deniedNetworks decide; see docs/http.md, Deployments.",
  },
  "deployment-unreachable": {
    status: 422,
    source: "admin",
    message: 'The deployment at "{url}" cannot be reached: {reason}',
    hint: "Check that it is running, and that this server can reach the address. Inside a container, localhost is the container itself.",
  },
  "deployment-incompatible": {
    status: 422,
    source: "admin",
    message: 'The deployment at "{url}" cannot be registered: {reason}',
    hint: "Check that an endpoint is served at this address, and that its SDK is compatible with this server.",
  },
  "protocol-version-mismatch": {
    status: 400,
    source: "admin",
    message:
      'Deployment "{deploymentId}" does not speak version {version} of Restate\'s protocol, in which this was recorded',
    hint: "Choose a deployment whose SDK still speaks this version. Or kill the invocation, and restart it from the beginning.",
  },
  "runtime-unsupported": {
    status: 422,
    source: "admin",
    message: 'The deployment at "{url}" runs on {runtime}, which its SDK does not support',
    hint: "Run it on a newer runtime; docs/sdk.md lists those that are supported.",
  },
  "breaking-change": {
    status: 409,
    source: "admin",
    message: 'The deployment at "{url}" would break running work: {reason}',
    hint: "Keep serving the old handlers, or accept the changes that the details list: holdfast deployments register <url> --force --breaking.",
  },
  "service-name-invalid": {
    status: 400,
    source: "admin",
    message: '"{name}" is not a valid name: {reason}',
    hint: "Names begin with a letter, and contain letters, digits and underscores; those of services also dots and hyphens.",
  },

  // -- state and queries ---------------------------------------------------------------------------------------------
  "schedule-declared": {
    status: 409,
    source: "admin",
    message: 'The schedule "{name}" is declared in code',
    hint: "Pause it, or take it out of the code. It can be deleted once the newest code no longer declares it.",
  },
  "schedule-exists": {
    status: 409,
    source: "admin",
    message: 'There is a schedule "{name}" with other settings',
    hint: "Choose another name, update that schedule, or create this one with replace.",
  },
  "schedule-history-incomplete": {
    status: 409,
    source: "admin",
    message:
      'The history of schedule "{name}" does not show whether {count} of the requested occurrences already ran ({first} to {last}): {reason}',
    hint: "Nothing was started. Choose a range without these occurrences, or pass --include-unknown (includeUnknown in the API) to run them even if that repeats work.",
  },
  "schedule-invalid": {
    status: 400,
    source: "admin",
    message: "The schedule is invalid: {reason}",
    hint: 'A schedule has a cron expression such as "0 2 * * *", or an interval such as "15m". docs/schedules.md has all options.',
  },
  "schedule-not-found": {
    status: 404,
    source: "admin",
    message: 'There is no schedule "{name}"',
    hint: "holdfast schedules list shows all schedules.",
  },
  "incident-not-found": {
    status: 404,
    source: "admin",
    message: 'There is no incident "{id}"',
    hint: "holdfast incidents --all lists the open and the recently resolved incidents with their ids.",
  },
  "incident-changed": {
    status: 409,
    source: "admin",
    message: "Incident {id} {reason}",
    hint: "Review its current state: holdfast incidents describe <id>",
  },
  "tag-not-found": {
    status: 404,
    source: "admin",
    message: 'No operator has set a tag "{name}" for {target}',
    hint: "holdfast tags list shows all tags. Those of a handler are removed in its code.",
  },
  "state-version-conflict": {
    status: 409,
    source: "admin",
    message: 'The state of "{service}/{key}" has changed since version {version}',
    hint: "Read the state again, apply the change to it, and send its present version.",
  },
  "state-in-use": {
    status: 409,
    source: "admin",
    message: 'A running invocation is using the state of "{service}/{key}"',
    hint: "The invocation could overwrite the change. Try again when it has ended or is suspended, or pause it first.",
  },
  "state-not-allowed": {
    status: 400,
    source: "admin",
    message: 'Service "{service}" has no state that can be changed: {reason}',
    hint: "Only objects and workflows have state; it is changed by exclusive handlers and by run.",
  },
  "query-invalid": {
    status: 400,
    source: "admin",
    message: "The query cannot be run: {reason}",
    hint: "Queries are a single SELECT over the views that docs/sql.md describes.",
  },
  "query-limit-exceeded": {
    status: 400,
    source: "admin",
    message: "{what} exceeds the limit {name} of {limit}",
    hint: "Name fewer columns, or add a condition on id or status, or a LIMIT. Or raise the setting of that name.",
  },
  "query-failed": {
    status: 500,
    source: "admin",
    message: "The query failed: {reason}",
    hint: "Only the query is affected. If it fails again, check the store with holdfast doctor.",
  },
  "query-unavailable": {
    status: 503,
    source: "admin",
    message: "Queries cannot be answered now: {reason}",
    hint: "Check the disk with holdfast health. Lists (holdfast invocations list) still work.",
  },
  "backup-unavailable": {
    status: 503,
    source: "admin",
    message: "A backup cannot be made now: {reason}",
    hint: "The server goes on. Try again when the reason is gone; holdfast health shows what is wrong.",
  },
  "not-clustered": {
    status: 409,
    source: "admin",
    message: "This server shares its log with no other",
    hint: "docs/cluster.md says how several servers take over from each other.",
  },
  "no-other-server": {
    status: 409,
    source: "admin",
    message: "No other server follows, so none could take over",
    hint: "Start another one with the same --log. holdfast cluster shows those that follow.",
  },
  "limit-exceeded": {
    status: 400,
    source: "admin",
    message: "{what} exceeds the limit {name} of {limit}",
    hint: "holdfast limits shows every limit, and the setting that changes it.",
  },

  // -- the server itself ---------------------------------------------------------------------------------------------
  "config-invalid": {
    status: 400,
    source: "admin",
    message: 'The setting "{key}" is invalid: {reason}',
    hint: "holdfast config shows every setting with its value, its default and where it was set.",
  },
  "host-not-allowed": {
    status: 421,
    source: "admin",
    message: 'This server does not answer for host "{host}"',
    hint: "Use the address that the server printed when it started, or add the host to ingress.hosts or admin.hosts.",
  },
  "rate-limited": {
    status: 429,
    source: "ingress",
    message: "Too many requests: {reason}",
    hint: "Nothing was started. Try again after the time in the Retry-After header.",
  },
  "authentication-unavailable": {
    status: 503,
    source: "ingress",
    message: "Tokens cannot be checked: the issuer's keys cannot be fetched",
    hint: "Nothing was started. Try again in a moment. The server's log has the reason; the keys are at ingress.jwt.jwksUrl.",
  },
  unauthorized: {
    status: 401,
    source: "admin",
    message: "This request needs a valid token",
    hint: "Send the header Authorization: Bearer <token>, with a token from the server's settings.",
  },
  "role-required": {
    status: 403,
    source: "admin",
    message: "This needs the role {needed}, and the token has the role {role}",
    hint: "Use a token with that role. The server has them in its setting admin.tokens; docs/http.md#who-may-what says what each may.",
  },
  "not-found": {
    status: 404,
    source: "admin",
    message: 'There is nothing at "{path}"',
    hint: "docs/http.md lists the paths of ingress and admin.",
  },
  "request-invalid": {
    status: 400,
    source: "admin",
    message: "The request is invalid: {reason}",
    hint: "docs/http.md describes the request for this path.",
  },
  "media-type-unsupported": {
    status: 415,
    source: "admin",
    message: 'This path does not accept content type "{contentType}"',
    hint: "Send application/json.",
  },

  "stale-attempt": {
    status: 409,
    source: "admin",
    message: "The attempt has ended",
    hint: "A newer attempt has replaced it, and its messages are ignored.",
  },

  ...limitErrors,
  ...executionErrors,
} as const satisfies Readonly<Record<string, ErrorEntry>>;

export type ErrorCode = keyof typeof errorCatalogue;
