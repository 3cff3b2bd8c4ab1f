/** `POST /alerts/test` */

import { HoldfastError } from "@holdfast/protocol";

import { auditDocument } from "../engine/audit-entry.ts";
import { readFields, text } from "../http/json-request.ts";
import { jsonOf, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { changeAction } from "./operator-actions.ts";

/** Responds with 200 even if a receiver fails. The body contains the result for each receiver. */
export async function testAlerts(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const { engine, audit, operator, settings } = exchange;
  const { receiver } = readFields(jsonOf(exchange), { receiver: text });
  const { alerts } = settings;
  if (alerts === undefined)
    throw new HoldfastError("not-found", {}, { message: "Alerts are not configured on this engine" });
  const names = alerts.select(receiver);
  const entry = audit.entryOf(operator, { action: "test alerts", target: names.join(", ") });
  await engine.propose({ kind: "keep-documents" }, [auditDocument(entry)]);
  settings.onAction?.(changeAction(entry));
  return { body: await alerts.test(names) };
}
