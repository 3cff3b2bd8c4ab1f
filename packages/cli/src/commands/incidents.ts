import { incidentTimes, shownLine, withClockTimes, type Incident } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { Output } from "../output/output.ts";
import { connectTo } from "../shared/connect-to.ts";

const HEALED_SHOWN = 5;

export const incidents: Command = defineCommand({
  description:
    "The same sentences as the console's overview, worst first, with times in this machine's zone. The exit code is 1 if an " +
    "incident needs someone, and 0 if there is only what is planned or small.",
  args: [],
  options: {
    all: { type: "boolean", help: "also the small ones in full, and all that have healed" },
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast incidents", help: "what needs me now?" },
    { line: "holdfast incidents --all", help: "what happened last night?" },
  ],
  async run({ options, out, environment }) {
    const report = await connectTo(options, environment).admin.incidents();
    const { headline, open, healed } = report;
    const isAll = options.all === true;
    out.result(report, () => {
      out.print(said(headline, out));
      const { full = [], small = [] } = Object.groupBy(open, ({ severity }) =>
        isAll || severity !== "note" ? "full" : "small",
      );
      for (const incident of full) showInFull(incident, out);
      if (small.length > 0) out.heading("Planned, or small");
      for (const { title, impact, cause } of small)
        out.print(
          `  ${[said(title, out), impact, cause].flatMap((part) => (part ? [shownLine(part)] : [])).join(" · ")}`,
        );
      if (healed.length > 0) out.heading("Healed");
      for (const incident of isAll ? healed : healed.slice(0, HEALED_SHOWN))
        out.print(
          `  ${said([incidentTimes(incident), incident.title, incident.impact].filter(Boolean).join(" · "), out)}`,
        );
    });
    return open.some(({ severity }) => severity !== "note") ? ExitCode.failed : ExitCode.ok;
  },
});

function said(sentence: string, out: Output): string {
  return shownLine(withClockTimes(sentence, out.now));
}

function showInFull({ severity, title, impact, tags, cause, outlook, actions }: Incident, out: Output): void {
  out.heading(`${severity === "page" ? "Urgent: " : ""}${withClockTimes(title, out.now)}`);
  const lines = [
    ["Hit", impact],
    ...tags.map(({ name, distinct, values }) => {
      const more = distinct > values.length ? `, and ${distinct - values.length} more` : "";
      return [name, values.map(({ value, count }) => `${value} (${count})`).join(", ") + more];
    }),
    ["Cause", cause],
    ["If nobody acts", outlook && withClockTimes(outlook, out.now)],
    ...actions.map(({ label, command }) => [label, command]),
  ];
  for (const [name, text] of lines)
    if (text !== undefined) out.print(`  ${out.paint("dim", shownLine(`${name}:`))} ${shownLine(text)}`);
}
