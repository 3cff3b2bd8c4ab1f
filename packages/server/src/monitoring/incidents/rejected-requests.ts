/**
 * Finds handlers whose requests the ingress rejects far more often than normal, for example after a release has made an
 * input schema stricter. A rejected request creates no invocation, so the counts are kept in memory and reset on restart.
 */

import { countNoun, HOUR, MINUTE, formatIncidentTime } from "@holdfast/protocol";

import { TERMINAL_ERROR_MARGIN } from "../../admin/index.ts";
import { ALL_HANDLERS, OVERFLOW_LABEL, type RejectedBody } from "../../base/index.ts";
import {
  formatSurgeRate,
  sumIntervals,
  detectFailureSurge,
  type IntervalFailureCounts,
  type FailureSurge,
} from "./failure-surges.ts";
import { formatHandler, consoleHref, shortenText, type Finding, type HandlerName } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { describeContractChange } from "./release-attribution.ts";
import { suggestPage } from "./suggested-actions.ts";

/** The length of the sliding window. An incident is resolved at most this long after the last rejection. */
const WINDOW_MS = HOUR;
const INTERVAL_MS = MINUTE;
const HANDLERS_MAX = 300;
const IDENTITY_PREFIX = "rejected ";

/** The request counts of one handler. In each interval, `ended` counts all requests and `failed` counts the rejected ones. */
type Traffic = HandlerName & {
  recent: IntervalFailureCounts[];
  /** The sum of the earlier intervals that were not part of an incident. */
  usual: IntervalFailureCounts;
  /** The handler's count of accepted calls at the last check. */
  accepted: number;
  message: string;
  /** Sample bodies of rejected requests. Newer samples replace older ones until the samples implicate a release. */
  samples: readonly RejectedBody[];
  isReleaseBlamed: boolean;
};

export class RejectedRequestDetector {
  readonly #traffic = new Map<string, Traffic>();
  readonly #startedAt: number;
  /**
   * The identities of the incidents that this process has detected itself. Unlike incidents from before a restart, they are
   * resolved based only on this process's counts.
   */
  readonly #found = new Set<string>();

  constructor(now: number) {
    this.#startedAt = now;
  }

