/** The errors of deployments. `error-catalogue.ts` includes them, and describes their format. */

import type { ErrorCatalogueEntry } from "./error-entry.ts";

export const deploymentErrors = {
  "deployment-not-found": {
    status: 404,
    source: "admin",
    message: 'Deployment "{deploymentId}" does not exist',
    hint: "To list all deployments, run holdfast deployments list.",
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
    hint: "Nothing was changed. Deploy a fix, or choose a release with --to. To list the releases: holdfast services releases <service>.",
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
    message: 'Several deployment ids start with "{prefix}"',
    hint: "Use more characters of the id. To list all deployments, run holdfast deployments list.",
  },
  "deployment-id-invalid": {
    status: 400,
    source: "admin",
    message: '"{deploymentId}" is not a deployment id',
    hint: "Deployment ids start with dp_1 and have 26 characters.",
  },
  "deployment-changed": {
    status: 409,
    source: "admin",
    message: 'The services at "{url}" have changed since the deployment was registered',
    hint:
      "Serve the new version at a new URL, so that in-flight invocations can finish on the old version. Alternatively, replace " +
      "the old version: holdfast deployments register <url> --force.",
  },
  "deployment-contended": {
    status: 409,
    source: "admin",
    message: 'The deployment at "{url}" was changed by other requests while this one was in progress',
    hint: "Check the current state of the deployment, then retry the request.",
  },
  "deployment-in-use": {
    status: 409,
    source: "admin",
    message: 'Deployment "{deploymentId}" receives new calls or has {invocations} invocations in flight',
    hint: "Wait until the deployment is drained: its last invocation has completed, and new calls go to other deployments.",
  },
  "deployment-address-denied": {
    status: 422,
    source: "admin",
    message: 'This server does not connect to "{host}", {reason}',
    hint: "Check the settings deployments.allowedNetworks and deployments.deniedNetworks. See docs/reference/admin-api.md#allowed-addresses.",
  },
  "deployment-unreachable": {
    status: 422,
    source: "admin",
    message: 'The deployment at "{url}" cannot be reached: {reason}',
    hint: "Check that the deployment is running and that this server can reach its address. Inside a container, localhost is the container itself.",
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
      'Deployment "{deploymentId}" does not support version {version} of Restate\'s protocol, which this invocation uses',
    hint: "Choose a deployment whose SDK supports this version. Alternatively, kill the invocation and restart it from the beginning.",
  },
  "runtime-unsupported": {
    status: 422,
    source: "admin",
    message: 'The deployment at "{url}" runs on {runtime}, which its SDK does not support',
    hint: "Run the deployment on a newer runtime. See docs/reference/sdk.md for the supported runtimes.",
  },
  "failure-handler-invalid": {
    status: 400,
    source: "admin",
    message: "The onFailure option of a handler names a handler that cannot be started",
    hint: "Correct the option, serve the failure handler from the same endpoint, or register its deployment first.",
  },
  "breaking-change": {
    status: 409,
    source: "admin",
    message: 'The deployment at "{url}" would break running work: {reason}',
    hint: "Keep serving the old handlers, or accept the changes listed in the details: holdfast deployments register <url> --force --breaking.",
  },
  "service-name-invalid": {
    status: 400,
    source: "admin",
    message: '"{name}" is not a valid name: {reason}',
    hint: "A name starts with a letter and contains letters, digits and underscores. A service name may also contain dots and hyphens.",
  },
} as const satisfies Readonly<Record<string, ErrorCatalogueEntry>>;
