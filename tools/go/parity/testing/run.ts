/** Runs one scenario: acts as the external system, injects the faults, restarts a failed program, and records what happened. */
import assert from "node:assert/strict";
import type { ServerResponse } from "node:http";
import { setTimeout } from "node:timers/promises";

import type { Json } from "@holdfast/testkit";

import type { CrashBarrier } from "./crash-barrier.ts";
import type { Deployment } from "./deployment.ts";
import {
  type Behavior,
  type Execution,
  type Fault,
  type Language,
  type Scenario,
  type Script,
  serviceName,
} from "./program.ts";

/** How long one wait may take, not counting crashes. This only turns a hang into a failure. */
const WAIT_MS_MAX = 180_000;
const POLL_MS = { first: 20, max: 1_000 };

export type Variant = { readonly language: Language; readonly isMixed: boolean };

/** An execution, and the response to it. One without a response was interrupted. */
export type Effect = Execution & { behavior?: Behavior };

/** The original invocation or its restart, with the children. */
export type Phase = {
  readonly rootId: string;
  /** In the order of arrival, which is arbitrary among held steps. */
  readonly effects: Effect[];
  /** The responses and faults in their order. */
  readonly events: string[];
  /** The admin API's details of the root and of each child that ran a step, with the journal. */
  readonly invocations: Json[];
  /** The sends that have arrived so far. */
  inbox: readonly string[];
};

export type Observation = {
  readonly run: string;
  readonly phases: readonly Phase[];
  /** The responses to dry runs, and then those to the requests for the restart. */
  readonly restarts: readonly Json[];
};

export class Run {
  readonly #id: string;
  readonly #scenario: Scenario;
  readonly #variant: Variant;
  readonly #deployment: Deployment;
  readonly #barrier: CrashBarrier;
  readonly #phases: Phase[] = [];
  readonly #restarts: unknown[] = [];
  /** The executions that have no response yet, and have not been aborted. */
  readonly #open = new Map<Effect, ServerResponse>();
  readonly #responseCounts = new Map<string, number>();
  readonly #injected = new Set<string>();
  readonly #polls = new Set<Promise<unknown>>();
  /** Pending while an invocation is starting or a wait is being settled. The next execution waits for it. */
  #busy: Promise<unknown> = Promise.resolve();
  #crash: Promise<unknown> | undefined;
  #activeAt = 0;
  #failure: Error | undefined;

  constructor(scenario: Scenario, variant: Variant, deployment: Deployment, barrier: CrashBarrier) {
    this.#id = `${scenario.seed}-${variant.isMixed ? "mixed" : variant.language}`;
    this.#scenario = scenario;
    this.#variant = variant;
    this.#deployment = deployment;
    this.#barrier = barrier;
  }

