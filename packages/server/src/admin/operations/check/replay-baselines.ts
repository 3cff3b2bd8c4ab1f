/** Runs replay checks on the current code of invocations, to determine what they would do if nothing changed. */

import { releaseHistory, type Tables } from "@holdfast/engine";
import {
  toReplayBaseline,
  manifestReplayFinding,
  type ReplayBaseline,
  type Verdict,
} from "@holdfast/protocol";

import type { EngineAccess, ReplayChecker } from "../../../runtime/index.ts";
import { runReplayCheckWithEvents, type ReplayCase, type ReplayInput } from "./replay-cases.ts";

export class ReplayBaselines {
  readonly #engine: EngineAccess;
  readonly #checkers = new Map<string, ReplayChecker>();

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  /** Resolves with undefined if there is no current code, or if that code cannot look ahead. Never rejects. */
  async of(replayCase: ReplayCase, input: ReplayInput): Promise<ReplayBaseline | undefined> {
    const { current, subject } = replayCase;
    const code = this.#engine.tables.deployments.get(current ?? "");
    if (code === undefined) return current === undefined ? undefined : "unreachable";
    const known = manifestReplayFinding(code.manifest, subject);
    if (known !== undefined) return toReplayBaseline(known);
    const checker = this.#checkers.get(code.id) ?? this.#engine.openReplayChecker(code);
    this.#checkers.set(code.id, checker);
    return this.from(replayCase, await runReplayCheckWithEvents(checker, input, code.id));
  }

  /** Extracts the baseline from a verdict of the current code. */
  from({ subject, current, createdAt }: ReplayCase, verdict: Verdict): ReplayBaseline | undefined {
    const { outlook } = verdict;
    if (
      outlook === undefined ||
      !wasCodeReplacedSince(this.#engine.tables, subject.service, current, createdAt)
    )
      return toReplayBaseline(verdict);
    return { ...outlook, isReplacement: true };
  }

  /** Resolves when every deployment can accept another replay check. */
  async whenReady(): Promise<void> {
    for (const checker of this.#checkers.values()) await checker.whenReady();
  }

  close(): void {
    for (const checker of this.#checkers.values()) checker.close();
  }
}

/** Returns true if other code has been registered at the deployment's address since the time `at`. */
export function wasCodeReplacedSince(
  tables: Tables,
  service: string,
  current: string | undefined,
  at: number,
): boolean {
  const releases = releaseHistory(tables, service)?.releases ?? [];
  const [, ...replacements] = releases.filter(({ deployment }) => deployment === current);
  return replacements.some(({ registeredAt }) => registeredAt >= at);
}
