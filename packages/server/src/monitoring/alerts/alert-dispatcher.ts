/**
 * Sends alerts about incidents to every configured receiver. Each receiver has its own stored queue and sender, so a
 * receiver that is down does not delay the others.
 *
 * Every update also reconciles the queues with the open incidents. A newly added receiver is therefore notified of them, and
 * an alert whose incident has disappeared is closed.
 */

import { randomUUID } from "node:crypto";

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError, type AlertTestReport, type HealthInfo } from "@holdfast/protocol";

import { toIso } from "../../base/index.ts";
import type { AlertQueue } from "./alert-queue.ts";
import { AlertSender, type AlertSenderOptions } from "./alert-sender.ts";
import { type AlertStoreEngine, AlertStore, type LegacyAlertState } from "./alert-store.ts";
import type { Alert } from "./alert.ts";
import { openAlertQueues, type RemovedAlertReceiver } from "./receiver-queues.ts";
import { DEFAULT_ALERT_RECEIVER, type AlertReceiver } from "./receivers.ts";

export type AlertDispatcherOptions = AlertSenderOptions & {
  readonly receivers: readonly AlertReceiver[];
  readonly consoleUrl: string;
  /** Delays the delivery of the stored alerts. See `EngineAccess.whenActive`. */
  readonly whenActive?: (act: () => void) => void;
};

export type AlertChangeSet = {
  /** The events since the previous update. */
  readonly events: readonly Alert[];
  /** For each unresolved incident, the alerts that bring a new receiver up to date, starting with "began". */
  readonly open: ReadonlyArray<readonly [Alert, ...Alert[]]>;
  /** Document changes to store in the same record as the alerts, so that a crash keeps both or neither. */
  readonly changes: readonly DocumentChange[];
};

export class Alerts {
  readonly #options: AlertDispatcherOptions;
  readonly #store: AlertStore;
  readonly #senders: readonly AlertSender[];
  readonly #removed: readonly RemovedAlertReceiver[];
  #legacy: LegacyAlertState;

