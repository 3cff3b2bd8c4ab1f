/**
 * Replays the work that restarts keep. The restarts of one request or bulk action share an instance, and with it the connections,
 * the results, and the knowledge that a deployment does not respond.
 */
import { usesRestateSdk, type DeploymentRow, type Tables } from "@holdfast/engine";
import { manifestReplayFinding, type Verdict } from "@holdfast/protocol";

import type { EngineAccess, ReplayChecker } from "../../../runtime/index.ts";
import { wasCodeReplacedSince } from "../check/replay-baselines.ts";
import { runYielding } from "../journal/cooperative-work.ts";
import { isEndpointDown } from "../registry/deployment-lookup.ts";
import {
  isKeptWorkEdited,
  keptParts,
  keptWorkReplayInput,
  type KeptPart,
  type KeptWork,
} from "./kept-work.ts";

/**
 * - `incompatible`: the restart would certainly stop.
 * - `differs`: the code differs after the copied part, where a replay cannot distinguish a new step from a renamed one.
 * - `unsupported`: the SDK cannot run the check.
 * - `unreachable`, `unknown`: the deployment gave no verdict, or an inconclusive one.
 */
export type ReplayResult =
  | { readonly kind: "compatible" | "not-needed"; readonly reason?: undefined }
  | {
      readonly kind: "incompatible" | "differs" | "unsupported" | "unreachable" | "unknown";
      readonly reason: string;
    };

const COMPATIBLE: ReplayResult = { kind: "compatible" };
const UNREACHABLE: ReplayResult = { kind: "unreachable", reason: "it did not respond" };
/** The maximum number of results that an instance remembers. A larger action replays for its plan and again for its restarts. */
const RESULTS_MAX = 20_000;
/** The number of instances that a partition retains for later parts of their requests. */
const SHARED_MAX = 8;
/** After waiting in vain, checks skip the deployment for this multiple of the wait. That bounds their share of a bulk action. */
const BACKOFF_FACTOR = 10;

const shared = new WeakMap<Tables, Map<string, RestartReplays>>();

export class RestartReplays {
  readonly #engine: EngineAccess;
  readonly #checkers = new Map<string, ReplayChecker>();
  readonly #results = new Map<string, Promise<ReplayResult>>();
  readonly #skippedUntil = new Map<string, number>();
  readonly #probes = new Map<string, Promise<boolean>>();
  #users = 0;
  #id: string | undefined;

