/** Project names. The projects need not exist. Undefined grants access to all projects and to the server itself. */
export type TokenScope = readonly string[] | undefined;

export function isInScope(scope: TokenScope, project: string): boolean {
  return scope === undefined || scope.includes(project);
}

export function serializeScope(scope: TokenScope): string | null {
  return scope === undefined ? null : JSON.stringify(scope);
}

export function parseScope(column: string | null): TokenScope {
  return column === null ? undefined : (JSON.parse(column) as readonly string[]);
}

/** Returns the error message for a project outside the scope. The message does not reveal whether the project exists. */
export function outOfScopeMessage(scope: readonly string[], project: string): string {
  return `This token cannot use the project "${project}". It is limited to: ${scope.join(", ")}.`;
}

/** The token roles. Each role includes the permissions of those before it. */
export const ROLES = ["read", "deploy", "admin"] as const;
export type Role = (typeof ROLES)[number];

export function includesRole(role: Role, required: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(required);
}
