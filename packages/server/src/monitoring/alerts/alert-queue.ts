/**
 * The alert queue of one receiver. It groups the alerts into one thread per incident, and performs no I/O.
 *
 * Invariant: if the receiver may have been notified of an incident, the queue keeps that incident's thread until the
 * receiver has responded to the resolution alert. This applies to incidents that are marked as delivered, the incident of
 * the first queued alert, and the incident of the alert in flight.
 */

import type { AlertThread } from "./alert-store.ts";
import type { Alert } from "./alert.ts";
import type { AlertReceiver } from "./receivers.ts";

/**
 * Above this number of alerts, the queue drops the oldest incidents that were opened and resolved before the receiver was
 * notified.
 */
export const QUEUED_ALERTS_MAX = 200;

/** Persists a thread. `thread` is undefined if the thread was removed. */
export type SaveAlertThreadFn = (incident: string, thread: AlertThread | undefined) => void;
export type AlertQueueReceiver = Pick<AlertReceiver, "name" | "format" | "severity">;

export class AlertQueue {
  readonly #owner: AlertQueueReceiver;
  readonly #save: SaveAlertThreadFn;
  /** Keyed by incident ID. */
  readonly #threads = new Map<string, AlertThread>();
  #lastOrder = 0;
  /** The number of incidents dropped since the queue was last empty. */
  dropped = 0;
  /** The alert that is being sent. The sender sets this field. The queue never drops this alert's thread. */
  inFlight: Alert | undefined;

  constructor(owner: AlertQueueReceiver, threads: readonly AlertThread[], save: SaveAlertThreadFn) {
    this.#owner = owner;
    this.#save = save;
    for (const thread of threads) {
      this.#threads.set(thread.latest.incident, thread);
      this.#lastOrder = Math.max(this.#lastOrder, thread.pending.at(-1)?.order ?? 0);
    }
  }

  get length(): number {
    return this.threads().reduce((sum, { pending }) => sum + pending.length, 0);
  }

  threads(): AlertThread[] {
    return [...this.#threads.values()];
  }

  first(): Alert | undefined {
    return this.#waiting()[0]?.pending[0]?.alert;
  }

  /** All pending alerts, oldest first. */
  alerts(): Alert[] {
    return this.threads()
      .flatMap(({ pending }) => pending)
      .toSorted((a, b) => a.order - b.order)
      .map(({ alert }) => alert);
  }

  /** Queues an alert if it is new to this receiver. The severity filter only applies to the first alert of an incident. */
  offer(alert: Alert): void {
    const { event, incident } = alert;
    const latest = this.#threads.get(incident)?.latest;
    // A resolved incident can be reopened while its resolution is still queued.
    if (latest !== undefined && latest.event !== "healed") {
      if (event !== "began" && latest.id !== alert.id) this.append(alert);
    } else if ((event === "began" || event === "worsened") && this.wants(alert)) {
      this.append(toOpeningAlert(alert));
    }
  }

  wants({ severity, receiver }: Alert): boolean {
    const { name, severity: lowest } = this.#owner;
    return receiver !== name && lowest !== "none" && (lowest === "ticket" || severity === "page");
  }

  has(incident: string): boolean {
    return this.#threads.has(incident);
  }

  /**
   * Records that the receiver may already have been notified of an incident, although no alert for it passed through this
   * queue.
   */
  track(alert: Alert): void {
    if (!this.has(alert.incident)) this.#put(alert.incident, this.#newThread(toOpeningAlert(alert), true));
  }

  forget(incident: string): void {
    this.#put(incident, undefined);
  }

  append(alert: Alert): void {
    const thread = this.#threads.get(alert.incident) ?? this.#newThread(alert, false);
    // Replace earlier alerts for the same event, so that repeated acknowledgements do not grow a thread without bound. Keep
    // the first alert and the alert in flight, because the receiver may already have them.
    const retained = thread.pending.filter(
      (entry, index) => index === 0 || entry.alert === this.inFlight || entry.alert.event !== alert.event,
    );
    const pending = [...retained, { order: ++this.#lastOrder, alert }];
    this.#put(alert.incident, { ...thread, latest: alert, pending });
    if (alert.event === "healed") this.#dropOldest();
  }

  /**
   * Removes an alert that the receiver has accepted or permanently rejected. If the alert was accepted or is a resolution,
   * also removes and returns the earlier alerts of its incident, which are now out of date.
   */
  complete(alert: Alert, isAccepted: boolean): Alert[] {
    const thread = this.#threads.get(alert.incident);
    if (thread === undefined) return [];
    const isResolution = alert.event === "healed";
    const position = thread.pending.findIndex((entry) => entry.alert === alert);
    const outdated = thread.pending.filter((_, index) => (isAccepted || isResolution) && index < position);
    const pending = thread.pending.filter((entry) => entry.alert !== alert && !outdated.includes(entry));
    const isDelivered = !isResolution && (thread.isDelivered || isAccepted);
    if (isResolution && pending.length === 0) this.forget(alert.incident);
    else this.#put(alert.incident, { ...thread, pending, isDelivered });
    if (this.length === 0) this.dropped = 0;
    return outdated.map((entry) => entry.alert);
  }

  #newThread(latest: Alert, isDelivered: boolean): AlertThread {
    return { receiver: this.#owner.name, format: this.#owner.format, latest, isDelivered, pending: [] };
  }

  /** Threads with pending alerts, oldest first. */
  #waiting(): AlertThread[] {
    const order = ({ pending }: AlertThread): number => pending[0]?.order ?? 0;
    return this.threads()
      .filter(({ pending }) => pending.length > 0)
      .toSorted((a, b) => order(a) - order(b));
  }

  #dropOldest(): void {
    let excess = this.length - QUEUED_ALERTS_MAX;
    if (excess <= 0) return;
    for (const { latest, isDelivered, pending } of this.#waiting().slice(1)) {
      if (excess <= 0) return;
      if (isDelivered || latest.event !== "healed" || latest.incident === this.inFlight?.incident) continue;
      this.forget(latest.incident);
      excess -= pending.length;
      this.dropped += 1;
    }
  }

  #put(incident: string, thread: AlertThread | undefined): void {
    if (thread === undefined) this.#threads.delete(incident);
    else this.#threads.set(incident, thread);
    this.#save(incident, thread);
  }
}

function toOpeningAlert(alert: Alert): Alert {
  return alert.event === "began" ? alert : { ...alert, id: `${alert.incident}-began`, event: "began" };
}
