import { test } from "node:test";

import {
  INVOCATION_ACTION_HELP,
  CALL_ACTION_NAMES,
  callActionInfo,
  INVOCATION_STATUSES,
} from "@holdfast/protocol";
import { assertGenerated } from "@holdfast/testkit";

import { positionalActionFields, actionCliFlags } from "./action-options.ts";

const TYPES = {
  flag: "boolean",
  text: "string",
  count: "number",
  time: "timestamp",
  value: "[value](http-api.md#values)",
  deployment: "string",
  restartPoint: 'number, `"failed"` or `"all-failed"`',
  step: "string or number",
  outcome: '`"no-effect"`, `"done"` or `"undone"`',
  steps: "array of strings or numbers",
  stepChoice: '`"keep"` or `"rerun"`',
  editedResult: '`{"command", "value"}` or `{"step", "value"}`',
  patch: "JSON Merge Patch",
};

const ONLY = { one: "single invocation only", many: "bulk only" };

const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`;

function table(head, rows) {
  const line = (cells) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

function appliesTo(action) {
  const { appliesTo: statuses, isBulk, role } = callActionInfo(action);
  const others = INVOCATION_STATUSES.filter((status) => !statuses.includes(status));
  const which = others.length === 1 ? `any status except ${others[0]}` : statuses.join(", ");
  return `${which}${isBulk ? "" : " (no bulk action)"}${role === "admin" ? " (admins only)" : ""}`;
}

test("docs/reference/http-api.md lists the actions and their fields", () => {
  const rows = CALL_ACTION_NAMES.map((action) => {
    const { summary } = INVOCATION_ACTION_HELP[action];
    const { fields } = callActionInfo(action);
    const body = Object.entries(fields).map(([name, { kind, help, only, isRequired, replacedBy }]) => {
      const notes = [
        TYPES[kind] ?? kind,
        isRequired && `required${replacedBy ? ` without \`${replacedBy}\`` : ""}`,
        ONLY[only],
      ];
      return `\`${name}\` (${notes.filter(Boolean).join("; ")}): ${help}`;
    });
    return [`\`${action}\``, sentence(summary), appliesTo(action), body.join("<br>")];
  });
  assertGenerated(
    "docs/reference/admin-api.md",
    table(["Action", "Description", "Applies to", "Body fields"], rows),
    "actions",
  );
});

test("docs/reference/cli.md lists the action commands and their options", () => {
  const rows = CALL_ACTION_NAMES.map((action) => {
    const { summary, description } = INVOCATION_ACTION_HELP[action];
    const options = Object.entries(actionCliFlags(action)).map(
      ([name, { value }]) => `\`--${name}${value === undefined ? "" : ` ${value}`}\``,
    );
    const args = positionalActionFields(action).map(({ name }) => name.toUpperCase());
    return [
      `\`${["invocations", action, ...(args.length > 0 ? ["ID", ...args] : [])].join(" ")}\``,
      `${sentence(summary)} ${description}`,
      options.join(", "),
    ];
  });
  assertGenerated("docs/reference/cli.md", table(["Command", "Description", "Options"], rows), "actions");
});
