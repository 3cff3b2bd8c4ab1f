import { auditDocument } from "../../engine/audit-entry.ts";
import type { AdminExchange } from "../exchange.ts";
import { changeAction } from "../operator-actions.ts";

/**
 * Writes an audit log entry for a bulk export of payloads, even though the export is read-only. A failed write is ignored,
 * because a full disk must not prevent a backup.
 */
export function noteReading(
  { engine, audit, operator, settings }: AdminExchange,
  action: string,
  target: string,
): void {
  const entry = audit.entryOf(operator, { action, target });
  engine.propose({ kind: "keep-documents" }, [auditDocument(entry)]).catch(() => undefined);
  settings.onAction?.(changeAction(entry));
}
