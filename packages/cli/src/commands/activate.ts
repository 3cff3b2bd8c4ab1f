import { type CliCommand, defineCommand, mutationFlags, yesFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";

export const activate: CliCommand = defineCommand({
  description:
    "Data that was restored with a restore window is passive, so its server only serves reads. This command makes it resume " +
    "all work, without a restart. Stop the original first, because both would otherwise run the same work. The command does nothing " +
    "if the data is active. See docs/operations/backup.md.",
  options: { ...yesFlag, ...mutationFlags },
  examples: [{ line: "holdfast activate --yes", help: "activate the data without a question" }],
  async run({ options, out, admin }) {
    const question = "If the original still runs, work is done twice. Has it stopped permanently?";
    const { isPassive, partitions, problems } = await admin.health();
    const warnings = problems.flatMap(({ code, message }) =>
      code === "restore-window-exceeded" ? message : [],
    );
    out.warnings(warnings);
    const mayBePassive = isPassive === true || partitions.some(({ status }) => status === "unavailable");
    if (mayBePassive && !options.yes && !(await out.confirm(question))) return ExitCode.failed;
    const result = await admin.activate();
    out.result({ ...result, ...(warnings.length > 0 && { warnings }) }, () =>
      out.print(
        result.wasPassive ? "The data is active, and its work has resumed." : "The data was already active.",
      ),
    );
    return ExitCode.ok;
  },
});
