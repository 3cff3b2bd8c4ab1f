/** Runs a plan on two to four partitions. Adds faults of the links, and operations that race with the messages in flight. */

import { defaultApplySettings, must } from "@holdfast/engine";

import { FRESH_KEY, PROMISE_NAMES, type CallNode, type Node, type Program } from "../../programs/program.ts";
import type { Random } from "../../random.ts";
import type { Fault, FaultBody, Operation, OperationBody, Plan } from "../plan.ts";
import type { Tuning } from "../tuning.ts";

/** Longer than any run. */
const KEPT_MS = 1_000 * 86_400_000;
/** The time that the partitions get to start, connect and register the first deployment. They need about one second. */
export const STARTUP_MS = 3_000;
const SMALL_SLICE = 2;
const SHARED_PATTERNS = ["handler:thing/*", "handler:thing/go", "handler:plain/*"];
const SEND = { kind: "submit", mode: "send", delayMs: 0 } as const;
/** The operations that can change the outcome of a program. */
const INTERFERING: ReadonlySet<Operation["kind"]> = new Set([
  "cancel",
  "kill",
  "purge",
  "patch-state",
  "complete-step",
]);
const RESTARTS: ReadonlySet<Operation["kind"]> = new Set(["restart", "restart-failed"]);

export type LinkFaults = {
  readonly random: Random;
  /** The number of partitions. */
  readonly count: number;
  readonly strike: (at: number, partition: number, body: FaultBody) => void;
};

type Draft = LinkFaults & { readonly add: (at: number, body: OperationBody) => number };

export function withPartitions(random: Random, plan: Plan): Plan {
  const count = random.between(2, 4);
  const isPredictable = random.chance(0.3) && !JSON.stringify(plan.operations).includes('"kind":"unstable"');
  const operations = plan.operations.filter(
    ({ kind }) => !RESTARTS.has(kind) && !(isPredictable && INTERFERING.has(kind)),
  );
  const faults: Fault[] = plan.faults.map((fault) => ({ ...fault, partition: random.below(count) }));
  let id = Math.max(...plan.operations.map((operation) => operation.id));
  const draft: Draft = {
    random,
    count,
    add: (at, body) => {
      operations.push({ id: ++id, at, ...body });
      return id;
    },
    strike: (at, partition, body) => void faults.push({ id: faults.length, at, partition, ...body }),
  };
  const when = (): number => 100 + random.below(plan.healAt * 0.4);
  drawBurst(draft, when());
  if (!isPredictable) for (const draw of [drawStops, drawReuse]) draw(draft, when());
  for (let left = random.below(12); left > 0; left--)
    drawLinkFault(draft, random.pick(operations).at + random.below(100));
  const partitions = {
    aheadMs: Array.from({ length: count }, () => random.pick([0, 0, 30, 5_000])),
    // A call to a plain service is local unless the service is pinned.
    pinned: random.pick([[], ["plain"], ["plain"], ["plain", "thing"]]),
    linkMs: random.pick([0.1, 2, 50]),
    isPredictable,
  };
  const settings = drawSettings(random, plan.tuning, isPredictable);
  // Runs with small slices do not use the reference model. Only they get these rules, because the model has no permits.
  if (settings.sliceSize === SMALL_SLICE)
    drawSharedLimits({ ...draft, random: random.fork("limits") }, plan.healAt);
  return {
    tuning: { ...plan.tuning, fold: settings, partitions },
    operations: operations
      .map((each) => (isFirstRegistration(each) ? each : afterStartup(each)))
      .sort(byTime),
    faults: faults.map(afterStartup).sort(byTime),
    healAt: plan.healAt + STARTUP_MS,
  };
}

function byTime(a: Fault | Operation, b: Fault | Operation): number {
  return a.at - b.at || a.id - b.id;
}

function isFirstRegistration(operation: Operation): boolean {
  return operation.kind === "register" && operation.version === 1;
}

/** Delays an operation or a fault. An early call would find no service, and an early fault could prevent the registration. */
function afterStartup<Item extends Fault | Operation>(item: Item): Item {
  return { ...item, at: item.at + STARTUP_MS };
}

/** Starts with fewer partitions, and grows to all of them while work is in flight. */
export function withGrowth(random: Random, base: Plan): Plan {
  const { tuning, operations, faults, healAt } = withPartitions(random.fork("partitions"), base);
  if (tuning.partitions === undefined) return base;
  const { aheadMs, pinned } = tuning.partitions;
  const initial = random.pick([1, 2]);
  // The new count must be a multiple of the old one, and data with one partition has no pins.
  const grown = initial === 1 ? { pinned: [] } : { pinned, aheadMs: [...aheadMs, 0, 0].slice(0, 4) };
  const stalls = faults.filter(({ kind }) => kind === "link-stall");
  const later = operations.filter((operation) => !isFirstRegistration(operation));
  const at = random.pick<Fault | Operation>(random.chance(0.6) ? stalls : later).at + 50 + random.below(250);
  // The checks must be able to find an invocation that completes during the growth.
  const settings = {
    ...tuning.fold,
    journalRetentionMs: Math.max(tuning.fold.journalRetentionMs, 3_600_000),
  };
  return {
    tuning: { ...tuning, fold: settings, partitions: { ...tuning.partitions, ...grown, initial } },
    operations,
    faults: [...faults, { id: faults.length, at, kind: "grow" }],
    healAt,
  };
}

function drawSettings(random: Random, { fold }: Tuning, isPredictable: boolean): Tuning["fold"] {
  const sliceSize = random.pick([fold.sliceSize, fold.sliceSize, SMALL_SLICE]);
  if (!isPredictable) return { ...fold, sliceSize };
  const { journalEntriesMax } = defaultApplySettings;
  const retention = {
    journalRetentionMs: KEPT_MS,
    idempotencyRetentionMs: KEPT_MS,
    workflowRetentionMs: KEPT_MS,
  };
  return { ...fold, ...retention, sliceSize, journalEntriesMax };
}

