import type { Images } from "../../model/interfaces/images.ts";
import type { ClusterSettings } from "./cluster-settings.ts";

/** A region's own settings, plus the settings and services that it gets from Slipway. */
export interface RegionSettings extends Omit<ClusterSettings, "name"> {
  /** See `Site`. */
  readonly identity: string;
  readonly images: Images;
  /** The file that stores the region's `Memory`. */
  readonly memory: string;
  readonly logPath: (name: string, deployment: string) => string;
  /** Slipway's own environment variables, for a kubeconfig's `exec` plugin. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly healthTimeoutMs: number;
  readonly onWarning: (message: string) => void;
}