  async find(scan: InvocationScan): Promise<Finding[]> {
    this.#count(scan);
    const findings = new Map<string, Finding>();
    for (const [name, traffic] of this.#traffic) {
      // The missing service has been registered, so drop its service-wide counts. Accepted requests are counted per handler,
      // so they would never resolve a service-wide incident.
      if (traffic.handler === ALL_HANDLERS && scan.engine.tables.service(traffic.service) !== undefined) {
        this.#traffic.delete(name);
        continue;
      }
      const identity = IDENTITY_PREFIX + name;
      const known = scan.known.get(identity)?.since;
      expire(traffic, scan.now, known);
      traffic.isReleaseBlamed = false;
      if (traffic.recent.every(({ failed }) => failed === 0)) continue;
      await scan.engine.pause();
      const surge = detectFailureSurge(traffic.recent, [traffic.usual], known !== undefined, known);
      const finding = surge && findingOf(scan, identity, traffic, surge);
      traffic.isReleaseBlamed = finding?.severity === "page";
      if (finding !== undefined) findings.set(identity, finding);
    }
    for (const identity of findings.keys()) this.#found.add(identity);
    return [...findings.values(), ...this.#unconfirmed(scan)];
  }

  #count({ engine: { meters }, now }: InvocationScan): void {
    const rejected = meters.rejected.take();
    const accepted = new Map(Array.from(meters.all(), (meter) => [formatHandler(meter), meter]));
    const hasUnmetered = accepted.delete(formatHandler({ service: OVERFLOW_LABEL, handler: OVERFLOW_LABEL }));
    for (const [name, { service, handler }] of new Map<string, HandlerName>([...accepted, ...rejected])) {
      if (!this.#traffic.has(name) && this.#traffic.size >= HANDLERS_MAX) continue;
      // This handler has no meter of its own, so its accepted calls are not counted separately and its rejection rate is
      // unknown.
      if (hasUnmetered && !accepted.has(name) && handler !== ALL_HANDLERS) continue;
      const empty = {
        service,
        handler,
        recent: [],
        usual: sumIntervals([]),
        accepted: 0,
        message: "",
        samples: [],
        isReleaseBlamed: false,
      };
      const traffic = this.#traffic.get(name) ?? empty;
      this.#traffic.set(name, traffic);
      const {
        count: failed = 0,
        message = traffic.message,
        samples = traffic.samples,
      } = rejected.get(name) ?? {};
      const total = accepted.get(name)?.accepted ?? 0;
      const added = { at: now, ended: total - traffic.accepted + failed, failed };
      traffic.accepted = total;
      traffic.message = message;
      if (!traffic.isReleaseBlamed) traffic.samples = samples;
      if (added.ended === 0) continue;
      const open =
        now - (traffic.recent.at(-1)?.at ?? -Infinity) < INTERVAL_MS ? traffic.recent.splice(-1) : [];
      traffic.recent.push(sumIntervals([...open, added]));
    }
  }

  /** Keeps incidents from before a restart open until requests succeed or the window has passed. */
  #unconfirmed({ known, now, engine }: InvocationScan): Finding[] {
    if (now - this.#startedAt >= WINDOW_MS) return [];
    return [...known].flatMap(([identity, { finding, since }]) => {
      if (!identity.startsWith(IDENTITY_PREFIX) || this.#found.has(identity) || since > this.#startedAt)
        return [];
      const { ended, failed } = sumIntervals(
        this.#traffic.get(identity.slice(IDENTITY_PREFIX.length))?.recent ?? [],
      );
      const isBack =
        finding.handler === undefined && engine.tables.service(finding.service ?? "") !== undefined;
      return !isBack && failed >= ended * TERMINAL_ERROR_MARGIN.margin ? [finding] : [];
    });
  }
}

/** Expires the intervals that have left the window. `known` is the start time of the handler's incident, if any. */
function expire(traffic: Traffic, now: number, known = Infinity): void {
  const old = traffic.recent.filter(({ at }) => now - at >= WINDOW_MS);
  traffic.recent = traffic.recent.slice(old.length);
  traffic.usual = sumIntervals([traffic.usual, ...old.filter(({ at }) => at < known)]);
}

function findingOf(
  { engine }: InvocationScan,
  identity: string,
  traffic: Traffic,
  surge: FailureSurge,
): Finding {
  const { service, handler, message } = traffic;
  const isService = handler === ALL_HANDLERS;
  const change = describeContractChange(engine, traffic, surge.at + INTERVAL_MS, traffic.samples);
  const inspect = isService
    ? suggestPage("List the services", consoleHref(["services"]), "services", "list")
    : suggestPage("Inspect the service", consoleHref(["services", service]), "services", "describe", service);
  return {
    identity,
    kind: "rejected",
    // Any client can send invalid requests, so the incident is only urgent if a code change caused it.
    severity: change === undefined ? "ticket" : "page",
    ...(isService ? { service } : { service, handler }),
    since: surge.at,
    title: `Requests to ${isService ? service : formatHandler(traffic)} have been rejected since ${formatIncidentTime(surge.at)}${change === undefined ? "" : `, after ${change.words}`}`,
    impact: `${countNoun(surge.failed, "request was", "requests were")} rejected in the last hour (recent rejection rate ${formatSurgeRate(surge)})`,
    cause: shortenText(message),
    outlook:
      "Rejected requests are not stored, so their callers must send them again. Update the callers, or register code that accepts their requests",
    calls: surge.failed,
    tags: [],
    actions: [...(change?.review === undefined ? [] : [change.review]), inspect],
  };
}
