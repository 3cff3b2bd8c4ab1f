/** The leader's view of its followers. Every second, each follower reports how far it has read the log. */

import type { IncomingHttpHeaders } from "node:http";

import { formatDuration, formatBytes } from "@holdfast/protocol";

import type { Clock, ServerProblem } from "../base/index.ts";
import type { LeaderTerm, LeaderWatch } from "./leader-watch.ts";
import { toLogWriterId, type ClusterNode } from "./node.ts";
import type { PeerClient, PeerHandler } from "./peer-link.ts";

const INTERVAL_MS = 1_000;
/** A server that has not reported for this long is considered down or partitioned, in ms. */
const SILENT_MS = 5_000;
const REPORT_MS = 2_000;
/** The number of consecutive lost reports after which the connection to the leader counts as broken. */
const LOST_MAX = 3;
/** The clock skew above which a problem is reported, in ms. The threshold is greater than a report's transit time. */
const CLOCKS_DIFFER_MS = 5_000;
/**
 * The maximum lag of a successor, in log entries. A server reads this many in about a second. With a larger lag, callers
 * would have to wait after a handover.
 */
const BEHIND_MAX = 10_000;
/** A planned move requires a report that is at most this old, in ms, and a lag of at most this many entries. */
const [CANDIDATE_MS, CANDIDATE_BEHIND_MAX] = [1_800, 1_000];
export const FOLLOWER_REPORT_HEADER = "x-holdfast-report";
/** Carries `ReportOutcome.rejection` as base64, because it can contain any characters. */
const REJECTION_HEADER = "x-holdfast-leader-rejection";
const REJECTION_LENGTH_MAX = 500;
const FOLLOWER_COUNT_HEADER = "x-holdfast-followers";

export type FollowerReport = {
  readonly name: string;
  /** "host:port" */
  readonly address: string;
  readonly version: string;
  /** Older versions omit it. */
  readonly build?: string;
  /** See `ClusterServerInfo`. */
  readonly formatMax?: number;
  readonly finishUpgradeAfterMs?: number;
  /** The time at which the server became a follower, in epoch milliseconds. */
  readonly since: number;
  /** The position up to which the server has read the log. */
  readonly position: number;
  /** The server's wall clock. Older versions omit it. */
  readonly now?: number;
  /** The reason why the server should not lead, as a sentence fragment. */
  readonly unfit?: string;
  /** The free space on the server's disk. Present only if the disk is nearly full. */
  readonly lastFreeBytes?: number;
  /** With several partitions, true if the server accepts this partition in a planned move. */
  readonly isCandidate?: boolean;
  /** Set by an embedded replica. */
  readonly definitions?: ReportedDefinitions | undefined;
};

type ReportedDefinitions = {
  /** Ranks are comparable only within one epoch. */
  readonly epoch: number;
  readonly rank: number;
  readonly fingerprint: string;
  /** Release 0.6.0 omits this field, and reports its definitions only while it is standing by. */
  readonly isStandingBy?: boolean;
  /** Omitted if they are unknown, or if the leader has the same fingerprint. */
  readonly capabilities?: readonly string[] | undefined;
};

export type ReportOutcome = {
  readonly leader: ClusterNode;
  readonly epoch: number;
  /** The position that the follower reported. */
  readonly position: number;
  /** The number of consecutive lost reports in this epoch, or 0 if the leader confirmed this one. */
  readonly lostCount: number;
  /** The reason why the leader rejects all calls, as a sentence fragment. Older versions omit it. */
  readonly rejection?: string | undefined;
  /** The number of the leader's followers, including this one. Release 0.6.0 omits it. */
  readonly followerCount?: number | undefined;
};

export type RankedFollower = ReportedDefinitions & {
  readonly name: string;
  readonly isFit: boolean;
  /** True if the follower could take over without a delay. */
  readonly isAvailable: boolean;
};

/** `behind` is the number of entries that the follower had not read when it reported. */
type Follower = Omit<FollowerReport, "now" | "lastFreeBytes" | "isCandidate" | "definitions"> & {
  readonly behind: number;
};
/** `at` is the time at which the report arrived. `clockAheadMs` is how far the follower's clock is ahead of this server's. */
type Received = {
  readonly follower: Follower;
  readonly at: number;
  readonly clockAheadMs: number;
  readonly lastFreeBytes: number | undefined;
  readonly isCandidate: boolean;
  readonly definitions: FollowerReport["definitions"];
};

