/**
 * Looks after open invocations when code changes. It moves them to new code that asks for them, resumes what had stopped when fitting
 * code has taken the place of other code, and counts what nobody serves.
 *
 * All that it knows follows from the tables and from verdicts, so it stores nothing: after a crash, or on another server, it begins
 * again. It works in the engine's spare time.
 */

import { IN_PROCESS_SCHEME, refuseDeployment, type Invocation } from "@holdfast/engine";
import { HoldfastError, type CheckReport } from "@holdfast/protocol";

import type { Engine } from "../../engine/engine.ts";
import type { Sample } from "../../metrics/sample.ts";
import { checkInvocations, matchesJournal, type CheckOptions } from "../check/check.ts";
import { allDeployments, deploymentsOf, takingOver } from "../deployments/deployment-lookup.ts";
import { isSilent } from "../deployments/deployment-reach.ts";
import type { Problem } from "../problems.ts";
import { moveInvocations } from "./move-invocations.ts";
import {
  countsOf,
  findUnserved,
  isPausedByHand,
  measureUnserved,
  moveTargetOf,
  placesWithoutCode,
  totalOf,
  unservedProblem,
  type Place,
  type Unfit,
  type UnservedCounts,
} from "./unserved.ts";

/** Time between two looks whether a round is due, ms. */
const LOOK_MS = 500;
/** After a round, the watch rests this many times as long as the round took, within these bounds, ms. */
const REST_FACTOR = 20;
const REST_MS_MIN = 2_000;
const REST_MS_MAX = 60_000;
/** Bounds of the time between two questions to old deployments whether they are there, and to code whether it still refuses a journal, ms. */
const ASK_MS_MIN = 15_000;
const ASK_MS_MAX = 3_600_000;

/**
 * Old versions are mostly switched off soon after a deploy. Later the questions become rare, because each one keeps a serverless
 * deployment awake. `quietMs`: time since deployments have changed, or one has not answered.
 */
function askAgainMs(quietMs: number): number {
  return Math.min(ASK_MS_MAX, Math.max(ASK_MS_MIN, quietMs / 10));
}

/** The first command is the input. A wait for a signal or an awakeable records no command, so only a suspension shows it. */
function hasProgressed({ commandCount, breaks }: Readonly<Invocation>): boolean {
  return commandCount > 1 || breaks.some(({ why }) => why === "suspended");
}

export type VersionWatchOptions = {
  /** The command or call that lists what nobody serves. */
  readonly listedBy: string;
  readonly onDefect: (error: unknown) => void;
  /** Called when invocations begin to wait for a version that nobody serves. */
  readonly onProblem?: (problem: Problem) => void;
};

/** `journalLength`: of the journal that was judged. `isProvisional`: the invocation's current code did not respond. */
type Staying = { readonly journalLength: number; readonly isProvisional: boolean };

export class VersionWatch {
  readonly #engine: Engine;
  readonly #options: VersionWatchOptions;
  readonly #timer: NodeJS.Timeout;
  #isClosed = false;
  /** The round under way, or the last one. */
  #round: Promise<void> = Promise.resolve();
  #roundsAhead = 0;
  #dueAt = 0;
  #askAt = 0;
  #quietSince = 0;
  /** The deployments, as text, at the last round. */
  #registered: string | undefined = undefined;
  /** Deployments whose code may have been replaced, and has not judged their invocations yet. */
  readonly #replaced = new Set<string>();
  #places: readonly Place[] = [];
  readonly #unfit = new Map<string, Unfit>();
  /** Invocations that the newest code does not take. */
  #staying = new Map<string, Staying>();
  /** Old deployments that have responded since the last moves. The provisional verdicts of their invocations are out of date. */
  #responding: ReadonlySet<string> = new Set();
  /** Deployments that no attempt has asked for, and that do not answer. */
  #silent: ReadonlySet<string> = new Set();
  #found: CheckReport | undefined = undefined;

  constructor(engine: Engine, options: VersionWatchOptions) {
    this.#engine = engine;
    this.#options = options;
    // It may be other code at every start.
    if (engine.hasOwnCode)
      for (const { id, url } of allDeployments(engine.tables))
        if (url.startsWith(IN_PROCESS_SCHEME)) this.#replaced.add(id);
    this.#timer = setInterval(() => this.#look(), LOOK_MS).unref();
  }

  /** Call when other code may answer at the address of a deployment. */
  codeReplaced(deployment: string): void {
    this.#replaced.add(deployment);
    this.#dueAt = 0;
  }

