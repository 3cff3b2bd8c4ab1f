/** Each project has one set of caches for production and one for its previews, because a build can write anything into a cache. */
export interface CacheOwner {
  /** Id of the project. */
  readonly project?: string;
  readonly priority?: "production" | "preview";
}

/** What package managers and compilers keep for the next time. */
export interface Caches {
  /** Does the work of a build, or of a release command that builds something. `variables` lead its programs to the caches. */
  use<Result>(
    owner: CacheOwner,
    work: (variables: Readonly<Record<string, string>>) => Promise<Result>,
  ): Promise<Result>;
  /** Clears what is too much, unless somebody uses it. Then a later call does. */
  limit(): Promise<void>;
}
