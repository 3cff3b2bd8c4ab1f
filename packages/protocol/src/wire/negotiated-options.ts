/** Handler options that older servers would ignore. An endpoint that uses one rejects discovery by such a server. */

/** In a discovery request, the comma-separated fields of the `isNegotiated` options that the server supports. */
export const ACCEPTS_OPTIONS_HEADER = "holdfast-accepts-options";

/**
 * Also listed in `ACCEPTS_OPTIONS_HEADER`. An endpoint omits this field for other servers, which would treat it as a change of the
 * definitions.
 */
export const STATE_MANIFEST_FIELD = "state";
/** Like `STATE_MANIFEST_FIELD`. */
export const NEW_SEEDS_MANIFEST_FIELD = "takesNewSeeds";
