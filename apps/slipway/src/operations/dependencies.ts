import type { Holdfast } from "@holdfast/server";

import { outOfScopeMessage, type TokenScope } from "../model/token-scope.ts";
import type { Dependencies } from "../workflows/dependencies.ts";
import type { Services } from "../workflows/services.ts";

/** The dependencies of the operations: the database holds the current state, and the engine runs the pending work. */
export interface OperationDeps extends Dependencies {
  readonly engine: Pick<Holdfast, "call" | "send" | "handle" | "promise" | "workflow" | "describe" | "list">;
  readonly services: Services;
}

/** Thrown when a request is rejected. The message gives the reason and the next action. */
export class RefusedError extends Error {
  override readonly name = "RefusedError";
  readonly code:
    | "not_found"
    | "invalid"
    | "conflict"
    | "environment_changed"
    | "name_taken"
    | "project_denied";

  constructor(code: RefusedError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

export function requireInScope(scope: TokenScope, project: string): void {
  if (scope !== undefined && !scope.includes(project))
    throw new RefusedError("project_denied", outOfScopeMessage(scope, project));
}

export function unknownDeployment(id: string): RefusedError {
  return new RefusedError("not_found", `There is no deployment ${id}.`);
}
