import type { Operations } from "../../operations/operations.ts";
import type { Platform } from "../../platform/platform.ts";

/** What the API offers: the operations, and what only the running Slipway can do. */
export type Product = Operations &
  Pick<Platform, "acceptUpload" | "backups" | "urlOf" | "machine" | "deploy">;
