/** Types of the error catalogue. */

/** The origin of an error: the call itself, the handler that was called, or the admin API. */
export type ErrorSource = "ingress" | "invocation" | "admin";

export type ErrorCatalogueEntry = {
  readonly status: number;
  readonly source: ErrorSource;
  readonly message: string;
  readonly hint: string;
};
