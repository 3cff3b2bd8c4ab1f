/** Lets tests in other packages visit every admin route. */
import type { Router } from "../../base/http/router.ts";
import { adminRoutes } from "../admin-api.ts";

/** Each operation is a method and a path pattern, such as "GET /invocations/{id}". */
export const ADMIN_OPERATIONS: readonly string[] = adminRoutes.operations;

/** Returns the declaration of an operation such as "GET /services/{service}". */
export function declarationOf<Route>(router: Router<Route>, operation: string): Route | undefined {
  const [method, path] = operation.split(" /");
  const found = router.peek(method, path.split("/"));
  return found?.operation === operation ? found.handler : undefined;
}
