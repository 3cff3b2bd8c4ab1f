/** The `/expected-failures` routes, which list, add and remove the marks of expected failures. */

import { type ExpectedFailure, failureKindText, HoldfastError } from "@holdfast/protocol";

import { invalidRequest, readFields, required, text, toIso } from "../../../base/index.ts";
import { requireHandler, requireService } from "../../../ingress/index.ts";
import { requireBehavior } from "../../../runtime/index.ts";
import {
  EXPECTED_FAILURES_MAX,
  expectedFailureChange,
  expectedFailureId,
  listExpectedFailures,
} from "../../operations/incidents/expected-failures.ts";
import {
  type AdminRequest,
  type AdminResponse,
  jsonBody,
  pathParam,
  readQuery,
  withAuditEntry,
} from "../request-context.ts";

const FIELD_LENGTH_MAX = 1_000;

export function getExpectedFailures(exchange: AdminRequest): AdminResponse {
  readQuery(exchange);
  const marks = listExpectedFailures(exchange.engine.tables);
  return { body: { items: marks.toSorted((a, b) => Date.parse(a.markedAt) - Date.parse(b.markedAt)) } };
}

export async function addExpectedFailure(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine, operator } = exchange;
  const input = readFields(jsonBody(exchange), { service: text, handler: text, step: text, code: text });
  for (const [field, value] of Object.entries(input))
    if (value === "" || value.length > FIELD_LENGTH_MAX)
      throw invalidRequest(`"${field}" must have 1 to ${FIELD_LENGTH_MAX} characters`, { field });
  const kind = {
    service: required(input.service, "service"),
    handler: required(input.handler, "handler"),
    ...(input.step !== undefined && { step: input.step }),
    code: required(input.code, "code"),
  };
  requireBehavior(engine.tables, "failureReceipts", "Marking a failure as expected");
  requireHandler(requireService(engine.tables, kind.service), kind.handler);
  const id = expectedFailureId(kind);
  const marks = listExpectedFailures(engine.tables);
  const existing = marks.find((mark) => mark.id === id);
  if (existing !== undefined) {
    // The mark may not be durable yet.
    await engine.propose({ kind: "keep-documents" });
    return { body: existing };
  }
  if (marks.length >= EXPECTED_FAILURES_MAX)
    throw invalidRequest(`there are already ${EXPECTED_FAILURES_MAX} expected failures. Remove one first`);
  const by = operator.name === undefined ? {} : { markedBy: operator.name };
  return change(exchange, "mark", { id, ...kind, markedAt: toIso(engine.now()), ...by });
}

/** Removes a mark, even if its handler no longer exists. */
export async function deleteExpectedFailure(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const id = pathParam(exchange, "id");
  const mark = listExpectedFailures(exchange.engine.tables).find((each) => each.id === id);
  if (mark !== undefined) return change(exchange, "unmark", mark);
  const hint = "List the marks with holdfast expected-failures list.";
  throw new HoldfastError("not-found", {}, { message: "No expected failure has this ID", hint });
}

async function change(
  exchange: AdminRequest,
  verb: "mark" | "unmark",
  mark: ExpectedFailure,
): Promise<AdminResponse> {
  const action = verb === "mark" ? "mark expected failure" : "unmark expected failure";
  await withAuditEntry(exchange, exchange.operator, (audit) =>
    exchange.engine.propose({ kind: "keep-documents" }, [
      expectedFailureChange(mark.id, verb === "mark" ? mark : undefined),
      ...audit({ action, target: `${mark.service}/${mark.handler}`, detail: failureKindText(mark) }),
    ]),
  );
  return { body: mark };
}