  async perform(): Promise<Observation> {
    const { program, isSuspending, firstVictim } = this.#scenario;
    this.#deployment.receivers.set(this.#id, (execution, response) => {
      this.#receive(execution, response).catch((error) => (this.#failure ??= error));
    });
    try {
      if (this.#barrier.nextVictim !== firstVictim) await this.#barrier.wait();
      const job = { run: this.#id, isMixed: this.#variant.isMixed, isSuspending, program };
      await this.#runPhase(
        async () => (await this.#ingress(`/${this.#workflow}/${this.#id}/run/send`, job)).invocationId,
      );
      if (this.#phase.invocations[0].result === "failure") await this.#runPhase(() => this.#restart());
      return { run: this.#id, phases: this.#phases, restarts: this.#restarts };
    } catch (cause) {
      const events = this.#phases.map((phase) => phase.events.join(", ")).join("; restart: ");
      throw new Error(`${this.#id} did not finish after: ${events}`, { cause });
    } finally {
      this.#deployment.receivers.delete(this.#id);
      this.#barrier.leave();
    }
  }

  get #phase(): Phase {
    return this.#phases.at(-1) as Phase;
  }

  get #workflow(): string {
    return serviceName(this.#variant.language, "root", this.#scenario.isSuspending);
  }

  /** The language of the root's callees, and of the handler that settles waits. */
  get #peer(): Language {
    const { language, isMixed } = this.#variant;
    if (!isMixed) return language;
    return language === "go" ? "ts" : "go";
  }

  async #runPhase(start: () => Promise<string | undefined>): Promise<void> {
    const started = start().then((rootId) => {
      if (rootId !== undefined)
        this.#phases.push({ rootId, effects: [], events: [], invocations: [], inbox: [] });
      return rootId;
    });
    this.#busy = started;
    const rootId = await started;
    if (rootId === undefined) return;
    await this.#untilInvocation(rootId, "its end", ({ status }) => status === "completed");
    await this.#busy;
    await this.#until("the abort of every step", () => this.#open.size === 0);
    const phase = this.#phase;
    for (const id of new Set([rootId, ...phase.effects.map(({ invocationId }) => invocationId)])) {
      const detail = await this.#untilInvocation(id, "its end", ({ status }) => status === "completed");
      // Only this route reports the outcomes of steps.
      const { body } = await this.#deployment.admin("GET", `/invocations/${id}/journal?limit=1000`);
      phase.invocations.push({ ...detail, journal: body.items });
    }
    const languages = this.#variant.isMixed ? ["go", "ts"] : [this.#peer];
    const lists = await Promise.all(
      languages.map((each) => this.#ingress(`/${each}-inbox/${this.#id}/list`)),
    );
    phase.inbox = lists.flat();
  }

  /** Returns the ID of the new invocation, unless the server rejects the restart. */
  async #restart(): Promise<string | undefined> {
    const request = async (options: object) => {
      const { body } = await this.#deployment.admin(
        "POST",
        `/invocations/${this.#phase.rootId}/restart`,
        options,
      );
      assert.ok(body.error === undefined || body.error === "restart-unsafe", JSON.stringify(body));
      this.#restarts.push(body);
      return body;
    };
    const { from: fromCommand, others } = this.#scenario.restart;
    await request({ dryRun: true });
    await request({ dryRun: true, fromCommand: "failed" });
    await request({ dryRun: true, fromCommand: "failed", others });
    const { newInvocationId } = await request({ fromCommand });
    return newInvocationId ?? (await request({ fromCommand, others })).newInvocationId;
  }

  async #receive(execution: Execution, response: ServerResponse): Promise<void> {
    const effect: Effect = execution;
    const { name } = execution;
    this.#activeAt = performance.now();
    if (!response.closed) this.#open.set(effect, response);
    response.once("close", () => this.#open.delete(effect));
    await this.#busy;
    this.#phase.effects.push(effect);
    const script = this.#scenario.scripts[name] as Script;
    if (script.isHeld === true) return;
    if (script.awaitsTimer === true) await this.#untilTimerFired(effect);
    const { fault, releases, settles } = script;
    const isFaulty = fault?.at === (this.#responseCounts.get(name) ?? 0) && !this.#injected.has(name);
    if (isFaulty || releases !== undefined) await this.#untilQuiet(effect);
    if (isFaulty) {
      await this.#inject(fault.kind, effect);
      if (fault.kind === "crash" || script.isCleanup !== true) return;
    }
    for (const released of this.#nextBehavior(name) === "ok" ? (releases ?? []) : []) {
      const held = this.#open.keys().find((each) => each.name === released);
      if (held === undefined) continue;
      this.#respond(held);
      await this.#untilQuiet(effect);
    }
    this.#respond(effect);
    if (settles === undefined) return;
    this.#busy = this.#settle(settles, effect);
    await this.#busy;
  }

  #nextBehavior(name: string): Behavior {
    const { behaviors } = this.#scenario.scripts[name] as Script;
    return behaviors[Math.min(this.#responseCounts.get(name) ?? 0, behaviors.length - 1)] as Behavior;
  }

  #respond(effect: Effect): void {
    const { name, undoes } = effect;
    effect.behavior = this.#nextBehavior(name);
    this.#responseCounts.set(name, (this.#responseCounts.get(name) ?? 0) + 1);
    this.#phase.events.push(`${name}${undoes === undefined ? "" : ` (${undoes})`}: ${effect.behavior}`);
    this.#open.get(effect)?.end(effect.behavior);
    this.#open.delete(effect);
  }

  /** Waits until the step is in the journal. If it releases others, every unfinished step and call must also have reached its hold. */
  async #untilQuiet({ invocationId, name }: Effect): Promise<void> {
    const { releases } = this.#scenario.scripts[name] as Script;
    await this.#untilInvocation(invocationId, `the steps around ${name}`, ({ journal }) => {
      const pending = journal.filter(({ type, completed }) => ["Run", "Call"].includes(type) && !completed);
      if (!pending.some((entry) => entry.name === name)) return false;
      return releases === undefined || pending.length === this.#open.size;
    });
  }

  async #untilTimerFired({ invocationId, name }: Effect): Promise<void> {
    await this.#untilInvocation(invocationId, `the timer before ${name}`, ({ journal }) => {
      const index = journal.findIndex((entry) => entry.name === name);
      return index > 0 && journal.slice(0, index).findLast(({ type }) => type === "Sleep").completed;
    });
  }

  async #settle(
    { kind, name, isRejected, fault }: NonNullable<Script["settles"]>,
    step: Effect,
  ): Promise<void> {
    const { invocationId } = step;
    const { isSuspending } = this.#scenario;
    // A restart may have kept the result of the wait, and then does not suspend.
    const isFirst = this.#responseCounts.get(step.name) === 1;
    const waiting = await this.#untilInvocation(
      invocationId,
      `the wait for ${name}`,
      ({ journal, status }) => {
        const isRecorded = journal.some((entry) => entry.name === step.name && entry.completed);
        return isRecorded && (!isSuspending || !isFirst || status === "suspended");
      },
    );
    if (fault !== undefined && isFirst) {
      await this.#inject(fault, { ...step, name });
      if (fault !== "crash") return;
      const hasResumed = ({ status, attempt }) =>
        status === "suspended" || (status === "running" && attempt > waiting.attempt);
      await this.#untilInvocation(invocationId, "the next attempt", hasResumed);
    }
    const target = { signal: invocationId, awakeable: step.awakeable, promise: this.#id }[kind];
    await this.#ingress(`/${this.#peer}-settler/settle`, {
      kind,
      name,
      target,
      isRejected,
      workflow: this.#workflow,
    });
  }

  async #inject(fault: Fault, { name, invocationId }: Effect): Promise<void> {
    this.#injected.add(name);
    const { events, rootId } = this.#phase;
    if (fault === "crash") {
      events.push(`crash of the ${this.#barrier.nextVictim} at ${name}`);
      // Requests that are in flight would fail if the server were killed.
      const crash = Promise.allSettled(this.#polls).then(() => this.#barrier.wait());
      this.#crash = crash.finally(() => {
        this.#crash = undefined;
        this.#activeAt = performance.now();
      });
      await this.#crash;
      return;
    }
    const id = fault === "cancel" ? invocationId : rootId;
    events.push(`cancellation of ${id === rootId ? "the root" : "a child"} at ${name}`);
    const { status, body } = await this.#deployment.admin("POST", `/invocations/${id}/cancel`, {});
    assert.ok(status < 300, JSON.stringify(body));
  }

  async #untilInvocation(id: string, what: string, isReached: (detail: Json) => boolean): Promise<Json> {
    let detail: Json;
    const describe = (): string => `${what} in ${JSON.stringify(detail)}`;
    await this.#until(describe, async () => {
      const poll = this.#deployment.admin("GET", `/invocations/${id}`);
      this.#polls.add(poll);
      const { status, body } = await poll.finally(() => this.#polls.delete(poll));
      detail = body;
      assert.ok(status === 200 && detail.status !== "paused", describe());
      return isReached(detail);
    });
    return detail;
  }

  /** Polls, except while the run waits for a crash. */
  async #until(what: string | (() => string), check: () => boolean | Promise<boolean>): Promise<void> {
    this.#activeAt = performance.now();
    for (let pauseMs = POLL_MS.first; ; pauseMs = Math.min(pauseMs * 2, POLL_MS.max)) {
      while (this.#crash !== undefined) await this.#crash;
      if (this.#failure !== undefined) throw this.#failure;
      if (await check()) return;
      if (this.#crash === undefined && performance.now() - this.#activeAt > WAIT_MS_MAX)
        assert.fail(`Timed out waiting for ${typeof what === "string" ? what : what()}`);
      await setTimeout(pauseMs);
    }
  }

  async #ingress(path: string, input?: unknown): Promise<Json> {
    const { status, body } = await this.#deployment.ingress(path, input);
    assert.ok(status < 300, `${path}: ${JSON.stringify(body)}`);
    return body;
  }
}
