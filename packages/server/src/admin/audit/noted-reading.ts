import { auditDocument } from "../../engine/audit-entry.ts";
import type { AdminExchange } from "../exchange.ts";
import { changeAction } from "../operator-actions.ts";

/**
 * Keeps in the audit that an operator has taken many payloads out of the server, which changes nothing. A full disk, where nothing can
 * be noted, must not keep anybody from making a backup.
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
