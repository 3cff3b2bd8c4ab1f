/** Formats audit log entries. */
import type { DeedView } from "../../../operations/audit.ts";

/** The verb phrase between the actor and the target, by action. */
const DID: Readonly<Record<string, string>> = {
  deploy: "deployed",
  promote: "promoted",
  rollback: "rolled back to",
  cancel: "cancelled",
  stop: "stopped",
  wake: "started",
  run: "ran a command in",
  unpin: "ended the hold of",
  delete: "deleted",
  restore: "restored",
  backup: "made a backup of",
  postpone: "postponed the deletion of",
  "variable set": "set variables of",
  "variable remove": "removed variables of",
  "domain add": "added a host name to",
  "domain remove": "removed a host name of",
  "token create": "made a token for",
  "token remove": "revoked the token of",
};
/** Formatters for details that need a label. */
const DETAILS: Readonly<Record<string, (value: string, shownTime: (ms: number) => string) => string>> = {
  number: (number) => `#${number}`,
  trigger: (way) => `via ${way}`,
  from: (before) => `before: ${before}`,
  dueAt: (time, shownTime) => `for good ${shownTime(Number(time))}`,
};

export function didWords(action: string): string {
  return DID[action] ?? action;
}

export function detailWords(detail: DeedView["detail"], shownTime: (ms: number) => string): string {
  return Object.entries(detail)
    .filter(([, value]) => value !== null && value !== undefined)
    .map(([name, value]) => DETAILS[name]?.(valueText(value), shownTime) ?? valueText(value))
    .join(", ");
}

function valueText(value: unknown): string {
  if (Array.isArray(value)) return value.map(valueText).join(" ");
  return typeof value === "string" ? value : JSON.stringify(value);
}
