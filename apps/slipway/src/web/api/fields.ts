/** Parts of requests that occur in several routes. */

import { parseDuration } from "@holdfast/sdk";
import { z } from "zod";

import { STATUSES, type DeploymentStatus } from "../../model/deployment-status.ts";

const REASON_CHARACTERS_MAX = 1_000;
const NAME_CHARACTERS_MAX = 191;
const LIMIT_MAX = 500;

export const name = z.string().min(1).max(NAME_CHARACTERS_MAX);
export const reason = z.string().max(REASON_CHARACTERS_MAX);

/** Of a query: numbers are texts there. */
export const count = z.coerce.number().int().min(0);
export const limit = z.coerce.number().int().min(1).max(LIMIT_MAX);

/** "72h". The result is in ms. */
export const duration = z.string().transform((text, context) => {
  const ms = parseDuration(text);
  if (ms === undefined) context.addIssue('It has to be a duration with its unit, such as "72h".');
  return ms ?? 0;
});

/** One status, or several with commas between them. */
export const statuses = z.string().transform((text, context) => {
  const wanted = text.split(",") as DeploymentStatus[];
  const unknown = wanted.find((status) => !STATUSES.includes(status));
  if (unknown !== undefined) {
    context.addIssue(`There is no status "${unknown}". There are: ${STATUSES.join(", ")}.`);
  }
  return wanted;
});
