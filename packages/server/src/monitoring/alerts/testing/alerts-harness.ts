/** Runs `Alerts` on a virtual clock, with in-memory documents that survive a restart. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";

import { documentRowKey } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { VirtualClock } from "../../../base/virtual-clock.ts";
import { Alerts } from "../alert-dispatcher.ts";
import type { Alert } from "../alert.ts";
import { readAlertReceivers, type AlertReceiver } from "../receivers.ts";

export function alertOf(
  incident: string,
  event: Alert["event"] = "began",
  fields: Partial<Alert> = {},
): Alert {
  return {
    id: `${incident}-${event}`,
    event,
    incident,
    kind: "failing",
    severity: "page",
    service: "billing",
    calls: 3,
    since: "2030-01-07T09:00:00.000Z",
    url: `https://ops.example/#/incidents/${incident}`,
    lines: ["Urgent: billing/charge is failing", "3 calls are affected"],
    ...fields,
  };
}

export function receiversOf(...entries: string[]): AlertReceiver[] {
  return readAlertReceivers("", entries);
}

export class AlertsHarness {
  readonly clock = new VirtualClock(Date.parse("2030-01-07T09:00:00Z"));
  /** The stored documents, by row key. */
  readonly documents = new Map<string, string>();
  /** The open incidents, by id. */
  readonly open = new Map<string, Alert>();
  alerts: Alerts;
  isDiskFull = false;
  timeoutMs = 10_000;
  whenActive = (act: () => void): void => act();

  constructor(t: TestContext) {
    t.after(() => this.alerts?.close());
  }

  /** Starts or restarts with these entries of `incidents.receivers`. */
  async start(...entries: string[]): Promise<this> {
    await this.alerts?.close();
    this.alerts = new Alerts(this.#engine(), {
      receivers: receiversOf(...entries),
      consoleUrl: "https://ops.example/",
      clock: this.clock,
      timeoutMs: this.timeoutMs,
      whenActive: this.whenActive,
      onInternalError: assert.ifError,
    });
    return this;
  }

  /** Like `start`, but discards the writes made during shutdown. */
  async crashAndStart(...entries: string[]): Promise<void> {
    const stored = new Map(this.documents);
    await this.alerts.close();
    this.documents.clear();
    for (const [key, text] of stored) this.documents.set(key, text);
    await this.start(...entries);
  }

  update(...events: Alert[]): void {
    for (const alert of events) {
      if (alert.event === "healed") this.open.delete(alert.incident);
      else this.open.set(alert.incident, { ...alert, id: `${alert.incident}-began`, event: "began" });
    }
    this.alerts.update({
      events,
      open: Array.from(this.open.values(), (alert) => [alert] as const),
      changes: [],
    });
  }

  /** The keys of the stored threads. */
  threads(): string[] {
    return [...this.documents.keys()].filter((key) => key.startsWith(documentRowKey("alerts/")));
  }

  /** Waits until a retry is scheduled, and returns its delay in milliseconds. */
  async retryDelay(): Promise<number> {
    await until(() => this.clock.nextAlarm() < Infinity, "a retry");
    return this.clock.nextAlarm() - this.clock.now();
  }

  /** Advances the clock from one retry to the next until the condition holds. */
  async retryUntil(condition: () => unknown): Promise<void> {
    await until(() => {
      if (condition()) return true;
      if (this.clock.nextAlarm() < Infinity) this.clock.step(this.clock.nextAlarm());
      return false;
    });
  }

  async problem(): Promise<string> {
    await this.retryUntil(() => this.alerts.problems().length > 0);
    return this.alerts.problems()[0].message;
  }

  #engine() {
    const { documents } = this;
    const scan = (from: string, to: string) =>
      [...documents].filter(([key]) => key >= from && key < to).map(([key, text]) => [key, { text }]);
    const get = (key: string) => (documents.has(key) ? { text: documents.get(key) } : undefined);
    return {
      tables: { documents: { scan, get } },
      submit: (_body, _done, _urgency, changes) => {
        if (this.isDiskFull) throw new HoldfastError("disk-full");
        for (const { key, text } of changes) {
          if (text === undefined) documents.delete(documentRowKey(key));
          else documents.set(documentRowKey(key), text);
        }
      },
      whenDurable: (notify, reject) => (this.isDiskFull ? reject(new HoldfastError("disk-full")) : notify()),
    };
  }
}
