/** What a cluster server adds if it is one partition of several: it shares news of leaders, and balances them. */

import type { IncomingHttpHeaders } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

import { MINUTE, type ClusterInfo, type ClusterPartitionInfo } from "@holdfast/protocol";
import type { SharedLogStore } from "@holdfast/storage/shared";

import { type ServerLog, systemClock } from "../../base/index.ts";
import {
  type ClusterAssignment,
  HANDOVER_COOLDOWN_MS,
  type ClusterMember,
  type ClusterNode,
  type FollowerReadiness,
  type FollowerRoster,
  isForPartition,
  LeaderMoveDebounce,
  MISDIRECTED_STATUS,
  parseLogWriterId,
  PARTITION_HEADER,
  type PartitionLeader,
  type PeerHandler,
  planLeaderMoves,
  FOLLOWER_REPORT_HEADER,
  recordRemoval,
  type RemovalRequest,
  requestProcessProbe,
  serveProcessProbe,
} from "../../cluster/index.ts";
import type { Engine, HandlerProcesses, Rpc } from "../../runtime/index.ts";
import type { PartitionHostHooks, SharedLogServerInfo } from "./partition-host.ts";
import { openSharedLog } from "./shared-log-backend.ts";

const LEADERS_HEADER = "x-holdfast-leaders";
const BALANCE_MS = 250;
/** A move must stay in the plan for this multiple of `cluster.takeOverAfter`, or until a dead follower's report has expired. */
const [STEADY_TAKE_OVERS, STEADY_MS_MAX] = [2, 6_000];
/** How long a move delays new attempts while it waits for steps that cannot be handed over. */
const QUIESCE_MS = 1_000;
/** The delay after a postponed move doubles from the first value to the second. */
const [POSTPONE_MS_MIN, POSTPONE_MS_MAX] = [2_000, MINUTE];
/** How long a request waits for the supervisor to read its entry in the membership log, and the interval between checks. */
const [MEMBERSHIP_MS, MEMBERSHIP_POLL_MS] = [5_000, 20];
/** The head start that a leaving server gives the others in an election. It is shorter than that of an unfit server. */
const LEAVING_DELAY_MS = 1_000;
const INFO_MS = 2_000;
type PartitionInfo = ClusterInfo & Pick<ClusterPartitionInfo, "isWaitingForSteps">;
const INFO: Rpc<undefined, PartitionInfo> = { name: "cluster-info" };

export type ClusterPartitionDeps = {
  readonly host: PartitionHostHooks;
  readonly shared: SharedLogServerInfo;
  readonly node: ClusterNode;
  readonly member: ClusterMember;
  readonly roster: FollowerRoster;
  readonly readiness: FollowerReadiness;
  readonly isFit: () => boolean;
  /** Runs the `ProcessProbe` of the engine that follows the log. */
  readonly probe: (processes: HandlerProcesses) => Promise<HandlerProcesses>;
  readonly takeOverMs: number;
  readonly logUrl: string;
  readonly log: ServerLog;
};

export class ClusterPartitionHost implements Disposable {
  readonly #parts: ClusterPartitionDeps;
  readonly number: number;
  readonly #move: LeaderMoveDebounce;
  readonly #timer: NodeJS.Timeout;
  #cooldownUntil = 0;
  #engine: Engine | undefined;
  #moveAt = 0;
  #postponeMs = POSTPONE_MS_MIN;
  #isWaitingForSteps = false;
  /** True from an operator's handover until the next term. A cooldown can outlast several terms. */
  #isHandoverRequested = false;
  #whyBehind: string | undefined;
  #whyDisconnected: string | undefined;
  #isFit = true;

  /** Returns undefined if the server has one partition. */
  static of(
    host: PartitionHostHooks | undefined,
    parts: Omit<ClusterPartitionDeps, "host" | "shared">,
  ): ClusterPartitionHost | undefined {
    return host?.shared && new ClusterPartitionHost({ ...parts, host, shared: host.shared });
  }

