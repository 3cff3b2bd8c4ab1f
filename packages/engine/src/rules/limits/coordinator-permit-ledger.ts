/**
 * Grants permits in the coordinator. Each partition has an account for each handler's bucket that it uses, and the accounts
 * are served round-robin.
 *
 * Invariants:
 * - A permit is charged to its account when it is granted, and only a report can reduce an account. A frozen partition
 *   therefore keeps what it has, and no limit is exceeded.
 * - A start is reserved from its grant until its report, and becomes debt only then. The rate therefore holds whenever the
 *   start happens in between, and only the coordinator's clock is used.
 * - A partition has at most one grant that it has not responded to.
 */
import type {
  PermitAccount,
  PermitLedgerRow,
  PermitGrantMessage,
  LimitContentionLevel,
  PermitReportMessage,
} from "../../partition-limit-permit-rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { clearRowTimer, setTimer } from "../core/timers.ts";
import { bucketConcurrency, bucketRate, bucketWeight } from "./limit-rules.ts";
import { serviceAndHandlerBuckets } from "./partition-permits.ts";
import { lateStartRateCredit, decayedRateDebt } from "./rate-limits.ts";

/** The sums of the accounts in one bucket, and the limits that apply to them. */
class Total {
  slots = 0;
  starts = 0;
  /** The accounts that are waiting because all slots are in use. */
  readonly waiting: PermitAccount[] = [];
  readonly concurrency;
  readonly rate;
  readonly #debt;

  constructor({ limitRules }: Tables, ledger: PermitLedgerRow, bucket: string) {
    this.concurrency = bucketConcurrency(limitRules, bucket);
    this.rate = bucketRate(limitRules, bucket);
    this.#debt = ledger.debts[bucket]?.amount ?? 0;
  }

  get isFull(): boolean {
    return this.slots >= this.concurrency;
  }

