/** `POST /services/{service}/state` in Restate's admin API: replaces the whole state of an object or workflow. */

import { HoldfastError } from "@holdfast/protocol";

import type { RestateStateChange } from "../../bodies/state-change.ts";
import { invalid } from "../../http/json-request.ts";
import { findService, requireKey } from "../../ingress/addressing.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import { requireScope } from "../../ingress/scopes.ts";
import { param } from "../exchange.ts";
import { editedEntries } from "../state.ts";
import type { RestateAnswer, RestateExchange } from "./exchange.ts";
import { asUnprocessable } from "./request.ts";

/** The `expectedVersion` value that matches any version of the state. */
const ANY_VERSION = -1;

/** Replaces the state. Unlike Restate, this route applies the change before it responds, so that it can report a rejection. */
export async function modifyState(exchange: RestateExchange): Promise<RestateAnswer> {
  const { engine, settings } = exchange;
  const service = param(exchange, "service");
  if (findService(engine.tables, service).manifest.kind === "service")
    throw new HoldfastError("state-not-allowed", { service, reason: "it is a plain service" });
  const given = await readChange(exchange);
  const { key } = given;
  const scope = requireScope(given.scope);
  requireKey(service, key, settings.keyBytesMax);
  const outcome = await engine.propose({
    kind: "patch-state",
    service,
    key,
    ...scope,
    expectedVersion: given.version === undefined ? ANY_VERSION : versionOf(given.version),
    ...(await editedEntries(engine, given.edits)),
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

async function readChange({ engine, body, req }: RestateExchange): Promise<RestateStateChange> {
  try {
    return await engine.bodies.runOrReject("readRestateState", body, req.headers["content-type"]);
  } catch (error) {
    throw asUnprocessable(error);
  }
}
