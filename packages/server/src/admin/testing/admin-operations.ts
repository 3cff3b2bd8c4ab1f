/** Lets tests in other packages visit every admin route. */
import { adminRoutes } from "../admin.ts";

/** Each operation is a method and a path pattern, such as "GET /invocations/{id}". */
export const ADMIN_OPERATIONS: readonly string[] = adminRoutes.operations;
