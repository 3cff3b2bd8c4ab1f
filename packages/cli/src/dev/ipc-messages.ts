/** Defines the messages between `dev` and the services process. */

/** An error in the services file, ready to be shown. */
export type ServicesLoadError = {
  /** One line, or a few lines of compiler output that show the location in the code. */
  readonly message: string;
  /** Locations in the user's code, innermost first. */
  readonly places: readonly string[];
  readonly hint?: string;
};

export type DevChildToParentMessage =
  /** A file was read. `stamp` identifies its version. */
  | { readonly kind: "imported"; readonly file: string; readonly stamp: string }
  /** `pid` is present if another process than the sender serves the handlers. */
  | { readonly kind: "ready"; readonly url: string; readonly port: number; readonly pid?: number | undefined }
  | { readonly kind: "failed"; readonly error: ServicesLoadError };

export type DevParentToChildMessage = { readonly kind: "stop"; readonly drainMs: number };

/**
 * The drain timeouts for running steps, in milliseconds. Interrupted steps are executed again. The reload timeout is short
 * because the developer is waiting.
 */
export const DEV_DRAIN_MS = { reload: 1_000, stop: 10_000 } as const;
