/** The audit log view. */

import type { AuditEntry } from "@holdfast/protocol";

import { AUDIT_ROWS, auditEntryIn } from "../../engine/audit-entry.ts";
import { defineView } from "../view.ts";
import { present } from "./present.ts";

export const auditView = defineView<AuditEntry>({
  name: "sys_audit",
  meaning: "Who changed what through the admin API.",
  columns: [
    { name: "at", type: "instant", meaning: "when", read: ({ at }) => at },
    {
      name: "name",
      type: "text",
      meaning: "name of the token; NULL for `admin.token`, and where no token is needed",
      read: ({ name }) => name,
    },
    { name: "role", type: "text", meaning: "viewer, operator or admin", read: ({ role }) => role },
    { name: "address", type: "text", meaning: "address of the client", read: ({ from }) => from },
    { name: "action", type: "text", meaning: "what was done, e.g. kill", read: ({ action }) => action },
    { name: "target", type: "text", meaning: "to what", read: ({ target }) => target },
    {
      name: "invocation_id",
      type: "text",
      meaning: "the invocation, if it was done to one",
      read: ({ invocationId }) => invocationId,
    },
    {
      name: "job_id",
      type: "text",
      meaning: "the bulk action, if it was done to many",
      read: ({ jobId }) => jobId,
    },
    {
      name: "outcome",
      type: "text",
      meaning: "done, or how far the bulk action has come",
      read: ({ outcome }) => outcome,
    },
    { name: "reason", type: "text", meaning: "the reason that was given", read: ({ reason }) => reason },
    { name: "detail", type: "text", meaning: "what was set, e.g. the limit", read: ({ detail }) => detail },
    {
      name: "value",
      type: "text",
      meaning: "beginning of the value that was given to a state, a promise or a step",
      isPayload: true,
      read: ({ value }) => value,
    },
  ],
  branches: {
    whole: { from: "main.meta AS m", where: `m.key > '${AUDIT_ROWS}' AND m.key < '${AUDIT_ROWS}~'` },
  },
  row: ["CAST(m.key AS BLOB)"],
  find: ({ tables }, key) => auditEntryIn(String(key), present(tables.documents.get(String(key))).text),
});
