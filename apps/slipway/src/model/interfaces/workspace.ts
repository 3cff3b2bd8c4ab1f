/** What people find in the data directory: logs of deployments, and the files that applications keep. */
export interface Workspace {
  /** Deletes a deployment's logs. Doing it again changes nothing. */
  remove(deployment: string): Promise<void>;
  /** Deletes the files that survive the deployments of an environment. Doing it again changes nothing. */
  removeFiles(environment: string): Promise<void>;
}
