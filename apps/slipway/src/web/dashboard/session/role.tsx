/** The role of the user's token. The dashboard hides the actions that the server would reject. */
import type { ComponentChildren, JSX } from "preact";

import { includesRole, type Role } from "../../../model/roles.ts";
import type { SlipwayClient } from "../../api/client.ts";
import type { QueryResult } from "./query-cache.ts";
import { useQuery } from "./session.ts";

/** Returns the token's name, role and projects. */
export function useIdentity(): QueryResult<Awaited<ReturnType<SlipwayClient["whoAmI"]>>> {
  return useQuery(
    "identity",
    (api) => api.whoAmI(),
    () => false,
  );
}

/** Returns true if the token has the role. If the role could not be read, nothing is hidden, and the server decides. */
export function useHasRole(role: Role): boolean {
  const { value, error } = useIdentity();
  return value === undefined ? error !== undefined : includesRole(value.role, role);
}

type RequireRoleProps = { readonly needs: Role; readonly children: ComponentChildren };

export function RequireRole({ needs, children }: RequireRoleProps): JSX.Element {
  return <>{useHasRole(needs) && children}</>;
}
