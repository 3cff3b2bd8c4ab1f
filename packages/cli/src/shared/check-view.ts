/** The report of a check, for people. */
import {
  checkHeadline,
  checkSentence,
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
  const { total, goOn, groups, otherServices } = report;
  out.print(out.paint(goOn === total ? "green" : "bold", checkHeadline(report)));
  printGroups(out, groups);
  const notes = [];
  if (report.stop > 0) notes.push("A replay ends at the first difference, so check again after each edit.");
  const others = Object.entries(otherServices).map(([name, count]) => `${shownLine(name)} (${count})`);
  if (others.length > 0)
    notes.push(`Not checked, because the new code does not serve them: ${others.join(", ")}.`);
  if (goOn > 0)
    notes.push(
      out.paint(
        "dim",
        "No replay can know about steps that are still to come, or code that reads the outside world between steps.",
      ),
    );
  if (notes.length > 0) out.print();
  for (const note of notes) out.print(note);
}

export function printGroups(out: Lines, groups: readonly CheckGroup[]): void {
  for (const group of groups.slice(0, GROUPS_SHOWN)) printGroup(out, group);
  if (groups.length > GROUPS_SHOWN) out.print(`\n--json has ${groups.length - GROUPS_SHOWN} more causes.`);
}

function printGroup(out: Lines, group: CheckGroup): void {
  const { kind, service, handler, count, invocations, tags, detail, edit } = group;
  out.print();
  out.print(out.paint(kind === "stops" ? "red" : "yellow", shownLine(checkSentence(group))));
  const ids = invocations
    .slice(0, IDS_SHOWN)
    .map(({ id, key }) => (key === undefined ? id : `${id} (${key})`));
  const fields: ReadonlyArray<readonly [string, string | undefined]> = [
    ["handler", `${service}/${handler}`],
    ...tags.map(({ name, distinct, values }) => {
      const shown = values
        .slice(0, VALUES_SHOWN)
        .map((each) => (each.count === 1 ? each.value : `${each.value} (${each.count})`));
      return [name, listed(shown, distinct)] as const;
    }),
    [count === 1 ? "invocation" : "invocations", listed(ids, count)],
    [count === 1 ? "detail" : "in the first", detail],
    [kind === "stops" ? "to save them" : "what to do", edit],
  ];
  const width = Math.max(...fields.map(([name]) => name.length));
  for (const [name, text] of fields)
    if (text !== undefined)
      out.print(`  ${out.paint("dim", shownLine(name).padEnd(width))}  ${shownLine(text)}`);
}

function listed(shown: readonly string[], total: number): string {
  return shown.join(", ") + (total > shown.length ? `, and ${total - shown.length} more` : "");
}
