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
    .argument("[deployment]", "or a project, whose live deployment is meant")
    .option("-f, --follow", "go on with what is written from here on")
    .option("--build", "of its build instead of its instances")
    .option("--region <name>", "of the instances in this region; default: the first of its regions")
    .option("--process <name>", "of a worker; its further instances are NAME.2 and so on. Default: web")
    .option("--env <name>", "another environment than production")
    .option("--lines <n>", "begin with so many of the newest lines", "200")
    .description("What a deployment has written.")
    .action(run((context, word: string | undefined, options: LogOptions) => showLog(context, word, options)));
  program
    .command("audit")
    .option("--limit <n>", "at most so many", "50")
    .description("Who did what, newest first.")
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
          formatTable(["WHEN", "WHO", "WHAT", "OF"], rows, context.caller.terminal),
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
  if (id === undefined) throw new UsageError(`Nothing is live there. See ${context.command("list")}`);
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
      `Other processes have logs of their own: ${others.map((each) => `--process ${each}`).join(", ")}`,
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
  throw new UsageError(`${flag} is "${text}"; it has to be a whole number above 0.`);
}
