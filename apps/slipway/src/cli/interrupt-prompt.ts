import { createInterface } from "node:readline/promises";

import type { ProgressView } from "../text/progress-view.ts";
import type { CommandContext } from "./command-context.ts";

export interface InterruptOptions {
  readonly context: CommandContext;
  readonly view: ProgressView;
  readonly deployment: string;
  /** Stops watching. The deployment continues. */
  readonly leave: () => void;
}

/**
 * Handles Ctrl-C while watching a deployment. Asks whether to cancel the deployment or only stop watching. Without a
 * terminal, or on a second Ctrl-C, stops watching.
 */
export function promptOnInterrupt({ context, view, deployment, leave }: InterruptOptions): { close(): void } {
  const { input, terminal } = context.caller;
  const asking = new AbortController();
  let isAsking = false;
  const ask = async (): Promise<void> => {
    const lines = createInterface({ input, output: process.stdout });
    lines.once("SIGINT", leave);
    view.hold();
    try {
      const question = `\n  Cancel ${deployment}? [y] yes  [n] no, stop watching  [Enter] keep watching: `;
      const reply = (await lines.question(question, { signal: asking.signal })).trim().toLowerCase();
      if (reply.startsWith("y")) await context.client.cancel(deployment);
      else if (reply.startsWith("n")) leave();
    } finally {
      lines.close();
      view.goOn();
    }
  };
  const onInterrupt = (): void => {
    if (terminal.keys === undefined || isAsking) {
      leave();
      return;
    }
    isAsking = true;
    ask()
      // If the deployment finishes first, the prompt is aborted and there is nothing to report here. Any other error means
      // that Slipway has stopped.
      .catch((error: unknown) => asking.signal.aborted || view.print(`  Failed to cancel: ${String(error)}`))
      .finally(() => (isAsking = false));
  };
  process.on("SIGINT", onInterrupt);
  return {
    close: () => {
      asking.abort();
      process.off("SIGINT", onInterrupt);
    },
  };
}
