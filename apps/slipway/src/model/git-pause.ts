/** The pause of a project's automatic deployments to production. Previews and manual deployments are not affected. */

export interface GitPause {
  readonly actor: string;
  /** In epoch milliseconds. */
  readonly at: number;
  readonly reason?: string;
}

export interface GitPauseResult {
  /** An earlier pause keeps its actor, time and reason. */
  readonly pause: GitPause;
  readonly wasPaused: boolean;
  /** The deployments to production that were already in flight. They continue. */
  readonly inFlight: readonly string[];
}

export interface GitResumeResult {
  readonly wasPaused: boolean;
  /** The newest commit that the pause held. It deploys now, unless the branch has a newer one. */
  readonly heldCommit?: string;
}

/** With "active", the next commit on the production branch replaces the live version. */
export type AutomaticDeploymentState = "active" | "paused";
