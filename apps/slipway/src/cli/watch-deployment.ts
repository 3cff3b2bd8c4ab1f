import { DatabaseError } from "../database/database-error.ts";
import { follow } from "../operations/follow.ts";
import type { DeploymentDetail } from "../operations/views.ts";
import { ProgressView } from "../text/progress-view.ts";
import { deploymentTitle, earlierLines, endReport } from "../text/report.ts";
import { SlipwayError } from "../web/api/client.ts";
import { askAtInterrupt } from "./ask-at-interrupt.ts";
import type { CommandContext } from "./command-context.ts";
import { isNotRunning, NotRunningError } from "./connection.ts";
import { ExitCode } from "./exit-code.ts";
import { addressOfPlace } from "./places.ts";

const RECONNECT_MS = 500;
/** An update or a restart takes seconds. Scripts should not hang when nobody starts Slipway again. */
const PATIENCE_MS = 30_000;
/** More than a build has written when somebody begins to watch it. */
const BUILD_LINES = 500;

/** The deployment goes on by itself: says how to see what becomes of it. */
export function answerBegun(context: CommandContext, begun: DeploymentDetail): void {
  context.answer(begun, () =>
    [
      deploymentTitle(begun, "deploying", context.caller.terminal.style),
      `  ${context.command(`status ${begun.id}`)}`,
      ...earlierLines(begun, context.words),
    ].join("\n"),
  );
}

/** Shows a deployment until it has ended, also beyond a restart of Slipway. Throws `NotRunningError` if that does not come. */
export async function watchDeployment(
  context: CommandContext,
  begun: DeploymentDetail,
  patienceMs = PATIENCE_MS,
): Promise<ExitCode> {
  const { terminal } = context.caller;
  const isShown = context.options.json !== true;
  const view = new ProgressView({ ...terminal, now: () => Date.now() });
  const stop = new AbortController();
  const { signal } = stop;
  if (isShown) view.print(deploymentTitle(begun, "deploying", terminal.style));
  const stopOutput = new AbortController();
  const output = isShown ? showBuild(context, begun.id, view, stopOutput.signal) : undefined;
  const interrupts = askAtInterrupt({ context, view, deployment: begun.id, leave: () => stop.abort() });
  try {
    const ended = await follow({
      read: () => readPatiently(context, begun.id, { view, signal, patienceMs }),
      onChange: (detail) => isShown && view.show(detail),
      signal,
    });
    view.close();
    if (ended === undefined) return leftAlone(context, begun.id, signal);
    // The report repeats nothing that was printed, so nothing may be printed any more.
    stopOutput.abort();
    await output;
    await answerEnd(context, ended, view.recentOutput);
    return exitCodeOf(ended);
  } finally {
    stopOutput.abort();
    interrupts.close();
    view.close();
    await output;
  }
}

/** Beside the steps: a log that cannot be read is no reason not to show them. */
async function showBuild(
  { client }: CommandContext,
  id: string,
  view: ProgressView,
  signal: AbortSignal,
): Promise<void> {
  try {
    for await (const lines of client.followLog(id, { source: "build", lines: BUILD_LINES, signal }))
      for (const line of lines) view.printOutput(line);
  } catch {
    // Another Slipway runs by now. `follow` says so.
  }
}

async function answerEnd(
  context: CommandContext,
  ended: DeploymentDetail,
  above: readonly string[],
): Promise<void> {
  const url = await addressOfPlace(context, ended);
  const facts = { words: context.words, url, logs: undefined, above };
  context.answer({ ...ended, url }, () => `\n${endReport(ended, facts, context.caller.terminal.style)}`);
}

function leftAlone(context: CommandContext, id: string, signal: AbortSignal): ExitCode {
  if (!signal.aborted) {
    context.caller.printError(`${id} has been deleted.`);
    return ExitCode.failed;
  }
  context.caller.printError(`${id} goes on. To see it: ${context.command(`status ${id}`)}`);
  return ExitCode.interrupted;
}

function exitCodeOf({ status, liveAt }: DeploymentDetail): ExitCode {
  if (status === "failed") return ExitCode.failed;
  return liveAt === undefined ? ExitCode.overtaken : ExitCode.ok;
}

interface Patience {
  readonly view: ProgressView;
  readonly signal: AbortSignal;
  readonly patienceMs: number;
}

/** Reads it from the Slipway that runs. While none does, the deployment waits, and so does this: for a while, or for its database. */
async function readPatiently(
  context: CommandContext,
  id: string,
  { view, signal, patienceMs }: Patience,
): Promise<DeploymentDetail | undefined> {
  let awaySince: number | undefined = undefined;
  let reason: string | undefined = undefined;
  const say = (text: string): void => void (context.options.json !== true && view.print(`  ${text}`));
  for (;;) {
    try {
      const detail = await context.client.deployment(id);
      if (awaySince !== undefined) say("Slipway is back.");
      if (reason !== undefined) say("The database is back.");
      return detail;
    } catch (error) {
      if (error instanceof SlipwayError && error.code === "not_found") return undefined;
      const outage = outageIn(error);
      if (outage === undefined && !isNotRunning(error)) throw error;
      if (signal.aborted) return undefined;
      if (outage !== undefined && outage !== reason) say(`${outage} ${id} waits for it.`);
      if (outage === undefined && awaySince === undefined)
        say("Slipway has stopped. This waits for its next start.");
      reason = outage;
      awaySince = outage === undefined ? (awaySince ?? Date.now()) : undefined;
    }
    if (awaySince !== undefined && Date.now() - awaySince >= patienceMs)
      throw new NotRunningError(`Slipway has stopped. ${id} goes on at its next start.`);
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
    // It has another process then, and may have another port.
    context.lookAgain();
  }
}

/** Why the database is away, if that is what the error says. */
function outageIn(error: unknown): string | undefined {
  if (error instanceof DatabaseError) return error.reason;
  return error instanceof SlipwayError && error.code === "database_away" ? error.message : undefined;
}
