/** Prints a check report in human-readable form. */
import {
  compatibilityHeadline,
  compatibilityCaveats,
  formatIncompatibleGroup,
  countNoun,
  formatScheduleVerdict,
  escapeLine,
  type IncompatibleGroup,
  type CompatibilityReport,
} from "@holdfast/protocol";

import type { CliOutput } from "../output/output.ts";

const GROUPS_SHOWN = 20;
const VALUES_SHOWN = 10;
const IDS_SHOWN = 3;

type Lines = Pick<CliOutput, "print" | "paint">;

export function printCompatibilityReport(out: CliOutput, report: CompatibilityReport): void {
  // Reports from older servers do not include schedules.
  const { total, groups, otherServices, schedules, alreadyFailing } = report as Omit<
    CompatibilityReport,
    "schedules" | "alreadyFailing"
  > &
    Partial<CompatibilityReport>;
  const unchecked = [
    ...Object.entries(otherServices).map(([name, count]) => `${name} (${countNoun(count, "invocation")})`),
    ...Object.entries(schedules?.otherServices ?? {}).map(
      ([name, count]) => `${name} (${countNoun(count, "schedule")})`,
    ),
  ];
  const findings = schedules?.findings ?? [];
  const failing = (alreadyFailing?.count ?? 0) + (schedules?.alreadyFailing.count ?? 0);
  const isClean = report.goOn === total && unchecked.length + findings.length + failing === 0;
  out.print(out.paint(isClean ? "green" : "bold", compatibilityHeadline(report)));
  if (unchecked.length > 0) {
    out.print();
    out.print(
      out.paint(
        "yellow",
        escapeLine(
          `Not checked, because the new code does not include the service: ${unchecked.join(", ")}.`,
        ),
      ),
    );
    out.print(
      "  If you removed or renamed a service, keep its old code running until it has no invocations or schedules left.",
    );
  }
  const kept = groups.filter(({ isKept }) => isKept === true);
  const others = groups.filter(({ isKept }) => isKept !== true);
  printIncompatibleGroups(out, others);
  printSchedules(out, findings);
  printKeptGroups(out, kept);
  const notes = compatibilityCaveats(report).map((note) => escapeLine(note));
  if (others.some(({ kind }) => kind === "stops"))
    notes.push("A replay stops at the first difference, so run the check again after each edit.");
  else if (kept.some(({ kind }) => kind === "stops"))
    notes.push("A replay stops at the first difference, so nothing after it was checked.");
  if (notes.length > 0) out.print();
  for (const note of notes) out.print(note);
}

function printKeptGroups(out: Lines, groups: readonly IncompatibleGroup[]): void {
  if (groups.length === 0) return;
  const total = groups.reduce((sum, { count }) => sum + count, 0);
  const subject = countNoun(
    total,
    "invocation stays on its deployment, and does",
    "invocations stay on their deployments, and do",
  );
  out.print();
  out.print(
    out.paint("bold", `${subject} not fail the check. Keep the old code running until it has drained.`),
  );
  printIncompatibleGroups(out, groups);
}

function printSchedules(out: Lines, findings: CompatibilityReport["schedules"]["findings"]): void {
  for (const finding of findings.slice(0, GROUPS_SHOWN)) {
    const { kind, service, handler, detail, edit } = finding;
    out.print();
    out.print(out.paint(kind === "stops" ? "red" : "yellow", escapeLine(formatScheduleVerdict(finding))));
    printFields(out, [
      ["handler", `${service}/${handler}`],
      ["detail", detail],
      ["suggested fix", edit],
    ]);
  }
  if (findings.length > GROUPS_SHOWN)
    out.print(`\nUse --json to see ${findings.length - GROUPS_SHOWN} more schedules.`);
}

export function printIncompatibleGroups(out: Lines, groups: readonly IncompatibleGroup[]): void {
  for (const group of groups.slice(0, GROUPS_SHOWN)) printGroup(out, group);
  if (groups.length > GROUPS_SHOWN)
    out.print(`\nUse --json to see ${groups.length - GROUPS_SHOWN} more causes.`);
}

function printGroup(out: Lines, group: IncompatibleGroup): void {
  const { kind, service, handler, count, invocations, tags, detail, edit, isKept = false } = group;
  out.print();
  out.print(
    out.paint(kind === "stops" && !isKept ? "red" : "yellow", escapeLine(formatIncompatibleGroup(group))),
  );
  const ids = invocations
    .slice(0, IDS_SHOWN)
    .map(({ id, key }) => (key === undefined ? id : `${id} (${key})`));
  printFields(out, [
    ["handler", `${service}/${handler}`],
    ...tags.map(({ name, distinct, values }) => {
      const formatted = values
        .slice(0, VALUES_SHOWN)
        .map((each) => (each.count === 1 ? each.value : `${each.value} (${each.count})`));
      return [name, formatList(formatted, distinct)] as const;
    }),
    [count === 1 ? "invocation" : "invocations", formatList(ids, count)],
    [count === 1 ? "detail" : "example", detail],
    ["suggested fix", isKept ? undefined : edit],
  ]);
}

function printFields(out: Lines, fields: ReadonlyArray<readonly [string, string | undefined]>): void {
  const width = Math.max(...fields.map(([name]) => name.length));
  for (const [name, text] of fields)
    if (text !== undefined)
      out.print(`  ${out.paint("dim", escapeLine(name).padEnd(width))}  ${escapeLine(text)}`);
}

function formatList(formatted: readonly string[], total: number): string {
  return formatted.join(", ") + (total > formatted.length ? `, and ${total - formatted.length} more` : "");
}
