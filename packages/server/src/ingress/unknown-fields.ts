/** The sender of an outbox row or a Kafka record cannot learn of a rejection, so its unknown struct fields go to the handler. */

import type { Tables } from "@holdfast/engine";
import type { ServerSideSchema } from "@holdfast/protocol";

const openSchemas = new WeakMap<ServerSideSchema, ServerSideSchema>();

/** Returns the schema unchanged unless the deployment has `evolvesStructs`. */
export function allowUnknownFields(
  tables: Tables,
  deployment: string,
  strict: ServerSideSchema | undefined,
): ServerSideSchema | undefined {
  if (strict?.schema === undefined || tables.deployments.get(deployment)?.manifest.evolvesStructs !== true)
    return strict;
  if (!openSchemas.has(strict)) {
    const text = JSON.stringify(strict, (key, value: unknown) =>
      key === "additionalProperties" && value === false ? undefined : value,
    );
    openSchemas.set(strict, JSON.parse(text) as ServerSideSchema);
  }
  return openSchemas.get(strict);
}
