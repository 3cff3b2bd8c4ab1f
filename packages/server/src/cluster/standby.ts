/** Adapts an engine to the `StandbyEngine` interface that a cluster member controls. */

import type { Engine } from "../runtime/index.ts";
import type { StandbyEngine } from "./member.ts";

export type StandbyOptions = Pick<
  StandbyEngine,
  "electionDelayMs" | "prepareToResign" | "onExpired" | "onResumed"
> & {
  readonly engine: Engine;
  /** Resolves when the engine has failed and cannot continue. */
  readonly failed: Promise<Error>;
  /** The resources to close after the engine. */
  readonly opened: AsyncDisposableStack;
  /** See `Engine.start`. */
  readonly loadEndpoints?: Parameters<Engine["start"]>[1];
  /** Called after each batch of another server has been applied. */
  readonly onFollowed?: () => void;
  /** Called when this server takes over from a leader that did not resign. */
  readonly onLeaderCrashed?: () => void;
  /** Called once the engine leads and may accept callers. */
  readonly serve: () => Promise<void> | void;
  readonly stopServing: () => void;
};

export function createStandby({
  engine,
  failed,
  opened,
  loadEndpoints,
  onFollowed,
  onLeaderCrashed,
  serve,
  stopServing,
  electionDelayMs,
  prepareToResign,
  onExpired,
  onResumed,
}: StandbyOptions): StandbyEngine {
  return {
    follow: (batch) => {
      engine.follow(batch);
      onFollowed?.();
    },
    beat: () => engine.beat(),
    electionDelayMs,
    prepareToResign,
    onExpired,
    onResumed,
    failed,
    lead: async (hasCrashed) => {
      if (hasCrashed) onLeaderCrashed?.();
      await engine.start(hasCrashed, loadEndpoints);
      await serve();
    },
    close: async () => {
      stopServing();
      await engine.close();
      await opened.disposeAsync();
    },
    abandon: async () => {
      stopServing();
      engine.dismiss();
      await opened.disposeAsync();
    },
  };
}
