/** An operator who follows docs/operations/repair.md. The operator knows the providers' books and the applications' descriptions. */
import assert from "node:assert/strict";

import {
  type AdminClient,
  type BulkProgress,
  type BulkRequest,
  HoldfastClientError,
  type InvocationSummary,
  type RestartQuestion,
} from "@holdfast/client";

import type { Application } from "./applications/application.ts";
import type { Provider } from "./provider.ts";
import { MINUTE, type Scenario } from "./scenario.ts";

const POLL_MS = 50;
const PREVIEWS_MAX = 10;
/** The instruction with which a restart is rejected if a call's idempotency key refers to a failed callee. */
const RESTART_CALLEE_FIRST = /old failure of (inv_\w+).*Restart that invocation first/;

export class Operator {
  readonly #scenario: Scenario;
  readonly #admin: AdminClient;
  readonly #applications: readonly Application[];
  #lastRestart: BulkProgress | undefined;

  constructor(scenario: Scenario, admin: AdminClient, applications: readonly Application[]) {
    this.#scenario = scenario;
    this.#admin = admin;
    this.#applications = applications;
  }

  async pauseDuring(services: ReadonlySet<string>, outage: Promise<void>): Promise<void> {
    const registered = await this.#admin.services.list();
    const patterns = registered
      .filter(({ name }) => services.has(name))
      .map(({ name }) => `handler:${name}/*`);
    this.#scenario.trace("operator: pause", patterns);
    for (const pattern of patterns)
      await this.#admin.limitRules.pause({ pattern, because: "A provider is down" });
    await outage;
    this.#scenario.trace("operator: end the pause");
    for (const pattern of patterns) await this.#admin.limitRules.resume(pattern);
  }

