/** Admin API bodies for the release history of a service. */

/**
 * The reason why new calls were routed to a release.
 * - "replacement": new code was registered at an existing address.
 * - "removal": the current deployment was removed or stopped serving the service.
 * - "reconstructed": the change happened before the server kept a history.
 */
export type ReleaseSwitchCause =
  | "registration"
  | "replacement"
  | "activation"
  | "rollback"
  | "removal"
  | "reconstructed";

/**
 * "unproven": too few calls have run on the release to judge it. "rolled-back": an operator rolled back from it to an
 * earlier release.
 */
export type ReleaseHealth = "healthy" | "failing" | "unproven" | "rolled-back";

/** One version of a service's code at one deployment. */
export type ReleaseInfo = {
  /** "release-3". Unique within the service. */
  readonly id: string;
  /** The label given at registration. Falls back to the name that the SDK reported, and then to `id`. */
  readonly name: string;
  readonly deployment: string;
  /** Absent if the deployment was removed, or runs in the server's process. */
  readonly url?: string;
  readonly registeredAt: string;
  /** "standby": still registered, but new calls go elsewhere. "overwritten": other code was registered at its address. */
  readonly status: "current" | "standby" | "overwritten" | "removed";
  readonly health: ReleaseHealth;
  /** The evidence for `health`, as human-readable text. */
  readonly healthReason: string;
  /** `stalled` counts the calls that had a retryable error and did not recover on this release. */
  readonly calls: { readonly succeeded: number; readonly failed: number; readonly stalled: number };
  /** Set if the release was derived from a deployment that was registered before the server kept a history. */
  readonly reconstructed?: true;
};

/** `GET /services/{service}/releases`. Both lists are newest first. */
export type ReleaseHistory = {
  readonly service: string;
  readonly releases: readonly ReleaseInfo[];
  /** Each entry records that new calls were routed to the release with the ID `release`, starting at `at`. */
  readonly changes: ReadonlyArray<{
    readonly at: string;
    readonly release: string;
    readonly cause: ReleaseSwitchCause;
  }>;
};
