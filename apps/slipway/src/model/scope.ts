/** The projects that a token may use. */

/** Names of projects, which need not exist. Undefined: all projects, and the server itself. */
export type Scope = readonly string[] | undefined;

export function isInScope(scope: Scope, project: string): boolean {
  return scope === undefined || scope.includes(project);
}

/** A scope as a column stores it. */
export function scopeColumn(scope: Scope): string | null {
  return scope === undefined ? null : JSON.stringify(scope);
}

export function parseScope(column: string | null): Scope {
  return column === null ? undefined : (JSON.parse(column) as readonly string[]);
}

/** The message does not depend on whether the project exists. */
export function outsideScope(scope: readonly string[], project: string): string {
  return `This token cannot use the project "${project}". It is limited to: ${scope.join(", ")}.`;
}