  /** Runs the commands for the recovery from an outage. Returns true if they found work to do. */
  async repair(): Promise<boolean> {
    const resumed = await this.#bulk({ action: "resume", filter: { status: ["backing-off", "paused"] } });
    const createdAfter = new Date(this.#scenario.startedAt + this.#scenario.now - 60 * MINUTE).toISOString();
    let restarted = await this.#restart({ filter: { result: "failure", createdAfter } });
    const ids =
      this.#lastRestart?.failed.flatMap(({ message }) => RESTART_CALLEE_FIRST.exec(message)?.[1] ?? []) ?? [];
    const rejected = this.#lastRestart;
    // A handler that a release or a rollback has removed exists only on the deployment on which it failed.
    for (const { id, code } of rejected?.failed ?? []) {
      if (code !== "handler-not-found") continue;
      const { deployment } = await this.#admin.invocations.get(id);
      if (deployment !== undefined) restarted += await this.#restart({ filter: { ids: [id] }, deployment });
    }
    this.#lastRestart = rejected;
    if (ids.length > 0) restarted += await this.#restart({ filter: { ids } });
    return resumed.done + restarted > 0;
  }

  /**
   * Checks the unknown steps of restarts that have failed again. Such a step keeps its key, so a provider that has rejected the key
   * rejects every restart until the outcome is recorded.
   */
  async recordRejectedSteps(): Promise<void> {
    const { invocations } = this.#admin;
    for (const { id, restartedFrom } of await this.#remainingFailures()) {
      if (restartedFrom === undefined) continue;
      for (const { name: step = "", outcome, idempotencyKey = "" } of (await invocations.get(id)).journal) {
        if (outcome !== "unknown" || this.#providerOf(step)?.hasRejected(idempotencyKey) !== true) continue;
        this.#scenario.trace(`operator: record "${step}" of ${id} as no-effect`);
        await invocations.recordOutcome(id, { step, outcome: "no-effect" });
      }
    }
  }

  /** Moves the invocations that have paused again to the current code. A pinned caller of a removed handler cannot continue otherwise. */
  async movePausedInvocations(): Promise<void> {
    await this.#bulk({ action: "move", filter: { status: ["paused"] } });
  }

  async restartFailuresOf(service: string): Promise<void> {
    const ids = (await this.#remainingFailures())
      .filter((each) => each.service === service)
      .map(({ id }) => id);
    if (ids.length > 0) await this.#restart({ filter: { ids } });
  }

  /** Accepts a rollback's offer to restart the invocations that have failed since the release. */
  async restartAfterRollback(ids: readonly string[]): Promise<void> {
    if (ids.length > 0) await this.#restart({ filter: { ids }, includeSkipped: false });
  }

  /** Keeps the deployments that the restart of a failed invocation may need. */
  async removeDrainedDeployments(): Promise<void> {
    const deployments = await this.#admin.deployments.list();
    const failures = await this.#remainingFailures();
    for (const { id, status, release } of deployments) {
      if (status !== "drained" || failures.some(({ deployment }) => deployment === id)) continue;
      this.#scenario.trace(`operator: remove the deployment of ${release}`);
      await this.#admin.deployments.remove(id);
    }
  }

  /** Returns the subjects of the invocations that an open incident lists, or that the last restart has rejected. */
  async reportedSubjects(): Promise<ReadonlySet<string | undefined>> {
    const { open } = await this.#admin.incidents();
    const failures = await this.#remainingFailures();
    const ids = this.#lastRestart?.failed.map(({ id }) => id) ?? [];
    for (const { kind, title, service, handler, invocations = [] } of open) {
      this.#scenario.trace(`incident (${kind}): ${title}`, invocations);
      ids.push(...invocations);
      // An incident of this kind names a handler, and links to its failures.
      if (kind === "failing")
        ids.push(
          ...failures
            .filter((each) => each.service === service && each.handler === handler)
            .map(({ id }) => id),
        );
    }
    return new Set(await Promise.all(ids.map((id) => this.#subjectOf(id))));
  }

  /** Returns the number of restarted invocations. */
  async #restart(selection: Pick<BulkRequest, "filter" | "includeSkipped" | "deployment">): Promise<number> {
    const request: BulkRequest = { action: "restart", ...selection, fromCommand: "failed" };
    const choices: Partial<Record<"keep" | "rerun" | "undone", string[]>> = {};
    const choose = (list: keyof typeof choices, name: string): void =>
      void (choices[list] = [...new Set(choices[list]).add(name)]);
    for (let previews = 0; previews < PREVIEWS_MAX; previews++) {
      const { questions = [], table } = await this.#bulk({ ...request, ...choices, dryRun: true });
      for (const { name, selector = name, reusesKeyAfterUndo } of table?.rows ?? []) {
        if (reusesKeyAfterUndo && this.#mustRerun(name)) choose("undone", selector);
      }
      for (const question of questions) {
        const answer = await this.#answer(question);
        if (answer === undefined) continue;
        // Release 0.5 has no table.
        if (table === undefined) choose(answer, question.name);
        for (const { name, selector = name, questions: own } of table?.rows ?? [])
          if (name === question.name && own.some(({ kind }) => kind === question.kind))
            choose(answer, selector);
      }
      if (questions.length === 0) break;
    }
    this.#lastRestart = await this.#bulk({ ...request, ...choices });
    return this.#lastRestart.done;
  }

  #mustRerun(step: string): boolean {
    return this.#applications.some(({ stepsToRerun = [] }) => stepsToRerun.includes(step));
  }

  /** Answers from the description. If the question is about an unknown outcome, records the outcome from the books instead. */
  async #answer({
    kind,
    name,
    invocationId,
    reason,
  }: RestartQuestion): Promise<"keep" | "rerun" | undefined> {
    this.#scenario.trace(`question (${kind}) about ${invocationId}: ${reason}`);
    if (kind !== "at-most-once" && kind !== "undo-unknown") return this.#mustRerun(name) ? "rerun" : "keep";
    const provider = this.#providerOf(name);
    const subject = await this.#subjectOf(invocationId);
    assert.ok(provider && subject !== undefined, `The operator cannot answer: ${reason}`);
    const entry = provider.entries(subject).at(-1);
    const outcome = entry !== undefined ? "done" : kind === "undo-unknown" ? "undone" : "no-effect";
    this.#scenario.trace(`operator: record "${name}" of ${subject} as ${outcome}`);
    await this.#admin.invocations.recordOutcome(invocationId, {
      step: name,
      outcome,
      ...(entry && { value: entry.key }),
    });
    return undefined;
  }

  #providerOf(name: string): Provider | undefined {
    return this.#applications.flatMap(({ providers }) => providers).find(({ step }) => step === name);
  }

  async #remainingFailures(): Promise<InvocationSummary[]> {
    const failures: InvocationSummary[] = [];
    for await (const failure of this.#admin.invocations.each({ result: "failure" }))
      if (failure.restartedAs === undefined) failures.push(failure);
    return failures;
  }

  async #subjectOf(id: string): Promise<string | undefined> {
    return (await this.#admin.invocations.get(id)).tags?.["subject"];
  }

  async #bulk(request: BulkRequest): Promise<BulkProgress> {
    const { invocations } = this.#admin;
    let progress = await invocations.bulk(request);
    while (!progress.finished) {
      await this.#scenario.sleep(POLL_MS);
      progress = await invocations.bulkProgress(progress.id).catch((error: unknown) => {
        // A server that has crashed no longer knows its dry runs and finished actions.
        if (error instanceof HoldfastClientError && error.status === 404) return invocations.bulk(request);
        throw error;
      });
    }
    const { filter: _filter, action, ...options } = request;
    const { done, stopped, restarted = [], leftOut, failed } = progress;
    this.#scenario.trace(`operator: ${action}`, { ...options, done, stopped });
    for (const { id, newInvocationId } of restarted)
      this.#scenario.trace(`  restarted ${id} as ${newInvocationId}`);
    for (const { id, reason } of leftOut) this.#scenario.trace(`  skipped ${id}: ${reason}`);
    for (const { id, message } of failed) this.#scenario.trace(`  rejected ${id}: ${message}`);
    return progress;
  }
}
