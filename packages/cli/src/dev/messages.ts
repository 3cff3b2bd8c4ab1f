/** Messages between `dev` and the process of the services file. */

/** An error in the services file, ready to be shown. */
export type FileError = {
  /** The message: one line, or the few lines of the compiler with the place in the code. */
  readonly message: string;
  /** Places in the user's code, the innermost first. */
  readonly places: readonly string[];
  readonly hint?: string;
};

export type FromServices =
  /** A file was read. `stamp` identifies its version. */
  | { readonly kind: "imported"; readonly file: string; readonly stamp: string }
  | { readonly kind: "ready"; readonly url: string; readonly port: number }
  | { readonly kind: "failed"; readonly error: FileError };

export type ToServices = { readonly kind: "stop"; readonly drainMs: number };

/** Time for running steps, ms. Steps that are cut off are executed again. A reload is short, because somebody waits for it. */
export const DRAIN_MS = { reload: 1_000, stop: 10_000 } as const;
