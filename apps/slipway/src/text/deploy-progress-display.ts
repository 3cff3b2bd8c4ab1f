/**
 * Displays deployment progress. Prints one line for each finished step. On a terminal, each running step also gets a line
 * with a live timer at the bottom.
 */

import { escapeLine } from "@holdfast/ui/text";

import { runningDeploySteps, pendingWorkers, startingWorkers } from "../operations/follow-deployment.ts";
import type { DeploymentDetail, DeployStepView } from "../operations/views.ts";
import { canaryProgressText, canaryDeadlineText } from "./canary-report.ts";
import { formatCliCommand, formatMultiline, type CliInvocationPrefix } from "./cli-messages.ts";
import { trustedAnsiSequence, type AnsiColors } from "./escape-for-terminal.ts";
import { formatSeconds } from "./format-time.ts";
import { deploymentWaitText } from "./wait-reasons.ts";

const REDRAW_MS = 100;
const MOMENT_MS = 1_500;
/** Without a terminal, a progress line is printed at least this often while a deployment is in progress. */
const PROGRESS_IDLE_MS = 15_000;
const NAME_WIDTH = 14;
const TIME_WIDTH = 8;
/** The number of recent build output lines to remember. It must exceed the number of lines in a failure report. */
const RECENT_LINES = 50;
const FRAMES = ["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"];

export interface CliScreen {
  readonly isTerminal: boolean;
  readonly columns: number;
  write(text: string): void;
}

export interface DeployProgressOptions {
  readonly screen: CliScreen;
  readonly style: AnsiColors;
  readonly now: () => number;
  /** How to invoke the CLI in suggested commands. Default: "slipway". */
  readonly words?: CliInvocationPrefix;
}

interface DisplayState {
  /** Step executions whose result has been printed. */
  readonly ended: Set<string>;
  active: readonly DeployStepView[];
  waiting: string | undefined;
  /** When the current wait started. */
  since: number;
  hasPrinted: boolean;
  /** True while the canary rollout waits for data, once that has been printed. */
  isCanaryWaiting?: boolean;
}

export class CliProgress {
  readonly #options: DeployProgressOptions;
  readonly #deployments = new Map<string, DisplayState>();
  #recentOutput: readonly string[] = [];
  /** The number of lines in the live block at the bottom, which the next redraw overwrites. */
  #drawn = 0;
  #frame = 0;
  #printedAt: number;
  #timer: NodeJS.Timeout | undefined = undefined;
  /** Buffered output. See `hold`. */
  #held: string[] | undefined = undefined;

  constructor(options: DeployProgressOptions) {
    this.#options = options;
    this.#printedAt = options.now();
  }

  /** Prints permanent text above the live block. */
  print(text: string): void {
    this.#printedAt = this.#options.now();
    if (this.#held !== undefined) {
      this.#held.push(`${text}\n`);
      return;
    }
    this.#erase();
    this.#options.screen.write(`${text}\n`);
    this.#draw();
  }

  /** The most recent lines of build output, which are still on screen directly above. */
  get recentOutput(): readonly string[] {
    return this.#recentOutput;
  }

  printOutput(line: string): void {
    const { dim } = this.#options.style;
    this.#recentOutput = [...this.#recentOutput, line].slice(-RECENT_LINES);
    this.print(`      ${dim("│")} ${dim(escapeLine(line))}`);
  }

  /**
   * Shows a deployment's progress since the last call. Steps that finished before `resumedAt` are marked as finished before
   * the restart.
   */
  show(detail: DeploymentDetail, resumedAt = 0): void {
    const fresh = { ended: new Set<string>(), active: [], waiting: undefined, since: 0, hasPrinted: false };
    const display: DisplayState = this.#deployments.get(detail.id) ?? fresh;
    this.#deployments.set(detail.id, display);
    const whose = this.#deployments.size > 1 ? ` ${this.#options.style.dim(`[${detail.id}]`)}` : "";
    for (const step of detail.steps) {
      const execution = `${step.name} ${step.attempt}`;
      if (step.status === "begun" || display.ended.has(execution)) continue;
      display.ended.add(execution);
      const remark = (step.endedAt ?? 0) < resumedAt ? "(before the restart)" : "";
      this.print(`${this.#ended(step, remark)}${whose}`);
    }
    this.#offerDecision(display, detail);
    display.active = activeDeploySteps(detail);
    this.#wait(
      display,
      display.active.length > 0
        ? (canaryProgressText(detail.canary) ?? (detail.notes && escapeLine(detail.notes.join(" "))))
        : (workerWait(detail) ?? deploymentWaitText(detail, this.#options.now())),
      whose,
    );
    this.#printHeartbeat(display, whose);
    this.#erase();
    this.#draw();
  }

  /** Stops showing a deployment that has finished. */
  forget(deployment: string): void {
    this.#deployments.delete(deployment);
    this.#erase();
    this.#draw();
  }

  /** Suspends output until `resume` is called, so that the user can answer a prompt. */
  hold(): void {
    this.#erase();
    this.#held = [];
  }

  resume(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const text of held) this.#options.screen.write(text);
    this.#draw();
  }

