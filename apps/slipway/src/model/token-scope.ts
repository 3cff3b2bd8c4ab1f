/** Project names. The projects need not exist. Undefined grants access to all projects and to the server itself. */
export type ProjectScope = readonly string[] | undefined;

export function isInTokenScope(scope: ProjectScope, project: string): boolean {
  return scope === undefined || scope.includes(project);
}

export function serializeTokenScope(scope: ProjectScope): string | null {
  return scope === undefined ? null : JSON.stringify(scope);
}

export function parseTokenScope(column: string | null): ProjectScope {
  return column === null ? undefined : (JSON.parse(column) as readonly string[]);
}

/** Returns the error message for a project outside the scope. The message does not reveal whether the project exists. */
export function outOfScopeMessage(scope: readonly string[], project: string): string {
  return `This token cannot use the project "${project}". It is limited to: ${scope.join(", ")}.`;
}

/** The token roles. Each role includes the permissions of those before it. */
export const TOKEN_ROLES = ["read", "deploy", "admin"] as const;
export type TokenRole = (typeof TOKEN_ROLES)[number];

export function includesRole(role: TokenRole, required: TokenRole): boolean {
  return TOKEN_ROLES.indexOf(role) >= TOKEN_ROLES.indexOf(required);
}
