/** Request field schemas that several routes share. */

import { parseDuration } from "@holdfast/sdk";
import { z } from "zod";

const REASON_CHARACTERS_MAX = 1_000;
const NAME_CHARACTERS_MAX = 191;
const LIMIT_MAX = 500;

export const nameSchema = z.string().min(1).max(NAME_CHARACTERS_MAX);
export const reason = z.string().max(REASON_CHARACTERS_MAX).exactOptional();

export const ifRevision = nameSchema
  .exactOptional()
  .describe(
    "The environment's `revision` from `GET /v1/projects`. If it has changed, the request is rejected with 409.",
  );

/**
 * The route options of an action whose only field is `ifRevision`. Earlier releases ignored the bodies of these actions, so
 * a client may send anything. A body that names the field must be valid, because ignoring it would drop the condition.
 */
export const ifRevisionBody = { body: z.object({ ifRevision }), bodyField: "ifRevision" };

/** A non-negative integer in a query parameter. The value is coerced, because query parameters arrive as strings. */
export const countSchema = z.coerce.number().int().min(0);
export const limitSchema = z.coerce.number().int().min(1).max(LIMIT_MAX);

/** Parses a duration such as "72h" to milliseconds. */
export const durationSchema = z.string().transform((text, context) => {
  const ms = parseDuration(text);
  if (ms === undefined) context.addIssue('Expected a duration with a unit, such as "72h".');
  return ms ?? 0;
});
