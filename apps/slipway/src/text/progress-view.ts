/**
 * The steps of deployments on a terminal: a line for each when it has ended, and below them, on a real terminal, a line
 * with a running clock for each that is under way.
 */

import { shownLine } from "@holdfast/ui/text";

import { openSteps, pendingWorkers } from "../operations/follow.ts";
import type { DeploymentDetail, StepView } from "../operations/views.ts";
import { formatElapsed } from "./elapsed.ts";
import { controlSequence } from "./printable.ts";
import { shownMessage } from "./report.ts";
import type { Style } from "./style.ts";
import { waitingReason } from "./waiting.ts";

const REDRAW_MS = 100;
const MOMENT_MS = 1_500;
/** Where no clock runs, something is written at least so often while a deployment is under way. */
const SILENCE_MS = 15_000;
const NAME_WIDTH = 14;
const TIME_WIDTH = 8;
/** More than a failure repeats of a build's output. */
const RECENT_LINES = 50;
const FRAMES = ["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"];

export interface Screen {
  readonly isTerminal: boolean;
  readonly columns: number;
  write(text: string): void;
}

export interface ProgressViewOptions {
  readonly screen: Screen;
  readonly style: Style;
  readonly now: () => number;
}

/** What is known of one deployment. */
interface Shown {
  /** Executions of steps whose end has been printed. */
  readonly ended: Set<string>;
  active: readonly StepView[];
  waiting: string | undefined;
  /** Since when it waits for that. */
  since: number;
  hasSaid: boolean;
}

export class ProgressView {
  readonly #options: ProgressViewOptions;
  readonly #deployments = new Map<string, Shown>();
  #recentOutput: readonly string[] = [];
  /** Lines of the block at the bottom, to be drawn over. */
  #drawn = 0;
  #frame = 0;
  #printedAt: number;
  #timer: NodeJS.Timeout | undefined = undefined;
  /** Texts that wait, see `hold`. */
  #held: string[] | undefined = undefined;

  constructor(options: ProgressViewOptions) {
    this.#options = options;
    this.#printedAt = options.now();
  }

  /** Text above the block, which stays. */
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

  /** The last lines that builds have printed, which stand right above. */
  get recentOutput(): readonly string[] {
    return this.#recentOutput;
  }

  /** A line that an application's build printed. */
  printOutput(line: string): void {
    const { dim } = this.#options.style;
    this.#recentOutput = [...this.#recentOutput, line].slice(-RECENT_LINES);
    this.print(`      ${dim("│")} ${dim(shownLine(line))}`);
  }

  /**
   * Shows what has happened to a deployment since the last call. Steps that had ended before `resumedAt` are said to have ended before the
   * restart.
   */
  show(detail: DeploymentDetail, resumedAt = 0): void {
    const shown = this.#deployments.get(detail.id) ?? newlyShown();
    this.#deployments.set(detail.id, shown);
    const whose = this.#deployments.size > 1 ? ` ${this.#options.style.dim(`[${detail.id}]`)}` : "";
    for (const step of detail.steps) {
      const execution = `${step.name} ${step.attempt}`;
      if (step.status === "begun" || shown.ended.has(execution)) continue;
      shown.ended.add(execution);
      const remark = (step.endedAt ?? 0) < resumedAt ? "(before the restart)" : "";
      this.print(`${this.#ended(step, remark)}${whose}`);
    }
    shown.active = activeSteps(detail);
    this.#wait(
      shown,
      shown.active.length > 0
        ? detail.notes && shownLine(detail.notes.join(" "))
        : (workerWait(detail) ?? waitingReason(detail, this.#options.now())),
      whose,
    );
    this.#breakSilence(shown, whose);
    this.#erase();
    this.#draw();
  }

  /** The deployment has come to its end. */
  forget(deployment: string): void {
    this.#deployments.delete(deployment);
    this.#erase();
    this.#draw();
  }

  /** Somebody is asked something: writes nothing until `goOn`. */
  hold(): void {
    this.#erase();
    this.#held = [];
  }

  goOn(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const text of held) this.#options.screen.write(text);
    this.#draw();
  }

