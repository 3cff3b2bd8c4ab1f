/** A provider that rejects every request until its outage ends, and lists the requests that it has served. */
import { TerminalError } from "@holdfast/sdk";

import { createTestEngine } from "../test-engine.ts";

export class Outage {
  readonly done: string[] = [];
  #isOver = false;

  end() {
    this.#isOver = true;
  }

  /** Runs a step that fails permanently during the outage. */
  step(ctx, request: string) {
    return ctx.run("request", () => {
      if (!this.#isOver) throw new TerminalError("unavailable");
      this.done.push(request);
    });
  }

  retryable(request: string) {
    if (!this.#isOver) throw new Error("unavailable");
    this.done.push(request);
  }

  /** Starts a test engine. `send` lets the invocation run for a second, and returns its ID. */
  async start(t, services, settings = {}) {
    const engine = await createTestEngine({ services, settings, log: () => {} });
    t.after(() => engine.close());
    const send = async (ref, ...args): Promise<string> => {
      const { invocationId } = await engine.send(ref, ...args);
      await engine.advance("1s");
      return invocationId;
    };
    return { engine, send };
  }
}
