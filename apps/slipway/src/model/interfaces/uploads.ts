import type { FileTree } from "./tree-store.ts";

/** Tracks sources that are being uploaded to Slipway. */
export interface Uploads {
  /** Returns the deployment's source if it has arrived, even if no completion notice was received. Otherwise returns null. */
  find(deployment: string): Promise<FileTree | null>;
}