export class FollowerRoster {
  readonly #clock: Clock;
  readonly #end: () => number;
  readonly #reports = new Map<string, Received>();

  /** `end` returns the position of the newest entry. */
  constructor(clock: Clock, end: () => number) {
    this.#clock = clock;
    this.#end = end;
  }

  /** Records a follower's report. Returns false if the request is not a report. */
  take(headers: Readonly<Record<string, unknown>>): boolean {
    const text = headers[FOLLOWER_REPORT_HEADER];
    if (typeof text !== "string") return false;
    const {
      now,
      lastFreeBytes,
      isCandidate = false,
      definitions,
      ...report
    } = JSON.parse(text) as FollowerReport;
    const follower = { ...report, behind: Math.max(0, this.#end() - report.position) };
    const clockAheadMs = now === undefined ? 0 : now - this.#clock.now();
    this.#reports.set(report.name, {
      follower,
      clockAheadMs,
      lastFreeBytes,
      isCandidate,
      definitions,
      at: this.#clock.elapsed(),
    });
    return true;
  }

  /** The followers that have reported recently, sorted by name. */
  get present(): readonly Follower[] {
    return this.#fresh().map(({ follower }) => follower);
  }

  /** True if some follower is fit to lead and has caught up. */
  get hasSuccessor(): boolean {
    return this.present.some(({ unfit, behind }) => unfit === undefined && behind <= BEHIND_MAX);
  }

  /** The names of the followers that could take over in a planned move without a delay. */
  get candidates(): readonly string[] {
    return this.#available().flatMap(({ follower, isCandidate }) => (isCandidate ? [follower.name] : []));
  }

  /** Like `candidates`, but includes the followers that decline a planned move. */
  get available(): readonly string[] {
    return this.#available().map(({ follower }) => follower.name);
  }

  /** Returns the embedded replicas that have reported their definitions in this epoch. */
  ranked(epoch: number): readonly RankedFollower[] {
    const available = new Set(this.available);
    return this.#fresh().flatMap(({ follower: { name, unfit }, definitions }) =>
      definitions?.epoch === epoch
        ? [{ ...definitions, name, isFit: unfit === undefined, isAvailable: available.has(name) }]
        : [],
    );
  }

  #available(): readonly Received[] {
    const since = this.#clock.elapsed() - CANDIDATE_MS;
    return this.#fresh().filter(
      ({ follower: { unfit, behind }, at }) =>
        at >= since && unfit === undefined && behind <= CANDIDATE_BEHIND_MAX,
    );
  }

  /** Returns the followers' clock and fitness problems. `own` is the name of this server. */
  problems(own: string): readonly ServerProblem[] {
    return [...this.#clockProblems(own), ...this.#fresh().flatMap(eligibilityProblems)];
  }

  #clockProblems(own: string): readonly ServerProblem[] {
    return this.#fresh()
      .filter(({ clockAheadMs }) => Math.abs(clockAheadMs) > CLOCKS_DIFFER_MS)
      .map(({ follower, clockAheadMs }) => ({
        code: "clocks-differ",
        message:
          `The clock of ${follower.name} is ${formatDuration(Math.abs(clockAheadMs), 1)} ${clockAheadMs > 0 ? "ahead of" : "behind"} the clock of the leader ${own}. ` +
          "If a server with a fast clock takes over, sleeps and delays end too early. Synchronize all clocks with NTP",
      }));
  }

  #fresh(): readonly Received[] {
    const since = this.#clock.elapsed() - SILENT_MS;
    for (const [name, { at }] of this.#reports) if (at < since) this.#reports.delete(name);
    return [...this.#reports.values()].toSorted((a, b) => (a.follower.name < b.follower.name ? -1 : 1));
  }

  forget(): void {
    this.#reports.clear();
  }
}

