/** Describes a way in which a deployment can fail. The failure codes are part of the API and are never renamed. */

export interface FailureKind {
  /** A one-sentence explanation for the user. */
  readonly meaning: string;
  /** The suggested fix. */
  readonly hint: string;
  /** Whether retrying the same deployment later may succeed. */
  readonly isRetryable: boolean;
}

export const FAILURES = {
  upload_expired: {
    meaning: "The source did not arrive in time.",
    hint: "Deploy again. An upload has to be complete within an hour.",
    isRetryable: true,
  },
  upload_corrupt: {
    meaning: "What arrived is not what was sent.",
    hint: "Deploy again. If it happens again, look for a proxy that changes or cuts uploads.",
    isRetryable: true,
  },
  upload_too_large: {
    meaning: "The source is larger than allowed.",
    hint: "Leave out what is not needed for the build, with a .slipwayignore.",
    isRetryable: false,
  },
  source_not_found: {
    meaning: "The source cannot be found.",
    hint: "Look at the path or the branch that was deployed.",
    isRetryable: false,
  },
  source_invalid: {
    meaning: "The source has a file that cannot be stored.",
    hint: "The message names it.",
    isRetryable: false,
  },
  store_unavailable: {
    meaning: "The store of --store does not answer, or refuses Slipway.",
    hint: "The message has its answer. See to the store, its bucket or the credentials, and try again.",
    isRetryable: true,
  },
  not_stored: {
    meaning: "The files of the deployment are not in the store.",
    hint: "If it was deployed with --store, start Slipway with the same --store again. Otherwise deploy its source anew.",
    isRetryable: false,
  },
  settings_invalid: {
    meaning: "slipway.json has a setting that is not understood.",
    hint: "The message names it.",
    isRetryable: false,
  },
  build_detect_failed: {
    meaning: "The source lacks something that its build or its start needs.",
    hint: "The message says what. Commands that Slipway does not find by itself go into slipway.json.",
    isRetryable: false,
  },
  build_command_failed: {
    meaning: "The application's own build failed.",
    hint: "The build's log says why. A variable that it misses is set with: env set",
    isRetryable: false,
  },
  build_oom: {
    meaning: "The build needed more memory than there is.",
    hint: "Let it do less at the same time, or build on a larger machine.",
    isRetryable: false,
  },
  build_timeout: {
    meaning: "The build took too long, or waited for an answer that nobody gives.",
    hint: "Look at the last lines of its log. A build has to run without questions.",
    isRetryable: false,
  },
  build_too_large: {
    meaning: "The build wrote more than allowed.",
    hint: "Remove what the application does not need to run.",
    isRetryable: false,
  },
  image_not_found: {
    meaning: "The registry does not have the image.",
    hint: "Look at its name and tag, and whether its push has ended. Some registries hide what Slipway's login may not read.",
    isRetryable: true,
  },
  image_invalid: {
    meaning: "The image cannot run on this machine.",
    hint: "Mend what the message names, and deploy again.",
    isRetryable: false,
  },
  image_denied: {
    meaning: "The deployment names an image of a project that its token cannot use.",
    hint: "Use an image of one of the token's projects, or deploy with a token that includes the other project.",
    isRetryable: false,
  },
  registry_denied: {
    meaning: "A registry has refused Slipway.",
    hint: "Look at the image's name, at the registry's quota, and at the login: docker login as Slipway's user, or --registry-auth. Then deploy again.",
    isRetryable: true,
  },
  registry_unavailable: {
    meaning: "A registry cannot be reached, is full, or does not work.",
    hint: "Deploy again when it works. What is live goes on.",
    isRetryable: true,
  },
  disk_full: {
    meaning: "The disk of the data directory is full.",
    hint: "Make room, then deploy again. What runs goes on.",
    isRetryable: true,
  },
  image_pull_failed: {
    meaning: "The container engine, or a node of the cluster, did not get the image.",
    hint: "The message has the reason. Look at the engine, the registry and its credentials, then deploy again.",
    isRetryable: true,
  },
  containers_unavailable: {
    meaning: "The image needs a container engine, and none answers.",
    hint: "Start Docker or podman, name it with --containers, and deploy again.",
    isRetryable: true,
  },
  image_required: {
    meaning: "It has no image, and one of its regions is in a cluster.",
    hint: 'Give it a Dockerfile, deploy an image with --image, or name a region of this machine in "regions".',
    isRetryable: false,
  },
  no_node: {
    meaning: "The cluster could not schedule the pods on any node.",
    hint: 'Add a node, or resolve the cause in the message: lower "memory" or "cpus" if resources are insufficient, or change the scheduling rules in slipway.kubernetes.yaml.',
    isRetryable: true,
  },
  cluster_refused: {
    meaning: "The cluster does not allow what the deployment asks for.",
    hint: "The message has the reason. Change slipway.kubernetes.yaml, or ask the cluster's administrator.",
    isRetryable: true,
  },
  files_left_behind: {
    meaning: "The live version keeps files in the folder that it runs in, which an image would not see.",
    hint: 'Keep them in DATA_DIR, with a version that is no image ("dockerfile": false in slipway.json). Or go without them: "keepsFiles": false.',
    isRetryable: false,
  },
  volume_in_use: {
    meaning: "The image moves a VOLUME to a child folder while a command uses that volume.",
    hint: "Wait until `slipway run` or the other release command has finished, and deploy again.",
    isRetryable: true,
  },
  release_failed: {
    meaning: "The release command failed, for example a migration. The version before goes on.",
    hint: "The log says why. What the command had changed by then stays changed, and has to work with the version before.",
    isRetryable: false,
  },
  quota_exceeded: {
    meaning: "More instances would run than this machine is allowed to.",
    hint: "Stop something, ask for fewer instances, or raise --instances-max.",
    isRetryable: true,
  },
  no_region: {
    meaning: "slipway.json names a region that does not exist.",
    hint: "The message lists those that exist.",
    isRetryable: false,
  },
  region_unhealthy: {
    meaning: "The application did not become healthy.",
    hint: "If the message does not say why, its log does.",
    isRetryable: false,
  },
  smoke_failed: {
    meaning: "The application returned a server error for GET /, so Slipway did not switch traffic to it.",
    hint: 'Check the deployment\'s log. If the application has no page at /, set "health" in slipway.json to a path that returns a status below 400.',
    isRetryable: false,
  },
  secret_decrypt_failed: {
    meaning: "The environment's variables cannot be read.",
    hint: "Restore the file secrets.key of the data directory, or set the variables again.",
    isRetryable: false,
  },
  cancelled_by_user: {
    meaning: "A user cancelled the deployment, rollback, promotion or restart.",
    hint: "Repeat the request if you still need it.",
    isRetryable: true,
  },
  superseded_by_newer: {
    meaning: "A newer deployment has taken its place.",
    hint: "Nothing has to be done.",
    isRetryable: false,
  },
  project_deleted: {
    meaning: "Its project is to be deleted.",
    hint: "Restore the project, then deploy again.",
    isRetryable: true,
  },
  engine_killed: {
    meaning: "Its workflow was ended by an operator.",
    hint: "Deploy again.",
    isRetryable: true,
  },
  internal: {
    meaning: "Slipway itself failed.",
    hint: "The message has the reason. Deploy again; if it stays, report it.",
    isRetryable: true,
  },
} as const satisfies Readonly<Record<string, FailureKind>>;

export type FailureCode = keyof typeof FAILURES;

export function isFailureCode(code: unknown): code is FailureCode {
  return typeof code === "string" && Object.hasOwn(FAILURES, code);
}
