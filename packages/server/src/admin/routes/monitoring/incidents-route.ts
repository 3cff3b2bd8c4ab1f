/** The routes that list and acknowledge incidents, and that send a test alert. */

import {
  HoldfastError,
  REASON_LENGTH_MAX,
  type AcknowledgeRequest,
  type AuditEntry,
  type IncidentDetail,
} from "@holdfast/protocol";

import { count, invalidRequest, readFields, text } from "../../../base/index.ts";
import { auditDocument } from "../../../runtime/index.ts";
import { changeAction } from "../../operations/access/operator-actions.ts";
import { incidentTimeline } from "../../operations/incidents/incident-timeline.ts";
import type { AdminSettings } from "../admin-settings.ts";
import { jsonBody, param, readQuery, type AdminResponse, type AdminExchange } from "../exchange.ts";

export async function getIncidents(exchange: AdminExchange): Promise<AdminResponse> {
  return { body: await incidentsOf(exchange).report() };
}

export async function getIncident(exchange: AdminExchange): Promise<AdminResponse> {
  const { incident, events } = await incidentsOf(exchange).detail(param(exchange, "id"));
  const body: IncidentDetail = { ...incident, timeline: await incidentTimeline(exchange, incident, events) };
  return { body };
}

export function acknowledgeIncident(exchange: AdminExchange): Promise<AdminResponse> {
  const { note: input, calls } = readFields(jsonBody(exchange), { note: text, calls: count });
  const note = (input ?? exchange.operator.reason ?? "").trim().toWellFormed();
  if (note.length > REASON_LENGTH_MAX)
    throw invalidRequest(`"note" is longer than ${REASON_LENGTH_MAX} characters`, { field: "note" });
  return change(exchange, { ...(note === "" ? {} : { note }), ...(calls === undefined ? {} : { calls }) });
}

export function unacknowledgeIncident(exchange: AdminExchange): Promise<AdminResponse> {
  readFields(jsonBody(exchange), {});
  return change(exchange, undefined);
}

async function change(
  exchange: AdminExchange,
  request: AcknowledgeRequest | undefined,
): Promise<AdminResponse> {
  const { audit, operator, settings } = exchange;
  const by = operator.name === undefined ? {} : { by: operator.name };
  const reason = request?.note === undefined ? {} : { reason: request.note };
  const action = request === undefined ? "unacknowledge incident" : "acknowledge incident";
  let entry: AuditEntry | undefined;
  const incident = await incidentsOf(exchange).setAcknowledgement(
    param(exchange, "id"),
    request && { ...request, ...by },
    ({ id, title }) => {
      entry = audit.entryOf({ ...operator, ...reason }, { action, target: id, detail: title });
      return [auditDocument(entry)];
    },
    operator.name,
  );
  if (entry !== undefined) settings.onAction?.(changeAction(entry));
  return { body: incident };
}

function incidentsOf(exchange: AdminExchange): NonNullable<AdminSettings["incidents"]> {
  readQuery(exchange);
  const { incidents } = exchange.settings;
  if (incidents !== undefined) return incidents;
  throw new HoldfastError("not-found", {}, { message: "This engine does not check for incidents" });
}

/** Responds with 200 even if a receiver fails. The body contains the result for each receiver. */
export async function testAlerts(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine, audit, operator, settings } = exchange;
  const { receiver } = readFields(jsonBody(exchange), { receiver: text });
  const { alerts } = settings;
  if (alerts === undefined)
    throw new HoldfastError("not-found", {}, { message: "Alerts are not configured on this engine" });
  const names = alerts.select(receiver);
  const entry = audit.entryOf(operator, { action: "test alerts", target: names.join(", ") });
  await engine.propose({ kind: "keep-documents" }, [auditDocument(entry)]);
  settings.onAction?.(changeAction(entry));
  return { body: await alerts.test(names) };
}