  constructor(engine: EngineAccess, id?: string) {
    [this.#engine, this.#id] = [engine, id];
  }

  /** Returns this partition's instance for a bulk action, or for a request that another partition leads. An older server sends no ID. */
  static shared(engine: EngineAccess, id: string | undefined): RestartReplays {
    if (id === undefined) return new RestartReplays(engine);
    const all = shared.get(engine.tables) ?? new Map<string, RestartReplays>();
    const replays = all.get(id) ?? new RestartReplays(engine, id);
    all.delete(id);
    shared.set(engine.tables, all.set(id, replays));
    for (const oldest of all.keys()) if (all.size > SHARED_MAX) all.delete(oldest);
    return replays;
  }

  get id(): string {
    return (this.#id ??= this.#engine.deploymentId());
  }

  /** Keeps the connections open while `use` runs. Call `check` only during such a call. */
  async whileOpen<Result>(use: () => Promise<Result>): Promise<Result> {
    this.#users += 1;
    try {
      return await use();
    } finally {
      if (--this.#users === 0) for (const id of this.#checkers.keys()) this.#close(id);
    }
  }

  /** A result that is already known arrives without a pause, so a plan that is repeated after a conflict stays current. */
  async check(work: KeptWork, deployment: string): Promise<ReplayResult> {
    const { tables } = this.#engine;
    const { row, record, lastMatched } = work;
    const code = tables.deployments.get(deployment);
    if (code === undefined) return { kind: "incompatible", reason: "it was removed" };
    const { service, handler, kind } = row.target;
    const subject = { service, handler, kind, usesRestateSdk: usesRestateSdk(row) };
    const finding = manifestReplayFinding(code.manifest, subject);
    if (finding?.kind === "stops" && record !== undefined)
      return { kind: "incompatible", reason: finding.reason };
    if (keptParts(work).length === 0) return { kind: "not-needed" };
    if (finding !== undefined) return { kind: "unsupported", reason: finding.reason };
    const point = `${deployment} ${code.revisions[service]} ${record?.fromCommand} ${lastMatched}`;
    const key = `${point} ${row.id} ${row.createdAt} ${record?.carryOver?.dropped.length}`;
    return this.#results.get(key) ?? this.#remember(key, this.#replay(work, code));
  }

  /** For a deployment that cannot run a check. It is probed once. */
  isDown(deployment: string): Promise<boolean> {
    const code = this.#engine.tables.deployments.get(deployment);
    if (code === undefined || this.#engine.isPassive) return Promise.resolve(true);
    const probe = this.#probes.get(deployment) ?? isEndpointDown(this.#engine, code);
    this.#probes.set(deployment, probe);
    return probe;
  }

  async #remember(key: string, result: Promise<ReplayResult>): Promise<ReplayResult> {
    const results = this.#results.set(key, result);
    if (results.size > RESULTS_MAX) results.delete(results.keys().next().value as string);
    const { kind } = await result.catch(() => UNREACHABLE);
    if (kind === "unreachable") results.delete(key);
    return result;
  }

  async #replay(work: KeptWork, code: Readonly<DeploymentRow>): Promise<ReplayResult> {
    const engine = this.#engine;
    let copied: Verdict | undefined;
    for (const part of keptParts(work)) {
      if (engine.isPassive || engine.now() < (this.#skippedUntil.get(code.id) ?? 0)) return UNREACHABLE;
      const input = await runYielding(engine, () =>
        keptWorkReplayInput(engine.tables, work, part, engine.now()),
      );
      if (input === undefined) return { kind: "unknown", reason: "its journal could not be read" };
      const checker = this.#checkers.get(code.id) ?? engine.openReplayChecker(code);
      this.#checkers.set(code.id, checker);
      await checker.whenReady();
      if (this.#checkers.get(code.id) !== checker) return UNREACHABLE;
      const startedAt = engine.now();
      const verdict = await checker.check({ ...input.start, deployment: code.id }, input.journal);
      const result = resultOf(verdict, work, part);
      // A checker that has failed sends no further checks.
      if (result === UNREACHABLE && this.#checkers.get(code.id) === checker) {
        this.#skippedUntil.set(code.id, engine.now() + BACKOFF_FACTOR * (engine.now() - startedAt));
        this.#close(code.id);
      }
      if (result !== COMPATIBLE) return result;
      if (part === "matched") return compareVersionGuards(copied, verdict);
      copied = verdict;
    }
    return COMPATIBLE;
  }

  #close(deployment: string): void {
    this.#checkers.get(deployment)?.close();
    this.#checkers.delete(deployment);
  }
}

/** Returns true if, according to the registrations, the restart replays an unedited journal on the code that recorded it. */
export function isOriginalCode(tables: Tables, work: KeptWork, deployment: string): boolean {
  const { recordedOn, target, createdAt } = work.row;
  return (
    work.row.deployment === deployment &&
    (recordedOn === "" || recordedOn === deployment) &&
    !isKeptWorkEdited(work) &&
    !wasCodeReplacedSince(tables, target.service, deployment, createdAt)
  );
}

/** `ctx.since` is false only while recorded commands follow. After the copied part, the restart takes the new path instead. */
function compareVersionGuards(copied: Verdict | undefined, matched: Verdict): ReplayResult {
  const inCopy = new Map(copied?.since);
  const [name] = matched.since?.find(([each, isNew]) => !isNew && inCopy.get(each) !== false) ?? [];
  return name === undefined
    ? COMPATIBLE
    : { kind: "differs", reason: `the restart takes the new path of ctx.since(${JSON.stringify(name)})` };
}

function resultOf(verdict: Verdict, work: KeptWork, part: KeptPart): ReplayResult {
  if (verdict.kind === "goes-on") return COMPATIBLE;
  const { kind, cause, reason, outlook } = verdict;
  if (cause === "unreachable") return UNREACHABLE;
  // These findings concern what follows the kept work. A schema can reject a kept value after the last command.
  const hasReplayed =
    outlook !== undefined || (kind === "cannot-tell" && (cause === "stored-data" || cause === "other-wait"));
  if (hasReplayed && cause !== "schema") return COMPATIBLE;
  // An error outside a step can be temporary, and a missing key can be restored. The restart then continues.
  if (kind === "cannot-tell" || cause === "throws" || cause === "unreadable")
    return { kind: "unknown", reason };
  if (part === "copied") return { kind: "incompatible", reason };
  // The planner has its own questions about the commands that contain an edited value.
  return cause === "other-arguments" && isKeptWorkEdited(work) ? COMPATIBLE : { kind: "differs", reason };
}