  /** Returns the time until the rate allows the reserved starts and `more` others. It is infinite if only a report can help. */
  waitMs(more: number): number {
    if (this.rate === undefined) return 0;
    const { burst, periodMs, limit } = this.rate;
    const allowed = (burst - this.starts - more) * periodMs;
    return allowed < 0 ? Number.POSITIVE_INFINITY : Math.max(0, Math.ceil((this.#debt - allowed) / limit));
  }
}

/** Returns a function that gives the totals of an account's service and handler. */
function totalsLookup(tables: Tables, ledger: PermitLedgerRow): (account: PermitAccount) => Total[] {
  const totals = new Map<string, Total>();
  const above = ({ bucket }: PermitAccount): Total[] =>
    serviceAndHandlerBuckets(bucket).map((each) => {
      const total = totals.get(each) ?? new Total(tables, ledger, each);
      totals.set(each, total);
      return total;
    });
  for (const account of ledger.accounts) {
    for (const total of above(account)) {
      total.slots += account.slots;
      total.starts += account.starts;
    }
  }
  return above;
}

/** Reduces the debts for the elapsed time. The time that permits spend in transit counts like a late timer. */
export function decayPermitLedgerDebts(
  { tables, at }: ApplyContext,
  { accounts, debts }: PermitLedgerRow,
  isLate: boolean,
): void {
  const reserved = new Set(
    accounts.flatMap(({ starts, bucket }) => (starts > 0 ? serviceAndHandlerBuckets(bucket) : [])),
  );
  for (const [bucket, debt] of Object.entries(debts)) {
    const rate = bucketRate(tables.limitRules, bucket) ?? debt.rate;
    const least = isLate || reserved.has(bucket) ? 0 - lateStartRateCredit(rate) : 0;
    const amount = decayedRateDebt(debt, rate, at, least);
    if (amount === 0 && !reserved.has(bucket)) delete debts[bucket];
    else debts[bucket] = { amount, at, rate };
  }
}

function addDebt(
  { tables, at }: ApplyContext,
  { debts }: PermitLedgerRow,
  handlerBucket: string,
  starts: number,
): void {
  for (const bucket of serviceAndHandlerBuckets(handlerBucket)) {
    const rate = bucketRate(tables.limitRules, bucket);
    if (rate !== undefined)
      debts[bucket] = { amount: (debts[bucket]?.amount ?? 0) + starts * rate.periodMs, at, rate };
  }
}

/** Updates a partition's accounts. Call `decayPermitLedgerDebts` first. */
export function recordPermitReport(
  context: ApplyContext,
  ledger: PermitLedgerRow,
  partition: number,
  report: PermitReportMessage,
): void {
  const reported = Object.entries(report.buckets);
  for (const [bucket, { started }] of reported) if (started > 0) addDebt(context, ledger, bucket, started);
  if (report.version !== context.tables.partitions.permits(report.service)?.version) return;
  const own = new Map(
    ledger.accounts.filter((each) => each.partition === partition).map((each) => [each.bucket, each]),
  );
  if (ledger.partitions[partition] === "granted" && !report.isResponse) {
    for (const [bucket, account] of own) account.starts -= report.buckets[bucket]?.started ?? 0;
    return;
  }
  ledger.partitions[partition] = "reported";
  for (const [bucket, account] of own) {
    const { slots = 0, starts = 0, wanted = 0, mode = "exceeded" } = report.buckets[bucket] ?? {};
    const { unsent } = account;
    account.slots = slots + unsent;
    account.starts = starts + unsent;
    account.wanted = Math.max(0, wanted - unsent);
    account.mode = mode;
  }
  for (const [bucket, { slots, starts, wanted, mode }] of reported)
    if (!own.has(bucket))
      ledger.accounts.push({ partition, bucket, slots, starts, wanted, mode, unsent: 0, inTurn: 0 });
  ledger.accounts = ledger.accounts.filter(({ slots, wanted }) => slots + wanted > 0);
}

/** Grants what the limits allow, and returns the changes for each partition. Call `decayPermitLedgerDebts` first. */
export function grantPermits(
  context: ApplyContext,
  service: string,
  ledger: PermitLedgerRow,
): Map<number, PermitGrantMessage["buckets"]> {
  const grants = new Map<number, PermitGrantMessage["buckets"]>();
  if (ledger.partitions.includes("unknown")) return grants;
  const above = totalsLookup(context.tables, ledger);
  const waitMs = serveAccounts(context, ledger, above);
  clearRowTimer(context, ledger);
  if (Number.isFinite(waitMs))
    ledger.timer = setTimer(context, context.at + waitMs, "permit-grants", service);
  for (const account of ledger.accounts) {
    const { partition, bucket, unsent, slots } = account;
    const mode = permitMode(account, above(account));
    if (ledger.partitions[partition] === "granted") continue;
    if (unsent === 0 && (slots === 0 || mode === account.mode)) continue;
    const buckets = grants.get(partition) ?? {};
    buckets[bucket] = { permits: unsent, mode };
    grants.set(partition, buckets);
    account.unsent = 0;
  }
  for (const partition of grants.keys()) ledger.partitions[partition] = "granted";
  return grants;
}

/** Returns the time until a rate allows the next permit. */
function serveAccounts(
  context: ApplyContext,
  ledger: PermitLedgerRow,
  above: (account: PermitAccount) => Total[],
): number {
  const queue = ledger.accounts;
  let soonestMs = Number.POSITIVE_INFINITY;
  const serve = (account: PermitAccount, totals: Total[]): boolean => {
    // A partition that has not responded keeps its turn, but gets only one permit, because it may be frozen.
    if (account.wanted === 0 || (account.unsent > 0 && ledger.partitions[account.partition] === "granted"))
      return false;
    const full = totals.findLast(({ isFull }) => isFull);
    const waitMs = Math.max(...totals.map((total) => total.waitMs(1)));
    if (full !== undefined) full.waiting.push(account);
    else if (waitMs > 0) soonestMs = Math.min(soonestMs, waitMs);
    if (full !== undefined || waitMs > 0) return false;
    for (const each of [account, ...totals]) {
      each.slots += 1;
      each.starts += 1;
    }
    account.wanted -= 1;
    account.unsent += 1;
    addDebt(context, ledger, account.bucket, 0);
    return true;
  };
  ledger.accounts = [];
  // An account that completes its turn is appended, so this loop visits it again. The others keep their order.
  for (const account of queue) {
    const totals = above(account);
    const weight = bucketWeight(context.tables.limitRules, account.bucket);
    while (account.inTurn < weight && serve(account, totals)) account.inTurn += 1;
    const isTurnOver = account.inTurn >= weight;
    if (isTurnOver) account.inTurn = 0;
    (isTurnOver ? queue : ledger.accounts).push(account);
  }
  return soonestMs;
}

function permitMode(account: PermitAccount, totals: readonly Total[]): LimitContentionLevel {
  if (totals.some((total) => total.slots > total.concurrency || total.waitMs(0) > 0)) return "exceeded";
  return totals.some(({ waiting }) => waiting.some((other) => other !== account)) ? "contended" : "free";
}
