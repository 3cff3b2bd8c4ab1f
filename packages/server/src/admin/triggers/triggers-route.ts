/** `POST /check/triggers`: compares the current triggers with those of code that is not running at any address yet. */

import { HoldfastError, type CheckTriggersResponse, type EndpointManifest } from "@holdfast/protocol";

import { invalid, readFields, required } from "../../http/json-request.ts";
import { checkManifest } from "../../invoker/manifest-check.ts";
import { jsonOf, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { compareTriggers } from "./compare.ts";
import { declaredRenames, renamedRuleWarnings } from "./renamed-rules.ts";

export async function checkTriggers(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const { manifest } = readFields(jsonOf(exchange), { manifest: readManifest });
  const { services } = required(manifest, "manifest");
  const triggers = await compareTriggers(exchange.engine, { services });
  const warnings = renamedRuleWarnings(exchange.engine.tables, services.flatMap(declaredRenames));
  const body: CheckTriggersResponse = { triggers, ...(warnings.length > 0 && { warnings }) };
  return { body };
}

function readManifest(value: unknown): EndpointManifest {
  try {
    return checkManifest("The checked code", value);
  } catch (error) {
    throw error instanceof HoldfastError ? invalid(error.message, { field: "manifest" }) : error;
  }
}