  /** Draws nothing any more. */
  close(): void {
    this.goOn();
    this.#erase();
    this.#deployments.clear();
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** A terminal shows the reason as long as it lasts. Elsewhere it is worth a line when it lasts longer than a moment. */
  #wait(shown: Shown, waiting: string | undefined, whose: string): void {
    const { screen, now } = this.#options;
    if (waiting !== shown.waiting) Object.assign(shown, { waiting, since: now(), hasSaid: false });
    if (waiting === undefined || screen.isTerminal || shown.hasSaid || now() - shown.since < MOMENT_MS)
      return;
    shown.hasSaid = true;
    this.print(`  · ${waiting}${whose}`);
  }

  #breakSilence({ active, waiting, since }: Shown, whose: string): void {
    const { screen, now } = this.#options;
    if (screen.isTerminal || now() - this.#printedAt < SILENCE_MS) return;
    const steps = active.map((step) => `${nameOf(step)} for ${formatElapsed(now() - step.begunAt)}`);
    const text = waiting === undefined ? steps.join(", ") : `${waiting} (${formatElapsed(now() - since)})`;
    if (text !== "") this.print(`  · ${text}${whose}`);
  }

  #ended(step: StepView, remark: string): string {
    const { green, red, dim } = this.#options.style;
    const mark = step.status === "failed" ? red("✗") : green("✓");
    const time = formatElapsed((step.endedAt ?? step.begunAt) - step.begunAt);
    const note = [
      shownMessage((step.status === "failed" ? step.note?.split("\n")[0] : step.note) ?? ""),
      remark,
    ]
      .filter((text) => text !== "")
      .join(" ");
    return `  ${mark} ${nameOf(step).padEnd(NAME_WIDTH)}${time.padStart(TIME_WIDTH)}   ${dim(note)}`.trimEnd();
  }

  #draw(): void {
    const { screen, style } = this.#options;
    if (!screen.isTerminal || this.#held !== undefined) return;
    const lines = [...this.#deployments.values()].flatMap((shown) => this.#under(shown));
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
    // A line that wraps would take two, and erasing would leave one of them. The last column may wrap as well.
    for (const line of lines)
      screen.write(
        `${style.cyan(`  ${FRAMES[this.#frame]} ${shownLine(line)}`.slice(0, Math.max(1, screen.columns - 1)))}\n`,
      );
    this.#drawn += lines.length;
  }

  #under({ active, waiting }: Shown): readonly string[] {
    if (waiting !== undefined) return [waiting];
    const now = this.#options.now();
    return active.map(
      (step) => `${nameOf(step).padEnd(NAME_WIDTH)}${formatElapsed(now - step.begunAt).padStart(TIME_WIDTH)}`,
    );
  }

  #erase(): void {
    if (this.#drawn > 0)
      this.#options.screen.write(controlSequence(`${this.#drawn}A`) + controlSequence("J"));
    this.#drawn = 0;
  }
}

/**
 * The steps that are being executed. An execution that a crash has interrupted has no end, but a later one follows it. The step of a
 * build has begun already while it waits for its turn.
 */
export function activeSteps({ steps, queuePlace }: DeploymentDetail): readonly StepView[] {
  return queuePlace === undefined ? openSteps(steps) : [];
}

function newlyShown(): Shown {
  return { ended: new Set(), active: [], waiting: undefined, since: 0, hasSaid: false };
}

function nameOf({ name, attempt }: StepView): string {
  return attempt === 1 ? name : `${name} (${attempt})`;
}

function workerWait(detail: DeploymentDetail): string | undefined {
  const [worker] = pendingWorkers(detail);
  const reason = worker?.readiness?.reason ?? "it is starting";
  return worker && shownLine(`live, and waiting for the worker "${worker.name}": ${reason}`);
}
