/** `POST /services/{service}/state` in Restate's admin API: replaces the whole state of an object or workflow. */

import { invalidRequest, type RestateStateChange } from "../../base/index.ts";
import { rejectionError, requireKey, requireScope } from "../../ingress/index.ts";
import { param } from "../routes/exchange.ts";
import { editedEntries, requireState } from "../routes/state/state.ts";
import type { RestateResponse, RestateExchange } from "./exchange.ts";
import { asUnprocessable } from "./request.ts";

/** The `expectedVersion` value that matches any version of the state. */
const ANY_VERSION = -1;

/** Replaces the state. Unlike Restate, this route applies the change before it responds, so that it can report a rejection. */
export async function modifyState(exchange: RestateExchange): Promise<RestateResponse> {
  const { engine, settings } = exchange;
  const service = param(exchange, "service");
  requireState(exchange, service);
  const input = await readChange(exchange);
  const { key } = input;
  const scope = requireScope(input.scope);
  requireKey(service, key, settings.keyBytesMax);
  const outcome = await engine.propose({
    kind: "patch-state",
    service,
    key,
    ...scope,
    expectedVersion: input.version === undefined ? ANY_VERSION : versionOf(input.version),
    ...(await editedEntries(engine, input.edits)),
  });
  if (!outcome.ok) throw rejectionError(outcome, { service, key, ...scope });
  return { status: 202 };
}

/**
 * Parses a Holdfast state version. Restate's clients compute a version from the state's contents. Such versions are
 * rejected, so that they cannot match a Holdfast version by accident.
 */
function versionOf(input: string): number {
  const version = /^\d{1,15}$/.test(input) ? Number(input) : Number.NaN;
  if (Number.isNaN(version)) {
    throw invalidRequest(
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
