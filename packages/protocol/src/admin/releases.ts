/** Bodies of the admin API about the release history of a service. */

/**
 * Why new calls began to go to a release. "replacement": new code at a registered address. "removal": the current deployment was
 * removed or stopped serving the service. "reconstructed": it happened before the server kept a history.
 */
export type ReleaseCause =
  | "registration"
  | "replacement"
  | "activation"
  | "rollback"
  | "removal"
  | "reconstructed";

/** "unproven": too few calls have run on it to tell. "rolled-back": an operator has returned from it to an earlier release. */
export type ReleaseHealth = "healthy" | "failing" | "unproven" | "rolled-back";

/** One version of a service's code at one deployment. */
export type ReleaseInfo = {
  /** "release-3". Unique within the service. */
  readonly id: string;
  /** The label given at registration, otherwise the name that the SDK reported, otherwise `id`. */
  readonly name: string;
  readonly deployment: string;
  /** Absent if the deployment was removed, or runs in the server's process. */
  readonly url?: string;
  readonly registeredAt: string;
  /** "standby": still registered, but new calls go elsewhere. "overwritten": other code was registered at its address. */
  readonly status: "current" | "standby" | "overwritten" | "removed";
  readonly health: ReleaseHealth;
  /** The evidence for `health`, as text for people. */
  readonly healthReason: string;
  /** `stalled`: had a retryable error and did not recover on this release. */
  readonly calls: { readonly succeeded: number; readonly failed: number; readonly stalled: number };
  /** Derived from a deployment that was registered before the server kept a history. */
  readonly reconstructed?: true;
};

/** `GET /services/{service}/releases`. Both lists are newest first. */
export type ReleaseHistory = {
  readonly service: string;
  readonly releases: readonly ReleaseInfo[];
  /** From `at` on, new calls went to the release with the ID `release`. */
  readonly changes: ReadonlyArray<{
    readonly at: string;
    readonly release: string;
    readonly cause: ReleaseCause;
  }>;
};
