/** An engine on a test clock, with an incident watch and a receiver for its webhook. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { TestContext } from "node:test";

import { HOUR, MINUTE, type CompatibilityReport } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { Past } from "../../../admin/testing/shop-week/past.ts";
import type { ServerProblem } from "../../../base/server-problem.ts";
import { Alerts } from "../../alerts/alert-dispatcher.ts";
import { readAlertReceivers } from "../../alerts/receivers.ts";
import { IncidentWatch } from "../incident-watch.ts";

export const START = Date.parse("2030-01-07T09:00:00Z");
/**
 * `after` runs the periodic checks at full frequency only for this long at the start and end of a time jump, which is enough
 * to announce or close an incident. In between, it runs one check per hour. Otherwise, a simulated day would need 5,760
 * checks.
 */
const DENSE_MS = 10 * MINUTE;

export class WatchHarness {
  /** `taken` holds the alerts that the receiver has accepted. `status` is the HTTP status that the receiver returns. */
  readonly taken = [];
  status = 200;
  asked = 0;
  problems: ServerProblem[] = [];
  away = new Set<string>();
  unserved: CompatibilityReport | undefined;
  freeBytes = () => 1e12;
  /** A change takes effect with the next `release`. */
  alertsOnFirstFailure = false;
  past: Past;
  watch: IncidentWatch;
  alerts: Alerts;
  #url: string;
  #sparse = { from: 0, to: 0 };

  /** First-failure alerts are off unless requested, so that `taken` has only the alerts of the rule under test. */
  static async start(t: TestContext, services, { alertsOnFirstFailure = false } = {}): Promise<WatchHarness> {
    const harness = new WatchHarness();
    harness.alertsOnFirstFailure = alertsOnFirstFailure;
    const take = async (request, response) => {
      const body = JSON.parse(Buffer.concat(await request.toArray()).toString());
      harness.asked += 1;
      if (harness.status === 200) harness.taken.push(body);
      response.writeHead(harness.status, { connection: "close" }).end();
    };
    const receiver = createServer((request, response) => void take(request, response));
    await new Promise((listening) => receiver.listen(0, "127.0.0.1", listening));
    harness.#url = `http://127.0.0.1:${receiver.address().port}/secret-path`;
    harness.past = new Past(START, () => ({ freeBytes: harness.freeBytes(), usedBytes: 0 }));
    t.after(async () => {
      await harness.#stop();
      await harness.past.close();
      receiver.close();
    });
    await harness.release("first", services);
    return harness;
  }

  /** Restarts the engine with this code. */
  async release(name: string, services): Promise<void> {
    await this.#stop();
    await this.past.release(name, services);
    const { engine, history } = this.past;
    const consoleUrl = "https://ops.example/holdfast/";
    const receivers = readAlertReceivers(this.#url, []);
    this.alerts = new Alerts(engine, {
      receivers,
      consoleUrl,
      clock: engine.clock,
      onInternalError: assert.ifError,
    });
    this.watch = new IncidentWatch(engine, {
      clock: { after: (ms, wake) => engine.clock.after(this.#untilNextCheck(ms), wake) },
      history,
      problems: () => [...this.problems, ...this.alerts.problems()],
      unserved: () => ({ away: this.away, report: this.unserved }),
      alertsOnFirstFailure: this.alertsOnFirstFailure,
      consoleUrl,
      alerts: this.alerts,
      onInternalError: (error) => {
        throw error;
      },
    });
  }

  /** Stops the engine for `ms`, and restarts it. */
  async outage(ms: number, name: string, services): Promise<void> {
    await this.#stop();
    await this.past.close();
    const end = this.past.clock.now() + ms;
    while (this.past.clock.step(end));
    await this.release(name, services);
  }

  /**
   * Advances the clock, and returns a fresh incident report. Any permanent failure opens an incident of the kind "failed", so the
   * open ones of that kind are in `failed` instead of `open`.
   */
  async after(minutes: number) {
    const start = this.past.clock.now();
    const end = start + minutes * MINUTE;
    this.#sparse = { from: start + DENSE_MS, to: end - DENSE_MS };
    await this.past.advanceTo(end);
    await this.past.engine.checkpoint();
    // A check that started before the checkpoint may still be running, and the watch reuses its result for a while
    // afterward.
    await this.watch.report();
    await this.past.advanceTo(this.past.clock.now() + 6_001);
    await this.watch.report();
    await this.past.advanceTo(this.past.clock.now() + 6_001);
    const report = await this.watch.report();
    const { failed = [], open = [] } = Object.groupBy(report.open, ({ kind }) =>
      kind === "failed" ? kind : "open",
    );
    return { ...report, open, failed, healed: report.healed.filter(({ kind }) => kind !== "failed") };
  }

  /** Advances the clock, and returns "kind severity" for each open incident. */
  async kindsAfter(minutes: number): Promise<string[]> {
    return (await this.after(minutes)).open.map(({ kind, severity }) => `${kind} ${severity}`);
  }

  acknowledge(id: string, request = {}) {
    return this.watch.setAcknowledgement(id, request, () => []);
  }

  unacknowledge(id: string) {
    return this.watch.setAcknowledgement(id, undefined, () => []);
  }

  /** A step function that takes this long on the test clock. */
  takes(ms: number): Promise<void> {
    return new Promise((done) => void this.past.clock.after(ms, done));
  }

  async setRule(pattern: string, limits): Promise<void> {
    const rule = { description: "", disabled: false, ...limits };
    await this.past.engine.propose({
      kind: "change-limit-rules",
      changes: [{ pattern, rule, expectedVersion: -1 }],
    });
  }

  /** Waits until `count` alerts have arrived, and returns them as strings such as "began failing page". */
  async sent(count: number): Promise<string[]> {
    await until(async () => {
      if (this.taken.length < count) await this.past.advanceTo(this.past.clock.now() + 5_000);
      return this.taken.length >= count;
    }, `${count} messages`);
    return this.taken.map(({ event, kind, severity }) => `${event} ${kind} ${severity}`);
  }

  #untilNextCheck(ms: number): number {
    const [now, { from, to }] = [this.past.clock.now(), this.#sparse];
    return now < from ? ms : Math.max(ms, Math.min(HOUR, to - now));
  }

  async #stop(): Promise<void> {
    this.watch?.close();
    await this.alerts?.close();
  }
}