  private constructor(parts: ClusterPartitionDeps) {
    this.#parts = parts;
    this.number = parts.host.peers.placement.partition;
    const steadyMs = Math.min(STEADY_TAKE_OVERS * parts.takeOverMs, STEADY_MS_MAX);
    this.#move = new LeaderMoveDebounce(systemClock, steadyMs);
    this.#timer = setInterval(() => {
      this.reportProgress();
      void this.#balance();
    }, BALANCE_MS).unref();
    parts.shared.onRest(() => this.#startCooldown());
    parts.shared.tell({ kind: "address", node: parts.node });
  }

  /**
   * False if this process must not get the partition in a planned move. A leader of release 0.5 or earlier could not
   * follow this process. A takeover does not depend on this value.
   */
  get isCandidate(): boolean {
    const { member } = this.#parts;
    const mustYield = this.#isCoolingDown || this.#isUnassignedByRemoval;
    return !mustYield && member.isStandingBy && member.log?.followsOlderEdition !== true;
  }

  /** See `StandbyEngine.electionDelayMs`. It decides after a stop or a crash, when no successor is named. */
  get electionDelayMs(): number {
    return this.#isLeaving(this.#parts.node.name) ? LEAVING_DELAY_MS : 0;
  }

  /** Undefined if the server holds every partition. */
  get assignment(): ClusterAssignment | undefined {
    return this.#parts.shared.assignment();
  }

  get #isCoolingDown(): boolean {
    return systemClock.elapsed() < this.#cooldownUntil;
  }

  /** A leaving server can remain a holder while others are missing. */
  get #isUnassignedByRemoval(): boolean {
    const { name } = this.#parts.node;
    return this.#isLeaving(name) && this.assignment?.holders[this.number]?.includes(name) === false;
  }

  #isLeaving(name: string): boolean {
    return this.assignment?.members.some((each) => each.name === name && each.isLeaving === true) === true;
  }

  /**
   * The headers of a report and of its response. They name the leaders of all partitions, because a process would not learn
   * of a new leader while its own server's process for that partition is frozen or down.
   */
  headers(): Record<string, string> {
    const leaders = this.#leaderTerms().map((term) => ({ leader: term?.node, epoch: term?.epoch ?? 0 }));
    return { [PARTITION_HEADER]: String(this.number), [LEADERS_HEADER]: JSON.stringify(leaders) };
  }

  /** Passes the reported leaders to the supervisor, which treats them as hints. */
  learn({ [LEADERS_HEADER]: text }: IncomingHttpHeaders): void {
    if (typeof text !== "string") return;
    const known = this.#leaderTerms();
    for (const [partition, leader] of (JSON.parse(text) as PartitionLeader[]).entries())
      if (leader.epoch > (known[partition]?.epoch ?? 0))
        this.#parts.shared.tell({ kind: "heard", partition, ...leader });
  }

  /** Exchanges the leaders with the sender of a report, serves procedure calls and probes, and passes the rest to `others`. */
  requests(others: PeerHandler): PeerHandler {
    const { host, probe } = this.#parts;
    const next = host.peers.requests(serveProcessProbe(this.number, probe, others));
    return (req, res) => {
      if (req.headers[LEADERS_HEADER] !== undefined && req.headers[FOLLOWER_REPORT_HEADER] !== undefined) {
        if (!isForPartition(req.headers, this.number)) return void res.writeHead(MISDIRECTED_STATUS).end();
        this.learn(req.headers);
        res.setHeaders(new Map(Object.entries(this.headers())));
      }
      next(req, res);
    };
  }

  /** Call it when this process has become the leader. */
  serve(engine: Engine, info: () => ClusterInfo): void {
    this.#engine = engine;
    this.#postponeMs = POSTPONE_MS_MIN;
    this.#isWaitingForSteps = false;
    this.#isHandoverRequested = false;
    engine.partitions?.serve(INFO, () => ({
      ...info(),
      ...(this.#isWaitingForSteps && { isWaitingForSteps: true }),
    }));
  }

  async info(): Promise<Pick<ClusterInfo, "partitions" | "replicas" | "members">> {
    const results = (await this.#engine?.partitions?.callAll(INFO, undefined, { timeoutMs: INFO_MS })) ?? [];
    const { assignment } = this;
    const down = new Set(
      assignment?.members.filter(({ status }) => status === "down").map(({ name }) => name),
    );
    // A leader lists a stopped follower until its last report expires.
    const withoutStopped = (info: PartitionInfo): PartitionInfo => ({
      ...info,
      servers: info.servers.filter(({ name }, index) => index === 0 || !down.has(name)),
    });
    const partitions = results.map((each, id): ClusterPartitionInfo => ({
      id,
      ...(each.status === "fulfilled" ? withoutStopped(each.value) : { servers: [] }),
    }));
    if (assignment === undefined) return { partitions };
    return {
      partitions: partitions.map((each) => {
        const holders = assignment.holders[each.id] ?? [];
        const areRunning = holders.every((holder) => each.servers.some(({ name }) => name === holder));
        return { ...each, holders, isReplicated: areRunning && assignment.replicated[each.id] === true };
      }),
      replicas: assignment.replicas,
      // A removed server stays a member for `cluster.replaceAfter`, but only so that a restart does not cancel its removal.
      members: assignment.members.filter(({ status, isLeaving }) => status === "up" || isLeaving !== true),
    };
  }

  /** See `recordRemoval`. Resolves when `info` reflects the change. */
  async changeRemoval(request: RemovalRequest): Promise<void> {
    const { node, logUrl } = this.#parts;
    const openMembershipLog = (): Promise<SharedLogStore> => openSharedLog(logUrl, "members");
    await recordRemoval({ clock: systemClock, own: node.name, openMembershipLog }, request);
    const deadline = systemClock.elapsed() + MEMBERSHIP_MS;
    while (this.#isLeaving(request.name) !== request.isLeaving && systemClock.elapsed() < deadline)
      await sleep(MEMBERSHIP_POLL_MS);
  }

  /** Makes all processes of this server hand over their partitions. */
  handOverAll(): void {
    this.#parts.shared.tell({ kind: "rest" });
  }

  #startCooldown(): void {
    this.#cooldownUntil = systemClock.elapsed() + HANDOVER_COOLDOWN_MS;
    this.#isHandoverRequested = true;
    const { member, roster } = this.#parts;
    if (roster.hasSuccessor) void member.handOver(this.#successor(true));
  }

  #leaderTerms() {
    const { peers } = this.#parts.host;
    return Array.from({ length: peers.placement.count }, (_, partition) => peers.watchOf(partition).lead);
  }

  /** Returns the best group of servers that is not empty. Servers in a cooldown count only if `includesResting` is true. */
  #candidates(includesResting: boolean): readonly string[] {
    const { node, roster, isFit } = this.#parts;
    const willing = [...roster.candidates, ...(isFit() && !this.#isCoolingDown ? [node.name] : [])];
    const staying = [willing, includesResting ? roster.available : []]
      .map((names) => names.filter((name) => !this.#isLeaving(name)))
      .find((names) => names.length > 0);
    return staying ?? willing;
  }

  /** `isCommanded` is true only for the first move of an operator's handover, or two resting servers would swap endlessly. */
  #successor(isCommanded = false): string | undefined {
    const { node } = this.#parts;
    const endsRemoval = this.#isUnassignedByRemoval && this.assignment?.replicated[this.number] === true;
    const candidates = this.#candidates(isCommanded || endsRemoval);
    const preferred = this.assignment?.leaders[this.number];
    const holders = this.assignment?.holders[this.number] ?? [];
    // `preferred` omits the holders that are down or resting.
    const assigned = [...(preferred ?? []), ...(isCommanded || endsRemoval ? holders : [])];
    const to = assigned.find((name) => candidates.includes(name));
    if (to !== undefined) return to === node.name ? undefined : to;
    // Only an operator's handover moves a partition to a server to which it is not assigned.
    if (preferred !== undefined && !this.#isCoolingDown) return undefined;
    const moves = planLeaderMoves({
      leaders: this.#leaderTerms().map((term) => term?.node.name),
      candidates,
      leaving: this.#isCoolingDown ? node.name : undefined,
    });
    return moves.get(this.number);
  }

  /** The supervisor knows that a starting process is behind, so this reports only changes after the first catch-up. */
  reportProgress(): void {
    const { member, shared, readiness } = this.#parts;
    const whyDisconnected = readiness.whyDisconnected();
    const reason = member.whyBehind();
    const isFit = this.#parts.isFit();
    const isUnchanged =
      reason === this.#whyBehind && isFit === this.#isFit && whyDisconnected === this.#whyDisconnected;
    if (!member.hasStarted || isUnchanged) return;
    this.#whyDisconnected = whyDisconnected;
    this.#isFit = isFit;
    this.#whyBehind = reason;
    shared.tell({ kind: "behind", reason, isFit, whyDisconnected });
  }

  /** Returns those of the processes that the follower `name` can reach. */
  async #probeSuccessor(name: string, processes: HandlerProcesses): Promise<HandlerProcesses> {
    const { host, roster, log } = this.#parts;
    const follower = roster.present.find((each) => each.name === name);
    const node = follower && parseLogWriterId(`${name} ${follower.address}`);
    const reached = node ? await requestProcessProbe(host.peers.client, node, this.number, processes) : {};
    const unconfirmed = Object.entries(processes)
      .filter(([deployment, ids]) => ids.length !== reached[deployment]?.length)
      .map(([deployment]) => deployment);
    if (unconfirmed.length > 0 && this.#postponeMs === POSTPONE_MS_MIN) {
      const message = `${name} has not confirmed that it reaches every handler process of ${unconfirmed.join(", ")}, so it cannot take over their running steps`;
      log.write("info", "rebalancing", message, { to: name });
    }
    return reached;
  }

  async #balance(): Promise<void> {
    const { member, node, log } = this.#parts;
    const isLeading =
      member.state.role === "leading" && this.#leaderTerms()[this.number]?.node.name === node.name;
    const to = this.#move.due(isLeading ? this.#successor() : undefined);
    const engine = this.#engine;
    if (to === undefined) this.#isWaitingForSteps = false;
    if (to === undefined || engine === undefined || systemClock.elapsed() < this.#moveAt) return;
    this.#moveAt = Infinity;
    await engine.processProbe.confirm((processes) => this.#probeSuccessor(to, processes));
    if (engine !== this.#engine || this.#successor() !== to) {
      this.#moveAt = 0;
      return;
    }
    // Neither an even spread nor a removal has a deadline, so only an operator's handover may interrupt a step.
    const isRequested = this.#isHandoverRequested && this.#isCoolingDown;
    const prepare = async (): Promise<boolean> => {
      if (isRequested) engine.beginHandover();
      this.#isWaitingForSteps = !isRequested && !(await engine.quiesce(QUIESCE_MS));
      return !this.#isWaitingForSteps;
    };
    if (await member.handOver(to, prepare)) {
      this.#moveAt = 0;
      const reason =
        isRequested || this.#isLeaving(node.name)
          ? "at an operator's request"
          : "to spread the leaders evenly";
      log.write("info", "rebalancing", `Handing over to ${to}, ${reason}`, { to });
      return;
    }
    if (this.#postponeMs === POSTPONE_MS_MIN)
      log.write("info", "rebalancing", `The handover to ${to} is postponed until it interrupts no work`, {
        to,
      });
    this.#moveAt = systemClock.elapsed() + this.#postponeMs;
    this.#postponeMs = Math.min(2 * this.#postponeMs, POSTPONE_MS_MAX);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
