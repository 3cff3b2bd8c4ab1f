/** Describes a way in which a deployment can fail. The failure codes are part of the API and are never renamed. */

import { asRecord } from "./as-record.ts";
import { messageWithoutCauses } from "./error-messages.ts";

export interface DeployFailureKind {
  /** A one-sentence explanation for the user. */
  readonly meaning: string;
  readonly hint: string;
  /** Whether retrying the same deployment later may succeed. Default: false. */
  readonly isRetryable?: boolean;
}

export const DEPLOY_FAILURES = {
  upload_expired: {
    meaning: "The source upload timed out.",
    hint: "Deploy again. An upload must complete within one hour.",
    isRetryable: true,
  },
  upload_corrupt: {
    meaning: "The upload was corrupted in transit.",
    hint: "Deploy again. If the problem persists, check for a proxy that modifies or truncates uploads.",
    isRetryable: true,
  },
  upload_too_large: {
    meaning: "The source exceeds the size limit.",
    hint: "Use a .slipwayignore file to exclude files that the build does not need.",
  },
  source_not_found: {
    meaning: "The source was not found.",
    hint: "Check the path or branch that you deployed.",
  },
  source_invalid: {
    meaning: "The source contains a file that cannot be stored.",
    hint: "Fix or remove the file named in the error message.",
  },
  store_unavailable: {
    meaning: "The object store (--store) did not respond or rejected the request.",
    hint: "See the error message for details. Check the store, the bucket and the credentials, then retry.",
    isRetryable: true,
  },
  not_stored: {
    meaning: "The deployment's files are not in the store.",
    hint: "If it was deployed with --store, restart Slipway with the same --store. Otherwise, deploy its source again.",
  },
  settings_invalid: {
    meaning: "slipway.json has an invalid setting.",
    hint: "Fix the setting named in the error message.",
  },
  build_detect_failed: {
    meaning: "The source is missing something required to build or start the application.",
    hint: "See the error message for details. If Slipway does not detect a command automatically, set it in slipway.json.",
  },
  build_command_failed: {
    meaning: "The application's build failed.",
    hint: "Check the build log. If a variable is missing, add it with: slipway env set",
  },
  build_oom: {
    meaning: "The build ran out of memory.",
    hint: "Reduce the build's parallelism, or give it more memory: raise builds.limits for a build Job, and otherwise use a larger machine.",
  },
  build_timeout: {
    meaning: "The build timed out or was waiting for interactive input.",
    hint: "Check the last lines of the build log. A build must not prompt for input.",
  },
  build_unavailable: {
    meaning: "The cluster could not start the build's Job, or interrupted it repeatedly.",
    hint: 'See the error message for details. Run slipway doctor on the server to check the "builds" setting, then deploy again.',
    isRetryable: true,
  },
  build_too_large: {
    meaning: "The build output exceeds the size limit.",
    hint: "Remove files that the application does not need at runtime.",
  },
  image_not_found: {
    meaning: "The image was not found in the registry.",
    hint: "Check the image name and tag, and that the push has completed. Some registries hide images that Slipway's login cannot read.",
    isRetryable: true,
  },
  image_invalid: {
    meaning: "The image cannot run on this machine.",
    hint: "Fix the problem in the error message, then deploy again.",
  },
  image_denied: {
    meaning: "The image belongs to a project that the deployment's token cannot access.",
    hint: "Use an image of one of the token's projects, or deploy with a token that includes the other project.",
  },
  registry_denied: {
    meaning: "A registry rejected Slipway's request.",
    hint: "Check the image name, the registry's quota and the login (run docker login as Slipway's user, or use --registry-auth). Then deploy again.",
    isRetryable: true,
  },
  registry_unavailable: {
    meaning: "A registry is unreachable, full or failing.",
    hint: "Deploy again when the registry is available. The live deployment keeps running.",
    isRetryable: true,
  },
  disk_full: {
    meaning: "The disk of the data directory is full.",
    hint: "Free up disk space, then deploy again. Running deployments keep running.",
    isRetryable: true,
  },
  image_pull_failed: {
    meaning: "The container engine or a cluster node could not pull the image.",
    hint: "See the error message for details. Check the container engine, the registry and its credentials, then deploy again.",
    isRetryable: true,
  },
  containers_unavailable: {
    meaning: "The image requires a container engine, but none is available.",
    hint: "Start Docker or podman, select it with --containers, and deploy again.",
    isRetryable: true,
  },
  image_required: {
    meaning: "The deployment has no image, but one of its regions is in a cluster.",
    hint: 'Add a Dockerfile, deploy an image with --image, or set "regions" to a region on this machine.',
  },
  no_node: {
    meaning: "The cluster could not schedule the pods on any node.",
    hint: 'Add a node, or resolve the cause in the message: lower "memory" or "cpus" if resources are insufficient, or change the scheduling rules in slipway.kubernetes.yaml.',
    isRetryable: true,
  },
  cluster_refused: {
    meaning: "The cluster rejected the deployment's configuration.",
    hint: "See the error message for details. Change slipway.kubernetes.yaml, or ask the cluster's administrator.",
    isRetryable: true,
  },
  files_left_behind: {
    meaning: "The live version stores files in a location that the new version cannot access.",
    hint: 'For a VOLUME, declare it in the new image too. For a working directory, first deploy a version without an image ("dockerfile": false in slipway.json) that moves the files to DATA_DIR. For a cluster, copy the files to a volume claim. "keepsFiles": false skips this check: the new version then starts without these files, while the live version is still running.',
  },
  files_conflict: {
    meaning: "The canary and the live version wrote files with the same path to their working directories.",
    hint: "Copy any data that you need from the canary's files. Then deploy with --skip-canary, which gives the new version the live version's files.",
  },
  files_in_use: {
    meaning:
      "The version could not receive the working directory's files, because another version, such as a canary, is running.",
    hint: "Cancel or stop the other version, or wait until it has ended. Then repeat the command.",
    isRetryable: true,
  },
  volume_in_use: {
    meaning:
      "The new image changes a VOLUME path, such as from /app to /app/data, and a running command is using that volume.",
    hint: "Wait until `slipway run` or the other release command has finished, and deploy again.",
    isRetryable: true,
  },
  release_failed: {
    meaning: "The release command, such as a migration, failed. The previous version keeps running.",
    hint: "Check the log. Changes that the command already made are not reverted, and must be compatible with the previous version.",
  },
  quota_exceeded: {
    meaning: "The deployment would exceed this machine's instance limit.",
    hint: "Stop another deployment, request fewer instances, or raise --instances-max.",
    isRetryable: true,
  },
  no_region: {
    meaning: "The deployment uses a region that is not configured.",
    hint: "Use one of the regions listed in the error message, or restore the region.",
  },
  region_unhealthy: {
    meaning: "The application did not become healthy.",
    hint: "Check the error message and the application's log.",
  },
  smoke_failed: {
    meaning: "A test request to the application failed, so Slipway did not switch traffic to it.",
    hint: 'Check the deployment\'s log. If the application has no page at /, set "health" in slipway.json to a path that returns a status below 400.',
  },
  secret_decrypt_failed: {
    meaning: "The environment's variables cannot be decrypted.",
    hint: "Restore secrets.key in the data directory, or set the variables again.",
  },
  cancelled_by_user: {
    meaning: "A user cancelled the deployment, rollback, promotion or restart.",
    hint: "Repeat the request if you still need it.",
    isRetryable: true,
  },
  canary_failed: {
    meaning: "The canary was less healthy than the live version, so Slipway rolled it back.",
    hint: "The live version has all traffic. Check the comparison and the logs, fix the release, then deploy again.",
  },
  canary_inconclusive: {
    meaning: "A canary step had no verdict at its deadline, so Slipway rolled the canary back.",
    hint: 'The live version has all traffic. Deploy again when there is more traffic, raise "percent" or "maxWait", or set "onInconclusive" to "continue".',
  },
  canary_unavailable: {
    meaning: "The new version cannot be compared with the live version.",
    hint: 'Deploy with --skip-canary, or remove "canary" from slipway.json. Both keep all persistent files. Set "keepsFiles" to false only if all data is in DATA_DIR and two versions can write to it concurrently, because the new version then starts without the files in the working directory.',
  },
  superseded_by_newer: {
    meaning: "A newer deployment superseded this one.",
    hint: "If the newer deployment lacks changes that you need, deploy them again.",
  },
  project_deleted: {
    meaning: "The project is scheduled for deletion.",
    hint: "Restore the project, then deploy again.",
    isRetryable: true,
  },
  engine_killed: {
    meaning: "An operator killed the deployment's workflow.",
    hint: "Deploy again.",
    isRetryable: true,
  },
  internal: {
    meaning: "An internal error occurred in Slipway.",
    hint: "See the error message for details. Deploy again, and report the problem if it persists.",
    isRetryable: true,
  },
} as const satisfies Readonly<Record<string, DeployFailureKind>>;

export type DeployFailureCode = keyof typeof DEPLOY_FAILURES;

export function isDeployFailureCode(code: unknown): code is DeployFailureCode {
  return typeof code === "string" && Object.hasOwn(DEPLOY_FAILURES, code);
}

export interface DeployFailureDetails {
  readonly message: string;
  readonly lines: readonly string[];
}

export function describeDeployFailure(error: unknown): DeployFailureDetails {
  const { lastLines } = asRecord(asRecord(error)["data"]);
  const lines = Array.isArray(lastLines) ? lastLines.filter((line) => typeof line === "string") : [];
  return { message: messageWithoutCauses(error), lines };
}
