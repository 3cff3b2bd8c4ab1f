/** The routes that list and acknowledge incidents, and that send a test alert. */

import {
  type AcknowledgeIncidentRequest,
  HoldfastError,
  type IncidentDetail,
  AUDIT_REASON_LENGTH_MAX,
} from "@holdfast/protocol";

import { asCount, invalidRequest, readFields, text } from "../../../base/index.ts";
import { incidentTimeline } from "../../operations/incidents/incident-timeline.ts";
import type { AdminSettings } from "../admin-settings.ts";
import {
  type AdminRequest,
  type AdminResponse,
  jsonBody,
  pathParam,
  readQuery,
  withAuditEntry,
} from "../request-context.ts";

export async function getIncidents(exchange: AdminRequest): Promise<AdminResponse> {
  return { body: await incidentsOf(exchange).report() };
}

export async function getIncident(exchange: AdminRequest): Promise<AdminResponse> {
  const { incident, events } = await incidentsOf(exchange).detail(pathParam(exchange, "id"));
  const body: IncidentDetail = { ...incident, timeline: await incidentTimeline(exchange, incident, events) };
  return { body };
}

export function acknowledgeIncident(exchange: AdminRequest): Promise<AdminResponse> {
  const { note: input, calls } = readFields(jsonBody(exchange), { note: text, calls: asCount });
  const note = (input ?? exchange.operator.reason ?? "").trim().toWellFormed();
  if (note.length > AUDIT_REASON_LENGTH_MAX)
    throw invalidRequest(`"note" is longer than ${AUDIT_REASON_LENGTH_MAX} characters`, { field: "note" });
  return change(exchange, { ...(note === "" ? {} : { note }), ...(calls === undefined ? {} : { calls }) });
}

export function unacknowledgeIncident(exchange: AdminRequest): Promise<AdminResponse> {
  readFields(jsonBody(exchange), {});
  return change(exchange, undefined);
}

async function change(
  exchange: AdminRequest,
  request: AcknowledgeIncidentRequest | undefined,
): Promise<AdminResponse> {
  const { operator } = exchange;
  const by = operator.name === undefined ? {} : { by: operator.name };
  const reason = request?.note === undefined ? {} : { reason: request.note };
  const action = request === undefined ? "unacknowledge incident" : "acknowledge incident";
  const incident = await withAuditEntry(exchange, { ...operator, ...reason }, (audit) =>
    incidentsOf(exchange).setAcknowledgement(
      pathParam(exchange, "id"),
      request && { ...request, ...by },
      ({ id, title }) => audit({ action, target: id, detail: title }),
      operator.name,
    ),
  );
  return { body: incident };
}

function incidentsOf(exchange: AdminRequest): NonNullable<AdminSettings["incidents"]> {
  readQuery(exchange);
  const { incidents } = exchange.settings;
  if (incidents !== undefined) return incidents;
  throw new HoldfastError("not-found", {}, { message: "This engine does not check for incidents" });
}

/** Responds with 200 even if a receiver fails. The body contains the result for each receiver. */
export async function sendTestAlerts(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine, operator, settings } = exchange;
  const { receiver } = readFields(jsonBody(exchange), { receiver: text });
  const { alerts } = settings;
  if (alerts === undefined)
    throw new HoldfastError("not-found", {}, { message: "Alerts are not configured on this engine" });
  const names = alerts.select(receiver);
  await withAuditEntry(exchange, operator, (audit) =>
    engine.propose({ kind: "keep-documents" }, audit({ action: "test alerts", target: names.join(", ") })),
  );
  return { body: await alerts.test(names) };
}
