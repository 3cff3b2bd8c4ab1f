/** The user-visible contents of the data directory: deployment logs and applications' persistent files. */
export interface Workspace {
  /** Deletes a deployment's logs. Idempotent. */
  remove(deployment: string): Promise<void>;
  /** Deletes an environment's persistent files. Idempotent. */
  removeFiles(environment: string): Promise<void>;
}
