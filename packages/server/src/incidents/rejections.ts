/**
 * Finds handlers whose requests the ingress rejects far more often than normal, for example after a release has made an
 * input schema stricter. A rejected request creates no invocation, so the counts are kept in memory and reset on restart.
 */

import { counted, HOUR, MINUTE, sentenceTime } from "@holdfast/protocol";

import { TERMINAL_ERRORS } from "../history/failure-rate.ts";
import { OTHER } from "../metrics/handler-meters.ts";
import { ALL_HANDLERS, type RejectedBody } from "../metrics/rejected-requests.ts";
import { openAction } from "./actions.ts";
import { nameOf, pageOf, short, type Finding, type Handler } from "./finding.ts";
import { contractChangeOf } from "./release.ts";
import { shareText, sumOf, surgeIn, type Ended, type Surge } from "./surges.ts";
import type { Survey } from "./survey.ts";

/** The length of the sliding window. An incident is resolved at most this long after the last rejection. */
const WINDOW_MS = HOUR;
const INTERVAL_MS = MINUTE;
const HANDLERS_MAX = 300;
const IDENTITY_PREFIX = "rejected ";

/** The request counts of one handler. In each interval, `ended` counts all requests and `failed` counts the rejected ones. */
type Traffic = Handler & {
  recent: Ended[];
  /** The sum of the earlier intervals that were not part of an incident. */
  usual: Ended;
  /** The handler's count of accepted calls at the last check. */
  accepted: number;
  message: string;
  /** Sample bodies of rejected requests. Newer samples replace older ones until the samples implicate a release. */
  samples: readonly RejectedBody[];
  isReleaseBlamed: boolean;
};

export class RejectionWatch {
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

  async find(survey: Survey): Promise<Finding[]> {
    this.#count(survey);
    const findings = new Map<string, Finding>();
    for (const [name, traffic] of this.#traffic) {
      // The missing service has been registered, so drop its service-wide counts. Accepted requests are counted per handler,
      // so they would never resolve a service-wide incident.
      if (traffic.handler === ALL_HANDLERS && survey.engine.tables.service(traffic.service) !== undefined) {
        this.#traffic.delete(name);
        continue;
      }
      const identity = IDENTITY_PREFIX + name;
      const known = survey.known.get(identity)?.since;
      expire(traffic, survey.now, known);
      traffic.isReleaseBlamed = false;
      if (traffic.recent.every(({ failed }) => failed === 0)) continue;
      await survey.engine.pause();
      const surge = surgeIn(traffic.recent, [traffic.usual], known !== undefined, known);
      const finding = surge && findingOf(survey, identity, traffic, surge);
      traffic.isReleaseBlamed = finding?.severity === "page";
      if (finding !== undefined) findings.set(identity, finding);
    }
    for (const identity of findings.keys()) this.#found.add(identity);
    return [...findings.values(), ...this.#unconfirmed(survey)];
  }

  #count({ engine: { meters }, now }: Survey): void {
    const rejected = meters.rejected.take();
    const accepted = new Map(Array.from(meters.all(), (meter) => [nameOf(meter), meter]));
    const hasUnmetered = accepted.delete(nameOf({ service: OTHER, handler: OTHER }));
    for (const [name, { service, handler }] of new Map<string, Handler>([...accepted, ...rejected])) {
      if (!this.#traffic.has(name) && this.#traffic.size >= HANDLERS_MAX) continue;
      // This handler has no meter of its own, so its accepted calls are not counted separately and its rejection rate is
      // unknown.
      if (hasUnmetered && !accepted.has(name) && handler !== ALL_HANDLERS) continue;
      const empty = {
        service,
        handler,
        recent: [],
        usual: sumOf([]),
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
      traffic.recent.push(sumOf([...open, added]));
    }
  }

  /** Keeps incidents from before a restart open until requests succeed or the window has passed. */
  #unconfirmed({ known, now, engine }: Survey): Finding[] {
    if (now - this.#startedAt >= WINDOW_MS) return [];
    return [...known].flatMap(([identity, { finding, since }]) => {
      if (!identity.startsWith(IDENTITY_PREFIX) || this.#found.has(identity) || since > this.#startedAt)
        return [];
      const { ended, failed } = sumOf(
        this.#traffic.get(identity.slice(IDENTITY_PREFIX.length))?.recent ?? [],
      );
      const isBack =
        finding.handler === undefined && engine.tables.service(finding.service ?? "") !== undefined;
      return !isBack && failed >= ended * TERMINAL_ERRORS.margin ? [finding] : [];
    });
  }
}

/** Expires the intervals that have left the window. `known` is the start time of the handler's incident, if any. */
function expire(traffic: Traffic, now: number, known = Infinity): void {
  const old = traffic.recent.filter(({ at }) => now - at >= WINDOW_MS);
  traffic.recent = traffic.recent.slice(old.length);
  traffic.usual = sumOf([traffic.usual, ...old.filter(({ at }) => at < known)]);
}

function findingOf({ engine }: Survey, identity: string, traffic: Traffic, surge: Surge): Finding {
  const { service, handler, message } = traffic;
  const isService = handler === ALL_HANDLERS;
  const change = contractChangeOf(engine, traffic, surge.at + INTERVAL_MS, traffic.samples);
  const inspect = isService
    ? openAction("List the services", pageOf(["services"]), "services", "list")
    : openAction("Inspect the service", pageOf(["services", service]), "services", "describe", service);
  return {
    identity,
    kind: "rejected",
    // Any client can send invalid requests, so the incident is only urgent if a code change caused it.
    severity: change === undefined ? "ticket" : "page",
    ...(isService ? { service } : { service, handler }),
    since: surge.at,
    title: `Requests to ${isService ? service : nameOf(traffic)} have been rejected since ${sentenceTime(surge.at)}${change === undefined ? "" : `, after ${change.words}`}`,
    impact: `${counted(surge.failed, "request was", "requests were")} rejected in the last hour (recent rejection rate ${shareText(surge)})`,
    cause: short(message),
    outlook:
      "Rejected requests are not stored, so their callers must send them again. Update the callers, or register code that accepts their requests",
    calls: surge.failed,
    tags: [],
    actions: [...(change?.review === undefined ? [] : [change.review]), inspect],
  };
}
