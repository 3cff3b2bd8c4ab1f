/**
 * Generates a scenario from a seed. No outcome may depend on timing, so concurrent operations complete only when a foreground step
 * releases them, and nothing else is running when a fault happens.
 */
import { seededRandom } from "@holdfast/testkit";

import type { Behavior, Fault, Operation, Scenario, Script, WaitKind } from "./program.ts";

const CRASHES_MAX = 2;
const DEPTH_MAX = 2;
const NEVER_MS = 86_400_000;

const BEHAVIORS: ReadonlyArray<readonly Behavior[]> = [
  ["terminal"],
  ["terminal", "ok"],
  ["error", "ok"],
  ["error", "terminal", "ok"],
  ["error", "error", "ok"],
];

export function generateScenario(seed: number): Scenario {
  const generator = new Generator(seed);
  return {
    seed,
    program: generator.program(0),
    steps: generator.steps,
    scripts: generator.scripts,
    isSuspending: generator.chance(0.3),
    firstVictim: generator.pick(["handlers", "server"]),
    restart: {
      ...generator.pick([{}, { from: "failed" }, { from: "failed" }, { from: "all-failed" }] as const),
      others: generator.pick(["keep", "rerun"]),
    },
  };
}

class Generator {
  readonly steps: Operation[] = [];
  readonly scripts: Record<string, Script> = {};
  readonly #random: () => number;
  #names = 0;
  #crashes = 0;
  #hasPromise = false;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  chance(probability: number): boolean {
    return this.#random() < probability;
  }

  pick<const Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#random() * items.length)] as Item;
  }

  program(depth: number): Operation[] {
    const length = this.pick(depth === 0 ? [2, 3, 4, 5, 6] : [1, 2, 3]);
    const program = Array.from({ length }, () => this.#block(depth)).flat();
    return this.chance(0.25) ? [...program, { op: "fail" }] : program;
  }

  #block(depth: number): Operation[] {
    const entry = this.pick(["a", "b"]);
    switch (this.pick(["step", "step", "step", "group", "wait", "call", "call", "try", "state", "other"])) {
      case "group":
        return this.#group();
      case "wait":
        return this.#wait(depth);
      case "call":
        if (depth === DEPTH_MAX) return [this.#step()];
        // If the caller caught its cancellation, its cleanup could run concurrently with the child's undo steps.
        return [
          {
            op: "call",
            name: this.#name("c"),
            hasUndo: entry === "a",
            program: this.program(depth + 1),
            ...this.#catch("failures"),
          },
        ];
      case "try":
        return [{ op: "try", program: [this.#step()], cleanup: [this.#step(true)], ...this.#catch("all") }];
      case "state":
        return [
          { op: this.pick(["get", "set", "set", "clear"]), name: entry, value: this.#name("v") },
          { op: "get", name: this.pick([entry, "a"]) },
        ];
      case "other":
        return [this.chance(0.7) ? { op: "send", name: this.#name("m") } : { op: "sleep", ms: 1 }];
      default:
        return [this.#step()];
    }
  }

  #step(isCleanup = false): Operation {
    const role = this.pick(["", "", "", "", "repeatable", "at-most-once"]);
    const behaviors = this.chance(0.35) ? this.pick(BEHAVIORS) : (["ok"] as const);
    const options = {
      role,
      hasUndo: role !== "repeatable" && !isCleanup && this.chance(0.6),
      attempts: role === "at-most-once" ? 0 : this.pick([0, 2, 3]),
      ...this.#catch("all"),
    };
    const script = { behaviors, isCleanup, ...this.#scriptedFault(0.2, behaviors, isCleanup) };
    return this.#addStep(options, script, this.#undo());
  }

  #undo(): Script {
    const behaviors = this.chance(0.25) ? this.pick(BEHAVIORS) : (["ok"] as const);
    return { behaviors, isCleanup: true, ...this.#scriptedFault(0.3, behaviors, true) };
  }

  /** Returns a step that controls other operations. Its undo succeeds, so that a restart runs it again. */
  #controlStep(script: Script): Operation {
    return this.#addStep({ hasUndo: true }, script);
  }

  #group(): Operation[] {
    const members: Operation[] = [];
    const held: string[] = [];
    const size = this.pick([2, 3]);
    // The undo steps of two children would run concurrently, so there is at most one.
    const callIndex = this.pick([0, 1, -1, -1]);
    for (let index = 0; index < size; index++) {
      const isCall = index === callIndex;
      const script = {
        behaviors: this.chance(0.25) ? (["terminal", "ok"] as const) : (["ok"] as const),
        isHeld: true,
      };
      const options = { hasUndo: this.chance(0.7), isBackground: !isCall };
      const step = this.#addStep(options, script, isCall ? undefined : this.#undo());
      members.push(
        isCall
          ? {
              op: "call",
              name: this.#name("c"),
              hasUndo: options.hasUndo,
              program: [step],
              isBackground: true,
            }
          : step,
      );
      held.splice(Math.floor(this.#random() * (index + 1)), 0, step.name as string);
    }
    const names = members.map(({ name }) => name as string);
    const early = held.splice(0, this.pick([0, 1, 2]));
    const timer = this.#timer(early.length === 0 ? 1 : NEVER_MS);
    const first = this.#controlStep({
      behaviors: ["ok"],
      releases: early,
      ...this.#scriptedFault(0.3, ["ok"]),
    });
    const race: Operation = { op: "race", of: [...names, timer.name as string], ...this.#catch("failures") };
    const behaviors = this.chance(0.2) ? (["terminal", "ok"] as const) : (["ok"] as const);
    const second = this.#controlStep({ behaviors, releases: held, ...this.#scriptedFault(0.2, behaviors) });
    const awaits = names.map((name): Operation => ({ op: "await", of: [name], ...this.#catch("failures") }));
    return [
      ...members,
      ...(this.chance(0.6) ? [...this.#withTimer(timer, first), race] : [first]),
      second,
      ...awaits,
    ];
  }

  #wait(depth: number): Operation[] {
    const kinds: WaitKind[] = ["signal", "awakeable"];
    if (depth === 0 && !this.#hasPromise) kinds.push("promise");
    const kind = this.pick(kinds);
    this.#hasPromise ||= kind === "promise";
    const name = kind === "promise" ? "approval" : this.#name("w");
    const wait: Operation = { op: kind, name, isBackground: true };
    const timerMs = this.pick([undefined, undefined, NEVER_MS, 1]);
    const isRejected = kind !== "signal" && this.chance(0.25);
    const step = this.#controlStep({
      behaviors: ["ok"],
      ...(timerMs !== 1 && {
        settles: { kind, name, isRejected, fault: this.#fault(depth === 0 ? 0.4 : 0.8, false) },
      }),
    });
    if (timerMs === undefined) return [wait, step, { op: "await", of: [name], ...this.#catch("all") }];
    const timer = this.#timer(timerMs);
    return [
      wait,
      ...this.#withTimer(timer, step),
      { op: "race", of: [name, timer.name as string], ...this.#catch("all") },
    ];
  }

  #timer(ms: number): Operation {
    return { op: "sleep", name: this.#name("t"), ms, isBackground: true };
  }

  #withTimer(timer: Operation, step: Operation): Operation[] {
    const name = step.name as string;
    this.scripts[name] = { ...(this.scripts[name] as Script), awaitsTimer: timer.ms !== NEVER_MS };
    return [timer, step];
  }

  #addStep(options: Partial<Operation>, script: Script, undo: Script = { behaviors: ["ok"] }): Operation {
    const name = this.#name("s");
    const step: Operation = { op: "run", name, ...options };
    this.steps.push(step);
    this.scripts[name] = script;
    if (step.hasUndo === true) this.scripts[`undo ${name}`] = undo;
    return step;
  }

  #scriptedFault(
    probability: number,
    behaviors: readonly Behavior[],
    isCleanup = false,
  ): Pick<Script, "fault"> {
    const kind = this.#fault(probability, isCleanup);
    return kind === undefined ? {} : { fault: { kind, at: behaviors.length > 1 ? this.pick([0, 1]) : 0 } };
  }

  #fault(probability: number, isCleanup: boolean): Fault | undefined {
    if (!this.chance(probability)) return undefined;
    // Cleanup continues after a cancellation, so it could end before or after that of its caller reaches it.
    const fault = this.pick(["crash", "crash", "cancel", isCleanup ? "cancel" : "cancel-root"]);
    return fault === "crash" && ++this.#crashes > CRASHES_MAX ? undefined : fault;
  }

  #catch(what: "all" | "failures"): Pick<Operation, "catch"> {
    return this.chance(0.4) ? { catch: what } : {};
  }

  #name(prefix: string): string {
    return `${prefix}${++this.#names}`;
  }
}
