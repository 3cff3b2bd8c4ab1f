/** Prints a check report in human-readable form. */
import {
  checkHeadline,
  checkNotes,
  checkSentence,
  counted,
  scheduleSentence,
  shownLine,
  type CheckGroup,
  type CheckReport,
} from "@holdfast/protocol";

import type { Output } from "../output/output.ts";

const GROUPS_SHOWN = 20;
const VALUES_SHOWN = 10;
const IDS_SHOWN = 3;

type Lines = Pick<Output, "print" | "paint">;

export function printCheck(out: Output, report: CheckReport): void {
  // Reports from older servers do not include schedules.
  const { total, groups, otherServices, schedules, alreadyFailing } = report as Omit<
    CheckReport,
    "schedules" | "alreadyFailing"
  > &
    Partial<CheckReport>;
  const unchecked = [
    ...Object.entries(otherServices).map(([name, count]) => `${name} (${counted(count, "invocation")})`),
    ...Object.entries(schedules?.otherServices ?? {}).map(
      ([name, count]) => `${name} (${counted(count, "schedule")})`,
    ),
  ];
  const findings = schedules?.findings ?? [];
  const failing = (alreadyFailing?.count ?? 0) + (schedules?.alreadyFailing.count ?? 0);
  const isClean = report.goOn === total && unchecked.length + findings.length + failing === 0;
  out.print(out.paint(isClean ? "green" : "bold", checkHeadline(report)));
  if (unchecked.length > 0) {
    out.print();
    out.print(
      out.paint(
        "yellow",
        shownLine(`Not checked, because the new code does not include the service: ${unchecked.join(", ")}.`),
      ),
    );
    out.print(
      "  If you removed or renamed a service, keep its old code running until it has no invocations or schedules left.",
    );
  }
  printGroups(out, groups);
  printSchedules(out, findings);
  const notes = checkNotes(report).map((note) => shownLine(note));
  if (report.stop > 0)
    notes.push("A replay stops at the first difference, so run the check again after each edit.");
  if (notes.length > 0) out.print();
  for (const note of notes) out.print(note);
}

function printSchedules(out: Lines, findings: CheckReport["schedules"]["findings"]): void {
  for (const finding of findings.slice(0, GROUPS_SHOWN)) {
    const { kind, service, handler, detail, edit } = finding;
    out.print();
    out.print(out.paint(kind === "stops" ? "red" : "yellow", shownLine(scheduleSentence(finding))));
    printFields(out, [
      ["handler", `${service}/${handler}`],
      ["detail", detail],
      ["suggested fix", edit],
    ]);
  }
  if (findings.length > GROUPS_SHOWN)
    out.print(`\nUse --json to see ${findings.length - GROUPS_SHOWN} more schedules.`);
}

export function printGroups(out: Lines, groups: readonly CheckGroup[]): void {
  for (const group of groups.slice(0, GROUPS_SHOWN)) printGroup(out, group);
  if (groups.length > GROUPS_SHOWN)
    out.print(`\nUse --json to see ${groups.length - GROUPS_SHOWN} more causes.`);
}

function printGroup(out: Lines, group: CheckGroup): void {
  const { kind, service, handler, count, invocations, tags, detail, edit } = group;
  out.print();
  out.print(out.paint(kind === "stops" ? "red" : "yellow", shownLine(checkSentence(group))));
  const ids = invocations
    .slice(0, IDS_SHOWN)
    .map(({ id, key }) => (key === undefined ? id : `${id} (${key})`));
  printFields(out, [
    ["handler", `${service}/${handler}`],
    ...tags.map(({ name, distinct, values }) => {
      const shown = values
        .slice(0, VALUES_SHOWN)
        .map((each) => (each.count === 1 ? each.value : `${each.value} (${each.count})`));
      return [name, listed(shown, distinct)] as const;
    }),
    [count === 1 ? "invocation" : "invocations", listed(ids, count)],
    [count === 1 ? "detail" : "example", detail],
    ["suggested fix", edit],
  ]);
}

function printFields(out: Lines, fields: ReadonlyArray<readonly [string, string | undefined]>): void {
  const width = Math.max(...fields.map(([name]) => name.length));
  for (const [name, text] of fields)
    if (text !== undefined)
      out.print(`  ${out.paint("dim", shownLine(name).padEnd(width))}  ${shownLine(text)}`);
}

function listed(shown: readonly string[], total: number): string {
  return shown.join(", ") + (total > shown.length ? `, and ${total - shown.length} more` : "");
}
