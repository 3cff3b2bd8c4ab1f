import { test } from "node:test";

import { ACTION_NAMES, actionInfo, INVOCATION_STATUSES } from "@holdfast/protocol";
import { assertGenerated } from "@holdfast/testkit";

import { fieldOptions } from "./action-options.ts";

const TYPES = {
  flag: "true or false",
  count: "number",
  time: "date",
  value: "[value](#values)",
  deployment: "text",
  restartPoint: 'number, `"failed"` or `"all-failed"`',
  editedResult: '`{"command", "value"}` or `{"step", "value"}`',
  patch: "JSON Merge Patch",
};

function table(head, rows) {
  const line = (cells) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

function appliesTo(action) {
  const { appliesTo: statuses, isBulk, role } = actionInfo(action);
  const others = INVOCATION_STATUSES.filter((status) => !statuses.includes(status));
  const which = others.length === 1 ? `not ${others[0]}` : statuses.join(", ");
  return `${which}${isBulk ? "" : "; one at a time"}${role === "admin" ? "; for admins only" : ""}`;
}

test("docs/http.md lists the actions and their fields", () => {
  const rows = ACTION_NAMES.map((action) => {
    const { summary, fields } = actionInfo(action);
    const body = Object.entries(fields).map(([name, { kind, help, only, isRequired }]) => {
      const notes = [TYPES[kind] ?? kind, isRequired && "required", only && `for ${only}`];
      return `\`${name}\` (${notes.filter(Boolean).join("; ")}): ${help}`;
    });
    return [`\`${action}\``, summary, appliesTo(action), body.join("<br>")];
  });
  assertGenerated(
    "docs/http.md",
    table(["action", "does", "applies to", "fields of the body"], rows),
    "actions",
  );
});

test("docs/cli.md lists the action commands and their options", () => {
  const rows = ACTION_NAMES.map((action) => {
    const { summary, description } = actionInfo(action);
    const options = Object.entries(fieldOptions(action)).map(
      ([name, { value }]) => `\`--${name}${value === undefined ? "" : ` ${value}`}\``,
    );
    return [`\`invocations ${action}\``, `${summary}. ${description}`, appliesTo(action), options.join(", ")];
  });
  assertGenerated("docs/cli.md", table(["command", "does", "applies to", "options"], rows), "actions");
});
