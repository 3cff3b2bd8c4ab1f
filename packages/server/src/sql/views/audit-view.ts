/** The audit log view. */

import type { AuditEntry } from "@holdfast/protocol";

import { AUDIT_KEY_PREFIX, decodeAuditEntry } from "../../runtime/engine/audit-entry.ts";
import { defineView } from "../view.ts";
import { requireRow } from "./require-row.ts";

export const auditView = defineView<AuditEntry>({
  name: "sys_audit",
  meaning: "The audit log of changes made through the admin API.",
  columns: [
    { name: "at", type: "instant", meaning: "Time of the change", read: ({ at }) => at },
    {
      name: "name",
      type: "text",
      meaning: "Name of the token. NULL for `admin.token`, or if no token is required",
      read: ({ name }) => name,
    },
    {
      name: "role",
      type: "text",
      meaning: "Role of the token: viewer, operator or admin",
      read: ({ role }) => role,
    },
    { name: "address", type: "text", meaning: "Address of the client", read: ({ from }) => from },
    {
      name: "action",
      type: "text",
      meaning: "Name of the action, such as kill",
      read: ({ action }) => action,
    },
    { name: "target", type: "text", meaning: "Target of the action", read: ({ target }) => target },
    {
      name: "invocation_id",
      type: "text",
      meaning: "ID of the invocation, for an action on one invocation",
      read: ({ invocationId }) => invocationId,
    },
    {
      name: "job_id",
      type: "text",
      meaning: "ID of the job, for a bulk action",
      read: ({ jobId }) => jobId,
    },
    {
      name: "outcome",
      type: "text",
      meaning: "Outcome of the action: done, or the progress of a bulk action",
      read: ({ outcome }) => outcome,
    },
    { name: "reason", type: "text", meaning: "Reason that the operator gave", read: ({ reason }) => reason },
    {
      name: "detail",
      type: "text",
      meaning: "Details of the change, such as the new limit",
      read: ({ detail }) => detail,
    },
    {
      name: "value",
      type: "text",
      meaning: "Start of the value that was set for a state entry, promise or step",
      isPayload: true,
      read: ({ value }) => value,
    },
  ],
  branches: {
    whole: {
      from: "main.meta AS m",
      where: `m.key > '${AUDIT_KEY_PREFIX}' AND m.key < '${AUDIT_KEY_PREFIX}~'`,
    },
  },
  row: ["CAST(m.key AS BLOB)"],
  find: ({ tables }, key) =>
    decodeAuditEntry(String(key), requireRow(tables.documents.get(String(key))).text),
});
