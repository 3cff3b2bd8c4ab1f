import type { AlertTestResult } from "@holdfast/protocol";

import { mutationFlags, defineCommand, type CliCommand } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";

export const test: CliCommand = defineCommand({
  description:
    "The running server sends the alert to each receiver, regardless of its severity filter. A PagerDuty test alert is resolved " +
    "immediately. The exit code is 1 if a receiver does not accept the alert.",
  args: [{ name: "RECEIVER", help: "test only the receiver with this name", optional: true }],
  options: mutationFlags,
  examples: [
    { line: "holdfast alerts test", help: "test all receivers" },
    { line: "holdfast alerts test oncall", help: "test one receiver" },
  ],
  async run({ args: [receiver], out, admin }) {
    const report = await admin.testAlerts(receiver === undefined ? {} : { receiver });
    out.result(report, () => {
      for (const result of report.results) show(result, out);
    });
    return report.accepted ? ExitCode.ok : ExitCode.failed;
  },
});

function show({ receiver, format, accepted, responses }: AlertTestResult, out: CliOutput): void {
  const verdict = accepted ? out.paint("green", "accepted") : out.paint("red", "did not accept");
  const formatNote = format === receiver ? "" : ` (${format})`;
  out.print(`Receiver "${receiver}"${formatNote} ${verdict} the test alert.`);
  for (const { request, status, body = "", error } of responses) {
    const label = request === "message" ? "" : `${request}: `;
    const response = status === undefined ? "no response" : `HTTP ${status} ${body}`.trim();
    out.print(`  ${label}${response}`);
    if (error !== undefined) out.print(`  ${error}`);
  }
}
