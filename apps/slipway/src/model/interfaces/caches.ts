/**
 * Identifies a set of caches. Each project has one set for production and one for its previews, because a build can write
 * anything into a cache.
 */
export interface CacheOwner {
  /** The project ID. */
  readonly project?: string;
  readonly priority?: "production" | "preview";
}

/** The caches that package managers and compilers reuse between runs. */
export interface BuildCaches {
  /** Runs a build, or a release command that builds something. `variables` point its programs to the caches. */
  use<Result>(
    owner: CacheOwner,
    work: (variables: Readonly<Record<string, string>>) => Promise<Result>,
  ): Promise<Result>;
  /** Evicts caches that exceed the size limit. Does nothing while the caches are in use; a later call evicts them. */
  limit(): Promise<void>;
}