  /** What nobody serves, after everything that is due has been done. */
  async unserved(): Promise<CheckReport> {
    this.#askAt = 0;
    // A round that has not begun serves all who ask.
    await (this.#roundsAhead > 1 ? this.#round : this.#nextRound());
    return await this.#find(true);
  }

  /** As of the last round. The report lacks the invocations of the deployments that are away. */
  known(): { readonly away: ReadonlySet<string>; readonly report: CheckReport | undefined } {
    return { away: this.away(), report: this.#found };
  }

  problems(): readonly Problem[] {
    const counts = this.#counts();
    // Deployments that attempts have failed to reach are problems of their own.
    const told = this.#liveOn(this.#engine.health().deploymentsUnreachable);
    return totalOf(counts) > told ? [unservedProblem(counts, this.#options.listedBy)] : [];
  }

  measure(): readonly Sample[] {
    return measureUnserved(this.#counts());
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
  }

  #counts(): UnservedCounts {
    return countsOf(this.#found, this.#liveOn([...this.away()]));
  }

  /** Deployments that do not answer, also those that no attempt has asked. */
  away(): ReadonlySet<string> {
    const away = [...this.#silent, ...this.#engine.health().deploymentsUnreachable];
    return new Set(away.filter((id) => this.#engine.tables.deployments.get(id) !== undefined));
  }

  #liveOn(deployments: readonly string[]): number {
    return deployments.reduce((sum, id) => sum + (this.#engine.tables.deployments.get(id)?.live ?? 0), 0);
  }

  #find(listsAway: boolean): Promise<CheckReport> {
    return findUnserved(this.#engine, {
      places: this.#places,
      unfit: this.#unfit,
      away: this.away(),
      listsAway,
    });
  }

  #look(): void {
    if (this.#roundsAhead > 0) return;
    if (performance.now() >= this.#dueAt || this.#registeredNow() !== this.#registered)
      void this.#nextRound();
  }

  #registeredNow(): string {
    return allDeployments(this.#engine.tables)
      .map(({ id, url, revisions }) => `${id} ${url} ${Object.values(revisions).join()}`)
      .join();
  }

  /** Never rejects. */
  #nextRound(): Promise<void> {
    this.#roundsAhead += 1;
    this.#round = this.#round.then(async () => {
      const began = performance.now();
      this.#dueAt = Number.POSITIVE_INFINITY;
      try {
        if (!this.#isClosed) await this.#doRound();
      } catch (error) {
        // A deployment was removed meanwhile, or the engine takes no records now.
        if (!this.#isClosed && !(error instanceof HoldfastError)) this.#options.onDefect(error);
      }
      const now = performance.now();
      const restMs = Math.min(REST_MS_MAX, Math.max(REST_MS_MIN, (now - began) * REST_FACTOR));
      this.#dueAt = Math.min(this.#dueAt, now + restMs);
      this.#roundsAhead -= 1;
    });
    return this.#round;
  }

  async #doRound(): Promise<void> {
    const registered = this.#registeredNow();
    const hasChanged = registered !== this.#registered || this.#replaced.size > 0;
    this.#registered = registered;
    if (hasChanged) this.#staying.clear();
    if (hasChanged || this.#places.length > 0) this.#places = await placesWithoutCode(this.#engine);
    for (const deployment of Array.from(this.#replaced)) await this.#judgeOwn(deployment);
    await this.#moveUnstarted();
    await this.#takeOver();
    // After the moves, because an address that is off may take long to say so.
    if (hasChanged || performance.now() >= this.#askAt) {
      this.#askAt = performance.now() + ASK_MS_MIN;
      await Promise.all([this.#askOldDeployments(), this.#judgeUnfitAgain()]);
      const now = performance.now();
      if (hasChanged || this.#silent.size > 0) this.#quietSince = now;
      // Somebody may have asked meanwhile.
      if (this.#askAt > 0) this.#askAt = now + askAgainMs(now - this.#quietSince);
    }
    const hadProblem = this.#found !== undefined && this.problems().length > 0;
    this.#found = await this.#find(false);
    if (!hadProblem && !this.#isClosed)
      for (const problem of this.problems()) this.#options.onProblem?.(problem);
  }

  /** The next attempt of a sleeping invocation may be days away, and until then nobody would notice that its deployment is off. */
  async #askOldDeployments(): Promise<void> {
    const { tables } = this.#engine;
    const newest = new Set(Array.from(tables.services.values(), ({ deployment }) => deployment));
    // Attempts ask for the newest ones, unless those are in a process that does not run them.
    const needed = allDeployments(tables).filter(
      ({ id, url, live }) => live > 0 && (!newest.has(id) || url.startsWith(IN_PROCESS_SCHEME)),
    );
    const answers = await Promise.all(needed.map((row) => isSilent(this.#engine, row)));
    this.#silent = new Set(needed.filter((_, index) => answers[index]).map(({ id }) => id));
    this.#responding = new Set(needed.filter((_, index) => !answers[index]).map(({ id }) => id));
  }

  /** Lets replaced code judge the invocations that are bound to it, and resumes those that had stopped and fit now. */
  async #judgeOwn(deployment: string): Promise<void> {
    this.#replaced.delete(deployment);
    if ((this.#engine.tables.deployments.get(deployment)?.live ?? 0) === 0) return;
    // What is running shows by itself whether it fits.
    const filter = { deployment, status: ["suspended", "ready", "backing-off", "paused"] } as const;
    await moveInvocations(this.#engine, deployment, {
      filter,
      takes: (_row, verdict) => matchesJournal(verdict),
      ...this.#keepingVerdicts(deployment),
    });
  }

  /** A process can start with other code at the same address, and tell nobody. */
  async #judgeUnfitAgain(): Promise<void> {
    const { deployments, invocations } = this.#engine.tables;
    for (const [deployment, entries] of Map.groupBy(this.#unfit, ([, unfit]) => unfit.deployment)) {
      const ids: string[] = [];
      for (const [id] of entries) {
        await this.#engine.pause();
        const row = invocations.get(id);
        if (row?.deployment === deployment && row.status !== "completed") ids.push(id);
        else this.#unfit.delete(id);
      }
      const code = deployments.get(deployment);
      if (code !== undefined && !code.url.startsWith(IN_PROCESS_SCHEME) && ids.length > 0)
        await checkInvocations(this.#engine, code, { filter: { ids }, ...this.#keepingVerdicts(deployment) });
    }
  }

  /** The earlier code is gone, so nothing can show whether an error after the journal is new. These checks do not look ahead. */
  #keepingVerdicts(deployment: string): CheckOptions {
    return {
      isReplayOnly: true,
      isStopped: () => this.#isClosed,
      onVerdict: ({ id, verdict }) => {
        const commandCount = this.#isClosed
          ? 0
          : (this.#engine.tables.invocations.get(id)?.commandCount ?? 0);
        if (matchesJournal(verdict)) this.#unfit.delete(id);
        else if (verdict.kind === "stops")
          this.#unfit.set(id, { objection: verdict, deployment, commandCount });
      },
    };
  }

  /**
   * A call is pinned by its first attempt, even to a deployment that lacks its handler. If it has made no progress,
   * it moves to a release that has the handler. As for a queued call, the verdict does not matter.
   */
  async #moveUnstarted(): Promise<void> {
    const { tables } = this.#engine;
    for (const place of this.#places) {
      const to = moveTargetOf(tables, place);
      if (to === undefined || tables.deployments.get(place.deployment) === undefined) continue;
      await moveInvocations(this.#engine, to, {
        filter: place,
        isReplayOnly: true,
        // A rejected move would be proposed again in every round.
        isLeftOut: (row) => hasProgressed(row) || refuseDeployment(tables, to, row) !== undefined,
        isStopped: () => this.#isClosed || moveTargetOf(tables, place) !== to,
        takes: () => true,
        resumes: (row) => !isPausedByHand(row),
      });
    }
  }

  /** Moves invocations of older deployments to the newest one, for the handlers that have `versioning: "newest"` there. */
  async #takeOver(): Promise<void> {
    const { tables } = this.#engine;
    const [before, responding] = [this.#staying, this.#responding];
    this.#responding = new Set();
    const staying = new Map<string, Staying>();
    for (const [service, { deployment: to, manifest }] of Array.from(tables.services)) {
      const handlers = takingOver(manifest);
      if (handlers.length === 0) continue;
      const isLeftOut = ({ id, target, journalLength, deployment = "" }: Readonly<Invocation>): boolean => {
        const known = before.get(id);
        if (known?.journalLength === journalLength && !(known.isProvisional && responding.has(deployment)))
          staying.set(id, known);
        return staying.has(id) || !handlers.includes(target.handler);
      };
      for (const deployment of this.#olderOnes(service, to)) {
        await moveInvocations(this.#engine, to, {
          filter: { service, deployment },
          isLeftOut,
          isStopped: () => this.#isClosed || tables.service(service)?.deployment !== to,
          onVerdict: ({ id, journalLength, verdict }) => {
            if (verdict.kind === "goes-on" || verdict.cause === "unreachable") return;
            // A suspension shows what the invocation waits for, and does not change the journal.
            if (verdict.cause !== "no-baseline" || tables.invocations.get(id)?.status !== "running")
              staying.set(id, { journalLength, isProvisional: verdict.isProvisional === true });
          },
        });
      }
    }
    this.#staying = staying;
  }

  /** Other deployments than `newest` on which the service may have open invocations, also removed ones. */
  #olderOnes(service: string, newest: string): ReadonlySet<string> {
    const older = new Set([
      ...deploymentsOf(this.#engine.tables, service).flatMap(({ id, live }) => (live > 0 ? [id] : [])),
      ...this.#places.flatMap((place) => (place.service === service ? [place.deployment] : [])),
    ]);
    older.delete(newest);
    older.delete("");
    return older;
  }
}