  /** Stops drawing. */
  close(): void {
    this.resume();
    this.#erase();
    this.#deployments.clear();
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /**
   * Updates the wait reason. A terminal shows the reason for as long as it applies. Non-terminal output gets one line if the
   * wait lasts at least `MOMENT_MS`.
   */
  #wait(display: DisplayState, waiting: string | undefined, whose: string): void {
    const { screen, now } = this.#options;
    if (waiting !== display.waiting) Object.assign(display, { waiting, since: now(), hasPrinted: false });
    if (waiting === undefined || screen.isTerminal || display.hasPrinted || now() - display.since < MOMENT_MS)
      return;
    display.hasPrinted = true;
    this.print(`  · ${waiting}${whose}`);
  }

  /** Prints why a rollout is waiting, and the commands that end the wait. */
  #offerDecision(display: DisplayState, { id, canary }: DeploymentDetail): void {
    const { words = { program: "slipway", flags: "" } } = this.#options;
    const isWaiting = canary?.state === "waiting";
    if (isWaiting && display.isCanaryWaiting !== true) {
      this.print(`  · ${escapeLine(canary.summary)}`);
      const deadline = canaryDeadlineText(canary, this.#options.now());
      if (deadline !== undefined) this.print(`    ${deadline}`);
      this.print(`    to make it live   ${formatCliCommand(words, `canary promote ${id}`)}`);
      this.print(`    to abort it       ${formatCliCommand(words, `canary abort ${id}`)}`);
    }
    display.isCanaryWaiting = isWaiting;
  }

  #printHeartbeat({ active, waiting, since }: DisplayState, whose: string): void {
    const { screen, now } = this.#options;
    if (screen.isTerminal || now() - this.#printedAt < PROGRESS_IDLE_MS) return;
    const steps = active.map((step) => `${displayName(step)} for ${formatSeconds(now() - step.begunAt)}`);
    const text = waiting === undefined ? steps.join(", ") : `${waiting} (${formatSeconds(now() - since)})`;
    if (text !== "") this.print(`  · ${text}${whose}`);
  }

  #ended(step: DeployStepView, remark: string): string {
    const { green, red, dim } = this.#options.style;
    const mark = step.status === "failed" ? red("✗") : green("✓");
    const time = formatSeconds((step.endedAt ?? step.begunAt) - step.begunAt);
    const note = [
      formatMultiline((step.status === "failed" ? step.note?.split("\n")[0] : step.note) ?? ""),
      remark,
    ]
      .filter((text) => text !== "")
      .join(" ");
    return `  ${mark} ${displayName(step).padEnd(NAME_WIDTH)}${time.padStart(TIME_WIDTH)}   ${dim(note)}`.trimEnd();
  }

  #draw(): void {
    const { screen, style } = this.#options;
    if (!screen.isTerminal || this.#held !== undefined) return;
    const lines = [...this.#deployments.values()].flatMap((display) => this.#detailLines(display));
    if (lines.length === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    this.#timer ??= setInterval(() => {
      this.#frame = (this.#frame + 1) % FRAMES.length;
      this.#erase();
      this.#draw();
    }, REDRAW_MS).unref();
    // Truncate each line, because a wrapped line takes two rows and erasing would leave one behind. Leave the last column
    // empty, because writing to it may also wrap.
    for (const line of lines)
      screen.write(
        `${style.cyan(`  ${FRAMES[this.#frame]} ${escapeLine(line)}`.slice(0, Math.max(1, screen.columns - 1)))}\n`,
      );
    this.#drawn += lines.length;
  }

  #detailLines({ active, waiting }: DisplayState): readonly string[] {
    if (waiting !== undefined) return [waiting];
    const now = this.#options.now();
    return active.map(
      (step) =>
        `${displayName(step).padEnd(NAME_WIDTH)}${formatSeconds(now - step.begunAt).padStart(TIME_WIDTH)}`,
    );
  }

  #erase(): void {
    if (this.#drawn > 0)
      this.#options.screen.write(trustedAnsiSequence(`${this.#drawn}A`) + trustedAnsiSequence("J"));
    this.#drawn = 0;
  }
}

/**
 * Returns the running steps. Excludes executions that a crash interrupted and a later attempt superseded. Also excludes a
 * queued build, even though its step has already started.
 */
export function activeDeploySteps({ steps, queuePlace }: DeploymentDetail): readonly DeployStepView[] {
  return queuePlace === undefined ? runningDeploySteps(steps) : [];
}

function displayName({ name, attempt }: DeployStepView): string {
  return attempt === 1 ? name : `${name} (${attempt})`;
}

function workerWait(detail: DeploymentDetail): string | undefined {
  const [worker] = [...pendingWorkers(detail), ...startingWorkers(detail)];
  const reason = worker?.readiness?.reason ?? "still starting";
  return worker && escapeLine(`live, waiting for worker "${worker.name}": ${reason}`);
}