  constructor(engine: AlertStoreEngine, options: AlertDispatcherOptions) {
    this.#options = options;
    this.#store = new AlertStore(engine);
    const { configured, removed } = openAlertQueues(this.#store, options.receivers, options.clock.now());
    this.#senders = configured.map(
      ([receiver, queue]) => new AlertSender(receiver, queue, this.#store, options),
    );
    this.#removed = removed;
    this.#legacy = this.#store.readLegacy();
    this.#takeOverLegacyQueue();
    (options.whenActive ?? ((act) => act()))(() => this.#flushAndSend());
  }

  update({ events, open, changes }: AlertChangeSet): void {
    const began = open.map(([alert]) => alert);
    this.#trackLegacyIncidents(events, began);
    const known = new Set(began.map(({ incident }) => incident));
    for (const { queue, testing } of this.#senders) {
      for (const alert of events) queue.offer(alert);
      // Do not announce an incident that has `healedAt`. Its problem has stopped, and it will be resolved shortly.
      for (const alerts of open)
        if (!queue.has(alerts[0].incident) && alerts[0].healedAt === undefined)
          for (const alert of alerts) queue.offer(alert);
      closeUnknown(queue, (incident) => known.has(incident) || testing.has(incident));
    }
    for (const removed of this.#removed) {
      for (const alert of events) removed.queue.offer(alert);
      removed.expire(this.#options.clock.now());
    }
    this.#flushAndSend(changes);
  }

  /** Sets the function that is called when a receiver has accepted an alert about an incident. */
  onDelivered(listener: (alert: Alert, receiver: string) => void): void {
    for (const sender of this.#senders) sender.onDelivered = (alert) => listener(alert, sender.receiver.name);
  }

  /** Returns the names of the receivers that `test` would use. Throws `not-found` if there are none. */
  select(name: string | undefined): string[] {
    const names = this.#senders.map(({ receiver }) => receiver.name);
    if (names.length === 0) {
      const hint =
        "Set incidents.receivers or incidents.webhook, and restart the server. See docs/operations/alerts.md.";
      throw new HoldfastError("not-found", {}, { message: "No alert receiver is configured", hint });
    }
    if (name === undefined || names.includes(name)) return name === undefined ? names : [name];
    const hint = `Configured receivers: ${names.join(", ")}.`;
    throw new HoldfastError("not-found", {}, { message: "No alert receiver has that name", hint });
  }

  async test(names: readonly string[]): Promise<AlertTestReport> {
    const incident = `test_${randomUUID()}`;
    const alert: Alert = {
      id: `${incident}-test`,
      event: "test",
      incident,
      kind: "test",
      severity: "note",
      calls: 0,
      since: toIso(this.#options.clock.now()),
      url: this.#options.consoleUrl,
      lines: [
        "Test alert from Holdfast",
        "An operator sent this alert to verify delivery. No action is needed.",
      ],
    };
    const senders = this.#senders.filter(({ receiver }) => names.includes(receiver.name));
    const results = await Promise.all(senders.map((sender) => sender.test(alert)));
    return { accepted: results.every(({ accepted }) => accepted), results };
  }

  problems(): HealthInfo["problems"] {
    const [unreadable] = this.#store.unreadable.values();
    return [
      ...this.#senders.flatMap((sender) => sender.problems()),
      ...this.#removed.flatMap((removed) => removed.problems(this.#options.clock.now())),
      ...(unreadable === undefined ? [] : [{ code: "alerts-unreadable", message: unreadable.message }]),
    ];
  }

  /** Call before the engine closes. */
  async close(): Promise<void> {
    await Promise.all(this.#senders.map((sender) => sender.close()));
    this.#store.flush();
  }

  #flushAndSend(changes: readonly DocumentChange[] = []): void {
    this.#store.flush(changes);
    for (const sender of this.#senders) sender.wake();
  }

  #defaultQueue(): AlertQueue | undefined {
    return this.#senders.find(({ receiver }) => receiver.name === DEFAULT_ALERT_RECEIVER)?.queue;
  }

  /**
   * Migrates the alert queue stored by release 0.3 to the `incidents.webhook` receiver, or to all receivers if that
   * setting was removed.
   */
  #takeOverLegacyQueue(): void {
    if (this.#legacy.queue.length === 0 || this.#senders.length === 0) return;
    const own = this.#defaultQueue();
    for (const queue of own === undefined ? this.#senders.map((sender) => sender.queue) : [own]) {
      for (const alert of this.#legacy.queue) {
        if (alert.event !== "began" && queue.wants(alert)) queue.track(alert);
        queue.offer(alert);
      }
    }
    this.#legacy = { ...this.#legacy, queue: [] };
    this.#store.putLegacy(this.#legacy);
  }

  /**
   * Release 0.3 already announced the incidents that began before the first update. Tracks them so that they are resolved,
   * but not announced again.
   */
  #trackLegacyIncidents(events: readonly Alert[], open: readonly Alert[]): void {
    if (this.#legacy.isMigrated || events.length + open.length === 0) return;
    const isNew = ({ incident }: Alert): boolean =>
      events.some((alert) => alert.incident === incident && alert.event === "began");
    for (const alert of [...open, ...events]) if (!isNew(alert)) this.#defaultQueue()?.track(alert);
    this.#legacy = { ...this.#legacy, isMigrated: true };
    this.#store.putLegacy(this.#legacy);
  }
}

/**
 * Closes the alerts of incidents that the server no longer tracks. The closing alert does not claim that the problem is
 * fixed.
 */
function closeUnknown(queue: AlertQueue, isKnown: (incident: string) => boolean): void {
  for (const { latest } of queue.threads()) {
    const { incident } = latest;
    if (isKnown(incident)) continue;
    const lines = [
      `Closed: this server no longer tracks incident ${incident}`,
      `The last alert was: ${latest.lines[0]}`,
      "If the problem persists, it is reported as a new incident",
    ];
    queue.offer({ ...latest, id: `${incident}-healed`, event: "healed", lines });
  }
}
