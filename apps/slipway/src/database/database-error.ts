/**
 * Thrown when the database cannot be used. The first line of the message gives the cause, and later lines suggest fixes. The
 * message never contains a password.
 */
export class DatabaseError extends Error {
  override readonly name = "DatabaseError";
  /** "database_away": a retry may succeed. "database_refused": an operator must fix the cause. */
  readonly code: "database_away" | "database_refused";

  constructor(code: DatabaseError["code"], ...lines: readonly string[]) {
    super(lines.join("\n"));
    this.code = code;
  }

  /** The first line of the message. */
  get reason(): string {
    return this.message.split("\n")[0] ?? "";
  }
}

export function dbRejectedError(...lines: readonly string[]): DatabaseError {
  return new DatabaseError("database_refused", ...lines);
}
