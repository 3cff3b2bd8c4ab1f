/** The header for the admin token, if a proxy uses `Authorization`. Handlers never receive headers with this prefix. */
export const ADMIN_TOKEN_HEADER = "x-holdfast-admin-token";
