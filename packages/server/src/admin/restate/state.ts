/** `POST /services/{service}/state` in Restate's admin API: replaces the whole state of an object or workflow. */

import { HoldfastError } from "@holdfast/protocol";

import { invalid, list, record, required, text, type Field } from "../../http/json-request.ts";
import { findService, requireKey } from "../../ingress/addressing.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import { requireScope } from "../../ingress/scopes.ts";
import { param } from "../exchange.ts";
import type { RestateAnswer, RestateExchange } from "./exchange.ts";
import { readRequest } from "./request.ts";

/** The `expectedVersion` value that matches any version of the state. */
const ANY_VERSION = -1;
const BYTE_MAX = 255;

/** Replaces the state. Unlike Restate, this route applies the change before it responds, so that it can report a rejection. */
export async function modifyState(exchange: RestateExchange): Promise<RestateAnswer> {
  const { engine, settings } = exchange;
  const service = param(exchange, "service");
  if (findService(engine.tables, service).manifest.kind === "service")
    throw new HoldfastError("state-not-allowed", { service, reason: "it is a plain service" });
  const given = readRequest(
    exchange,
    { object_key: text, scope: text, version: text, new_state: record(bytes) },
    (fields) => ({
      ...fields,
      key: required(fields.object_key, "object_key"),
      entries: required(fields.new_state, "new_state"),
    }),
  );
  const { key, entries } = given;
  const scope = requireScope(given.scope);
  requireKey(service, key, settings.keyBytesMax);
  const outcome = await engine.propose({
    kind: "patch-state",
    service,
    key,
    ...scope,
    expectedVersion: given.version === undefined ? ANY_VERSION : versionOf(given.version),
    entries: [...entries],
  });
  if (!outcome.ok) throw refusalOf(outcome, { service, key, ...scope });
  return { status: 202 };
}

/**
 * Parses a Holdfast state version. Restate's clients compute a version from the state's contents. Such versions are
 * rejected, so that they cannot match a Holdfast version by accident.
 */
function versionOf(given: string): number {
  const version = /^\d{1,15}$/.test(given) ? Number(given) : Number.NaN;
  if (Number.isNaN(version)) {
    throw invalid(
      '"version" must be the number returned by GET /services/{service}/state/{key}. Omit it to replace the state unconditionally',
      { field: "version" },
    );
  }
  return version;
}

/** Parses bytes given as a list of numbers or as a string. */
const bytes: Field<Uint8Array> = (value, path) =>
  typeof value === "string" ? Buffer.from(value) : Uint8Array.from(list(byte)(value, path));

const byte: Field<number> = (value, path) => {
  if (typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= BYTE_MAX) return value;
  throw invalid(`"${path}" must be an integer between 0 and ${BYTE_MAX}`, { field: path });
};
