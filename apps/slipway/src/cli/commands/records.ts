import { shownLine } from "@holdfast/ui/text";
import type { Command } from "commander";

import { labelsOf, workerLog } from "../../model/workers.ts";
import { UsageError } from "../../platform/config.ts";
import { formatWhen } from "../../text/elapsed.ts";
import { formatTable } from "../../text/table.ts";
import type { CommandContext } from "../command-context.ts";
import type { Runner } from "../runner.ts";
import { findTarget } from "../target.ts";

interface LogOptions {
  readonly follow?: boolean;
  readonly build?: boolean;
  readonly region?: string;
  readonly process?: string;
  readonly env?: string;
  readonly lines: string;
}

/** Adds the commands that read logs and the audit log. */
export function addRecords(program: Command, run: Runner): void {
  program
    .command("logs")
    .argument("[deployment]", "deployment ID, or a project name for its live deployment")
    .option("-f, --follow", "stream new log lines")
    .option("--build", "show the build log instead of the instance logs")
    .option("--region <name>", "show logs from this region; default: the deployment's first region")
    .option("--process <name>", "show a worker's logs (NAME, NAME.2 and so on); default: web")
    .option("--env <name>", "environment; default: production")
    .option("--lines <n>", "number of recent lines to show", "200")
    .description("Show the logs of a deployment.")
    .action(run((context, word: string | undefined, options: LogOptions) => showLog(context, word, options)));
  program
    .command("audit")
    .option("--limit <n>", "maximum number of entries", "50")
    .description("Show the audit log, newest first.")
    .action(
      run(async (context, { limit }: { readonly limit: string }) => {
        const deeds = await context.client.audit({ limit: numberOf("--limit", limit) });
        const rows = deeds.map(({ at, actor, action, target, detail }) => [
          formatWhen(at, Date.now()),
          actor,
          action,
          action === "run" ? `${target}: ${shownLine(String(detail["command"]))}` : target,
        ]);
        context.answer(deeds, () =>
          formatTable(["TIME", "ACTOR", "ACTION", "TARGET"], rows, context.caller.terminal),
        );
      }),
    );
}

async function showLog(
  context: CommandContext,
  word: string | undefined,
  options: LogOptions,
): Promise<void> {
  const { client, caller } = context;
  const target = await findTarget(context, word, options.env);
  const id = target.kind === "deployment" ? target.id : target.live;
  if (id === undefined)
    throw new UsageError(`The environment has no live deployment. See ${context.command("list")}`);
  const detail = await client.deployment(id);
  const region = options.region ?? detail.regions[0];
  // A deployment that has never started has only a build log.
  const { process: label = "web" } = options;
  const source =
    options.build === true || region === undefined
      ? "build"
      : label === "web"
        ? region
        : workerLog(label.toLowerCase());
  const others = labelsOf(detail.workers).filter(
    (each) => options.process === undefined || each.startsWith(`${label}.`),
  );
  if (source !== "build" && others.length > 0 && context.options.json !== true)
    caller.printError(
      `Other processes have separate logs: ${others.map((each) => `--process ${each}`).join(", ")}`,
    );
  const lines = numberOf("--lines", options.lines);
  if (options.follow !== true) {
    const log = await client.log(id, { source, lines });
    context.answer(log, () => log.lines.map(shownLine).join("\n"));
    return;
  }
  const stop = new AbortController();
  const end = (): void => stop.abort();
  process.once("SIGINT", end);
  try {
    for await (const some of client.followLog(id, { source, lines, signal: stop.signal }))
      for (const line of some) caller.terminal.screen.write(`${shownLine(line)}\n`);
  } finally {
    process.off("SIGINT", end);
  }
}

function numberOf(flag: string, text: string): number {
  const value = Number(text);
  if (Number.isInteger(value) && value > 0) return value;
  throw new UsageError(`${flag} must be a positive whole number, but is "${text}".`);
}