function eligibilityProblems({
  follower: { name, unfit },
  lastFreeBytes,
}: Received): readonly ServerProblem[] {
  if (unfit !== undefined) return [ineligibleLeaderProblem(name, unfit)];
  if (lastFreeBytes === undefined) return [];
  const message = `The follower ${name} has ${formatBytes(lastFreeBytes)} of disk space left, and cannot take over once its disk is full. Free some space`;
  return [{ code: "follower-disk-nearly-full", message }];
}

export function ineligibleLeaderProblem(name: string, reason: string): ServerProblem {
  const message = `Server ${name} is not healthy enough to lead: ${reason}. It leads only if no other server can. Check its host`;
  return { code: "server-unfit", message };
}

/** Returns a handler that records reports, and passes all other peer requests to `others`. */
export function receiveFollowerReports(
  roster: FollowerRoster,
  others: PeerHandler,
  whyRejecting?: () => string | undefined,
): PeerHandler {
  return (req, res) => {
    if (roster.take(req.headers)) {
      const reason = whyRejecting?.()?.slice(0, REJECTION_LENGTH_MAX);
      if (reason !== undefined) res.setHeader(REJECTION_HEADER, Buffer.from(reason).toString("base64"));
      res.setHeader(FOLLOWER_COUNT_HEADER, roster.present.length);
      res.end();
    } else others(req, res);
  };
}

/**
 * Sends reports to the current leader until the returned function is called. `own` returns undefined to skip a
 * report.
 */
export function startFollowerReports(options: {
  readonly node: ClusterNode;
  readonly version: string;
  readonly watch: LeaderWatch;
  readonly client: PeerClient;
  readonly own: () => Omit<FollowerReport, "name" | "address" | "version"> | undefined;
  /** Not called for a report to a leader whose successor is already known. */
  readonly onOutcome: (outcome: ReportOutcome) => void;
  /** Called after `watch` has been interrupted. */
  readonly onInterrupted?: () => void;
  /** Adds headers to each report, and reads those of the response. */
  readonly news?:
    | { headers(): Record<string, string>; learn(headers: IncomingHttpHeaders): void }
    | undefined;
}): () => void {
  const { node, version, watch, client } = options;
  const address = toLogWriterId(node).slice(node.name.length + 1);
  let isOver = false;
  let latest: ReportOutcome | undefined;
  const settle = (
    { node: leader, epoch }: LeaderTerm,
    position: number,
    isConfirmed: boolean,
    response: Pick<ReportOutcome, "rejection" | "followerCount"> = {},
  ): void => {
    if (isOver || watch.termAfter(epoch) !== undefined) return;
    const lostCount = isConfirmed ? 0 : 1 + (latest?.epoch === epoch ? latest.lostCount : 0);
    latest = { leader, epoch, position, lostCount, ...response };
    if (!isConfirmed && lostCount % LOST_MAX === 0) {
      watch.interrupt();
      options.onInterrupted?.();
    }
    options.onOutcome(latest);
  };
  const report = (): void => {
    const own = options.own();
    const { lead } = watch;
    if (lead !== undefined && own !== undefined) {
      const value = JSON.stringify({ name: node.name, address, version, ...own } satisfies FollowerReport);
      // A reason can contain characters that are not allowed in a header.
      const headers = {
        ...options.news?.headers(),
        [FOLLOWER_REPORT_HEADER]: value.replaceAll(/[^ -~]/g, "?"),
      };
      const sent = client.request(lead.node, { headers, signal: AbortSignal.timeout(REPORT_MS) });
      sent.on("error", () => settle(lead, own.position, false));
      sent.on("response", (response) => {
        const encoded = response.headers[REJECTION_HEADER];
        const rejection = typeof encoded === "string" ? Buffer.from(encoded, "base64").toString() : undefined;
        const followerCount = Number(response.headers[FOLLOWER_COUNT_HEADER]) || undefined;
        // Any other status comes from another server at the leader's address, which can be this server itself.
        settle(lead, own.position, response.statusCode === 200, { rejection, followerCount });
        options.news?.learn(response.headers);
        response.resume();
      });
      sent.end();
    }
    // Report immediately when there is a new leader.
    void watch.next(INTERVAL_MS, watch.lead?.epoch).then(() => {
      if (!isOver) report();
    });
  };
  report();
  return () => {
    isOver = true;
  };
}
