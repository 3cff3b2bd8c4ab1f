/**
 * Defines the server's errors, which are exceptions internally and problem documents over HTTP. The catalog is in
 * `error-catalogue.ts`.
 */

import {
  errorCatalogue,
  type ErrorCatalogueEntry,
  type ErrorCode,
  type ErrorSource,
} from "./error-catalogue.ts";
import { RELEASE_ADDRESSES } from "./release-addresses.ts";
import { stringifyFiniteJson } from "./values/finite-json.ts";

/** The details of one error. They fill the `{name}` placeholders in its message. */
export type ErrorDetailFields = Readonly<Record<string, unknown>>;

/** The `application/json` body of every error response. `code`, `message` and `source` are compatible with Restate's clients. */
export type ErrorBody = {
  /** The HTTP status of the response. */
  readonly code: number;
  /** A stable error code from the catalog. If `source` is `invocation`, it can also be a code that the handler chose. */
  readonly error: string;
  readonly message: string;
  readonly hint: string;
  /** Where the error is documented: `docs/errors.md#<code>`, or a URL if the release was built with `--docs`. */
  readonly docs: string;
  readonly details?: ErrorDetailFields;
  /** If `source` is `invocation`, the metadata that the handler attached to its failure. */
  readonly metadata?: Readonly<Record<string, string>>;
  readonly source: ErrorSource;
};

export class HoldfastError extends Error {
  override readonly name: string = "HoldfastError";
  readonly code: ErrorCode;
  readonly status: number;
  readonly hint: string;
  readonly details: ErrorDetailFields;
  readonly source: ErrorSource;
  readonly #redactedMessage: string | undefined;

  constructor(
    code: ErrorCode,
    details: ErrorDetailFields = {},
    options?: {
      readonly cause?: unknown;
      /** Overrides the catalog's message, for callers that can be more specific. */
      readonly message?: string;
      /** Required if the message can quote a payload. */
      readonly redactedMessage?: string;
      readonly hint?: string;
      readonly source?: ErrorSource;
    },
  ) {
    const entry: ErrorCatalogueEntry = errorCatalogue[code];
    super(
      options?.message ?? fillTemplate(entry.message, details),
      options?.cause === undefined ? undefined : { cause: options.cause },
    );
    this.code = code;
    this.status = entry.status;
    this.hint = withIds(options?.hint ?? entry.hint, details);
    this.details = details;
    this.source = options?.source ?? entry.source;
    this.#redactedMessage = options?.redactedMessage;
  }

  /** The message without any part of a payload. Use it for everyone but the sender of the request. */
  get redactedMessage(): string {
    return this.#redactedMessage ?? this.message;
  }
}

/**
 * Substitutes ids into the commands of a hint. Text from a request is substituted only if a shell would treat it as one
 * plain word.
 */
function withIds(hint: string, { invocationId, deploymentId }: ErrorDetailFields): string {
  return hint.replace(/<(id|deployment)>/g, (mark, which) => {
    const id = which === "id" ? invocationId : deploymentId;
    return typeof id === "string" && /^\w{1,40}$/.test(id) ? id : mark;
  });
}

/** The response body for an error. `source` overrides the usual source of the error. */
export function toErrorBody(error: HoldfastError, source: ErrorSource = error.source): ErrorBody {
  const hasDetails = Object.keys(error.details).length > 0;
  return {
    code: error.status,
    error: error.code,
    message: error.message,
    hint: error.hint,
    docs: errorDocsLink(error.code),
    ...(hasDetails ? { details: error.details } : {}),
    source,
  };
}

/** Converts a rejection reason to a string. JavaScript callers may also pass an Error, or nothing. */
export function reasonText(reason: unknown): string {
  const text: unknown = reason instanceof Error ? reason.message : (reason ?? "");
  return String(text).toWellFormed();
}

export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorCatalogue, code);
}

export function errorDocsLink(code: ErrorCode): string {
  return `${RELEASE_ADDRESSES.docs ?? "docs"}/errors.md#${code}`;
}

function fillTemplate(template: string, details: ErrorDetailFields): string {
  return template.replace(/\{(\w+)\}/g, (_, name: string) => {
    const value = details[name];
    if (value === undefined) return "?";
    return typeof value === "string" ? value : JSON.stringify(value);
  });
}

/** Serializes a request. Throws `request-invalid` for a value that JSON would turn into null. */
export function stringifyRequest(request: object): string {
  return stringifyFiniteJson(
    request,
    (details, hint) => new HoldfastError("request-invalid", details, { hint }),
  );
}
