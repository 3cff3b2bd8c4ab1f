/** The database cannot be used. The first line says why, and further lines what helps. None has a password. */
export class DatabaseError extends Error {
  override readonly name = "DatabaseError";
  /** "database_away": a retry may succeed. "database_refused": an operator has to mend the cause. */
  readonly code: "database_away" | "database_refused";

  constructor(code: DatabaseError["code"], ...lines: readonly string[]) {
    super(lines.join("\n"));
    this.code = code;
  }

  /** Its first line. */
  get reason(): string {
    return this.message.split("\n")[0] ?? "";
  }
}

export function refused(...lines: readonly string[]): DatabaseError {
  return new DatabaseError("database_refused", ...lines);
}
