import { ExitCode } from "./exit-code.ts";

export type CliErrorOptions = {
  readonly exitCode: ExitCode;
  readonly hint?: string;
  readonly details?: Readonly<Record<string, unknown>>;
  /** An unrecognized argument and the valid candidates. The closest candidate is suggested in the hint. */
  readonly meant?: { readonly word: string; readonly candidates: readonly string[] };
  readonly cause?: unknown;
};

/** An error that the CLI detects locally, as opposed to one that a server returns. */
export class CliError extends Error {
  override readonly name = "CliError";
  /** A stable code, like those in the error catalog. */
  readonly code: string;
  readonly options: CliErrorOptions;

  constructor(code: string, message: string, options: CliErrorOptions) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.options = options;
  }
}

/** Creates an error for an invalid command line. */
export function usageError(message: string, options: Omit<CliErrorOptions, "exitCode"> = {}): CliError {
  return new CliError("usage", message, { exitCode: ExitCode.usage, ...options });
}