/** Adds faults to a plan that has partitions. Its outcomes are no longer predicted, because the caller also adds programs. */
export function withLinkFaults(random: Random, plan: Plan, draw: (links: LinkFaults) => void): Plan {
  const partitions = must(plan.tuning.partitions, "partitions of the plan");
  const faults = [...plan.faults];
  draw({
    random,
    count: partitions.aheadMs.length,
    strike: (at, partition, body) => {
      if (at < plan.healAt) faults.push({ id: faults.length, at, partition, ...body });
    },
  });
  const tuning = { ...plan.tuning, partitions: { ...partitions, isPredictable: false } };
  return { ...plan, tuning, faults: faults.sort(byTime) };
}

/** Makes messages accumulate in all connections. They are lost, or arrive after the next connection has delivered them again. */
export function drawBrokenLinks({ random, count, strike }: LinkFaults, at: number): void {
  for (let partition = 0; partition < count; partition++) {
    strike(at, partition, { kind: "link-stall", ms: 300 });
    strike(at + 290, partition, { kind: "link-break", lateMs: random.pick([0, 500]) });
  }
}

export function drawLinkFault({ random, count, strike }: LinkFaults, at: number): void {
  const fault = random.pick<FaultBody>([
    { kind: "link-stall", ms: random.pick([5, 500, 5_000]) },
    { kind: "link-break", lateMs: random.pick([0, 100, 1_000]) },
    { kind: "engine-crash", how: "power", afterOperations: random.below(6), downMs: random.pick([1, 2_000]) },
  ]);
  strike(at, random.below(count), fault);
}

/** Adds handlers that keep sending calls to two objects, while the links stall and break. */
function drawBurst(draft: Draft, at: number): void {
  const { random, count, add } = draft;
  const send = (key: string): Node => {
    const program: Program = { target: { service: "thing", key, handler: "go" }, body: [] };
    return { kind: "send", program, delayMs: 0, headers: false, after: [] };
  };
  const branches = [100, 250, 400].map((ms) => [sleep(ms), send(random.pick(["burst", "flood"]))]);
  for (let left = count; left > 0; left--)
    add(at, { ...SEND, program: flow([send("burst"), { kind: "branches", join: "all", branches }]) });
  drawBrokenLinks(draft, at);
}

/** Adds chains of calls that are stopped before or after the replies arrive. The first callee can have a settled promise. */
function drawStops({ random, count, add, strike }: Draft, at: number): void {
  const ms = random.pick([20, 300, 2_000]);
  for (let partition = 0; partition < count; partition++) {
    if (random.chance(0.7)) strike(at, partition, { kind: "link-stall", ms });
    const key = `stopped-${at}-${partition}`;
    if (random.chance(0.7)) add(at - 90, { kind: "settle", key, name: random.pick(PROMISE_NAMES) });
    const of = add(at, { ...SEND, program: flow([call(flow([call(flow([sleep(3_600_000)]))], key))]) });
    add(at + random.below(1.5 * ms), { kind: random.pick(["cancel", "kill"] as const), of });
  }
}

/** Adds callers whose IDs are reused while the reply or the result for the previous invocation is still in an outbox. */
function drawReuse({ random, count, add, strike }: Draft, at: number): void {
  for (let partition = 0; partition < count; partition++)
    strike(at + 400, partition, { kind: "link-stall", ms: 3_000 });
  // The first callers get their replies before the links stall.
  for (const [index, after] of [0, 0, 450, 450].entries()) {
    const idempotencyKey = `reused-${index}`;
    const target = { service: "thing", key: idempotencyKey, handler: "go" } as const;
    const step = { kind: "run", plan: "slow", times: 1, ms: 600 } as const;
    const body = [{ ...call({ target, body: [step] }), idempotencyKey }];
    const of = add(at + after, { ...SEND, program: { target: { service: "plain" }, body }, idempotencyKey });
    for (const [turn, kind] of (["kill", "purge", "again"] as const).entries())
      add(at + 800 + 300 * turn + random.below(100), { kind, of });
  }
}

/** Adds limits that span partitions, and bursts of calls that compete for them while links fail and the limits change. */
function drawSharedLimits(draft: Draft, healAt: number): void {
  const { random, add } = draft;
  const setRule = (at: number, pattern: string): void => {
    const rate = random.chance(0.3) ? { rate: "20/1s", burst: 3 } : {};
    add(at, { kind: "rule", pattern, does: { concurrency: random.between(1, 3), ...rate } });
  };
  setRule(1, "handler:thing/*");
  for (let bursts = 2; bursts > 0; bursts--) {
    const at = 100 + random.below(healAt * 0.6);
    for (let index = random.between(6, 10); index > 0; index--) {
      const target = { service: "thing", key: `limited-${index}`, handler: "go" } as const;
      const step = { kind: "run", plan: "slow", times: 1, ms: random.pick([20, 300]) } as const;
      add(at + random.below(400), { ...SEND, program: { target, body: [step] } });
    }
    drawLinkFault(draft, at + random.below(600));
    if (random.chance(0.5)) setRule(at + random.below(600), random.pick(SHARED_PATTERNS));
  }
}

export function flow(body: readonly Node[], key = FRESH_KEY): Program {
  return { target: { service: "flow", key, handler: "run" }, body };
}

export function call(program: Program): CallNode {
  return { kind: "call", program, headers: false, askId: false, cancel: false };
}

export function sleep(ms: number): Node {
  return { kind: "sleep", ms, named: false };
}
