import type { Tree } from "./tree-store.ts";

/** Sources on their way to Slipway. */
export interface Uploads {
  /** The deployment's source if it has arrived, whether or not anybody was told. Otherwise null. */
  find(deployment: string): Promise<Tree | null>;
}
