import type { Operations } from "../../operations/operations.ts";
import type { Platform } from "../../platform/platform.ts";

/** Everything that the API exposes: the operations, plus the features that need a running Slipway. */
export type ApiBackend = Operations &
  Pick<Platform, "acceptUpload" | "backups" | "urlOf" | "machine" | "deploy" | "traffic">;
