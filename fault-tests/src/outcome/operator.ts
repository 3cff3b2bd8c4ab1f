/** An operator who follows docs/operations/repair.md, and continues work only with `repair`. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";

import {
  type AdminClient,
  HoldfastClientError,
  type InvocationSummary,
  type RepairAnswers,
  type RepairProgress,
  type RepairReport,
  type RepairRequest,
  type RepairSelection,
} from "@holdfast/client";

import { truthfulAnswer } from "./answers.ts";
import type { Application } from "./applications/application.ts";
import type { Scenario } from "./scenario.ts";

const POLL_MS = 50;
const PLANS_MAX = 10;

export class Operator {
  /** The texts of all questions that repairs have asked. */
  readonly questions: Set<string> = new Set();
  readonly #scenario: Scenario;
  readonly #admin: AdminClient;
  readonly #applications: readonly Application[];
  /** The invocations that the last repair has left, although they need an operator. */
  #unrepaired: readonly string[] = [];

  constructor(scenario: Scenario, admin: AdminClient, applications: readonly Application[]) {
    this.#scenario = scenario;
    this.#admin = admin;
    this.#applications = applications;
  }

  get hasUnrepairedWork(): boolean {
    return this.#unrepaired.length > 0;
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

  /** Repairs everything since the start of the seed, unless `selection` narrows that. Returns true if there was work to do. */
  async repair(selection: RepairSelection = {}): Promise<boolean> {
    const since = new Date(this.#scenario.startedAt).toISOString();
    const reports = [await this.#repair({ since, ...selection })];
    // If the truth differs within a group, its invocations get their answers one at a time.
    const open = reports.flatMap(({ questions }) => questions.filter(({ answer }) => answer === undefined));
    for (const id of new Set(open.flatMap(({ examples }) => examples.map((each) => each.id))))
      reports.push(await this.#repair({ ids: [id] }));
    this.#unrepaired = reports
      .flatMap(({ omitted }) => omitted.filter(({ kind }) => kind === "manual" || kind === "skipped"))
      .flatMap(({ examples }) => examples.map(({ id }) => id));
    return reports.some(({ resumed, restarted }) => resumed + restarted > 0);
  }

  /** Keeps the deployments that the restart of a failed invocation may need. */
  async removeDrainedDeployments(): Promise<void> {
    const deployments = await this.#admin.deployments.list();
    for (const { id, status, release, unrepairedFailures = 0 } of deployments) {
      if (status !== "drained" || unrepairedFailures > 0) continue;
      this.#scenario.trace(`operator: remove the deployment of ${release}`);
      await this.#admin.deployments.remove(id);
    }
  }

  /** Returns the subjects of the invocations that an open incident lists, or that the last repair has left to the operator. */
  async reportedSubjects(): Promise<ReadonlySet<string | undefined>> {
    const { open } = await this.#admin.incidents();
    const failures = await this.#remainingFailures();
    const ids = [...this.#unrepaired];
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

  /** Revises the plan until its answers are true for all of its invocations, and applies it. */
  async #repair(selection: RepairSelection): Promise<RepairReport> {
    try {
      let plan = await this.#follow({ ...selection, dryRun: true });
      for (let plans = 1; plans < PLANS_MAX; plans++) {
        const answers = await this.#answer(plan);
        if (isDeepStrictEqual(answers, { ...plan.repair.answers }))
          return (await this.#follow({ plan: plan.id })).repair;
        plan = await this.#follow({ plan: plan.id, dryRun: true, answers });
      }
      throw new Error(`The answers still change after ${PLANS_MAX} plans`);
    } catch (error) {
      // A server that has crashed no longer knows its plans and finished repairs.
      if (error instanceof HoldfastClientError && error.code === "bulk-action-not-found")
        return this.#repair(selection);
      throw error;
    }
  }

  /** Leaves a question open unless the plan names all of its invocations, and the same answer is true for each. */
  async #answer({ repair }: RepairProgress): Promise<RepairAnswers> {
    const answers: Record<string, string> = {};
    for (const question of repair.questions) {
      this.questions.add(question.text);
      const values = new Set<string>();
      for (const { id } of question.examples)
        values.add(truthfulAnswer(this.#applications, question, await this.#admin.invocations.get(id)));
      this.#scenario.trace(`  question ${question.id} (${question.kind}): ${question.text}`, [...values]);
      const [value, other] = values;
      if (value !== undefined && other === undefined && question.count === question.examples.length)
        answers[question.id] = value;
    }
    return answers;
  }

  async #follow(request: RepairRequest): Promise<RepairProgress> {
    const { invocations } = this.#admin;
    let progress = await invocations.repair(request);
    while (!progress.finished) {
      await this.#scenario.sleep(POLL_MS);
      progress = await invocations.bulkProgress(progress.id);
    }
    const { repair, stopped, restarted = [] } = progress;
    assert.ok(repair !== undefined && stopped === undefined, `The repair has stopped: ${stopped}`);
    const { resumed, outcome, omitted } = repair;
    const verb = "dryRun" in request ? "plan" : "repair";
    this.#scenario.trace(`operator: ${verb}`, {
      ...repair.selection,
      resumed,
      restarted: repair.restarted,
      outcome,
    });
    for (const { id, newInvocationId } of restarted)
      this.#scenario.trace(`  restarted ${id} as ${newInvocationId}`);
    if (verb === "repair")
      for (const { kind, reason, examples } of omitted)
        this.#scenario.trace(`  ${kind}: ${reason}`, examples);
    return { ...progress, repair };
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
}
