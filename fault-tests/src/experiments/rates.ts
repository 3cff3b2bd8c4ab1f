/**
 * Queues calls from many tenants for one rate-limited provider. First measures each tenant's share of the rate, then kills
 * the server repeatedly.
 */
import { readFileSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { connect, type AdminClient } from "@holdfast/client";
import { EngineProcess, until } from "@holdfast/testkit";

import { byLength, vacuous, type Experiment, type Finding, type RunContext } from "../experiment.ts";
import { HandlerProcess } from "../process/handler-process.ts";
import { inParallel, post } from "../workload/http.ts";
import { between } from "../workload/random.ts";
import type { Request } from "../workload/rated-program.ts";
import type { Violation } from "../workload/violation.ts";

const PROGRAM = fileURLToPath(new URL("../workload/rated-program.ts", import.meta.url));
const HANDLER = "provider/*";
const CONCURRENCY = 20;
const OF_TENANT = 2;
const BURST = 20;
/** The weight of every tenth tenant. */
const WEIGHT = 3;
/**
 * The one weighted tenant whose concurrency limit is below its weight, so that the limit takes effect. Its share is not
 * measured, because it loses part of a turn whenever a busy server starts the calls of that turn together.
 */
const CAPPED = "t0";
const TOLERANCE = 0.02;
const SIZES = {
  short: { tenants: 50, calls: 2_000, perSecond: 100, seconds: 6, kills: 2 },
  long: { tenants: 1_000, calls: 100_000, perSecond: 500, seconds: 60, kills: 20 },
};

type Size = (typeof SIZES)["long"];

export const rates: Experiment = {
  name: "rates",
  tries:
    "Queues 100,000 calls from 1,000 tenants under rate limits, concurrency limits and weights, and after one minute repeatedly kills the server",
  minutes: 5,
  needs: [],
  run,
};

const tenantOf = (call: number, { tenants, calls }: Size): string =>
  `t${Math.floor((call * tenants) / calls)}`;
const weightOf = (tenant: string): number => (tenant.endsWith("0") ? WEIGHT : 1);
const concurrencyOf = (tenant: string): number => OF_TENANT * (tenant === CAPPED ? 1 : weightOf(tenant));

async function run(scope: RunContext): Promise<Finding> {
  const size = byLength(scope, SIZES);
  const [data, ledger] = [scope.directory.file("data"), scope.directory.file("requests")];
  const handlers = new HandlerProcess({ ledger, program: PROGRAM });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => handlers.kill());
  await handlers.start();
  let engine = stack.use(await EngineProcess.start({ data }));
  const admin = (): AdminClient => connect({ url: engine.ingressUrl, adminUrl: engine.adminUrl }).admin;
  const waiting = async (): Promise<number> => {
    const rule = (await admin().limitRules.list()).find(({ handler }) => handler === HANDLER);
    return (rule?.waiting ?? 0) + (rule?.running ?? 0);
  };
  await engine.register(handlers.url);
  await fill(admin(), engine.ingressUrl, size);
  scope.say(`${size.calls} calls are queued`);
  const resumedAt = Date.now();
  await admin().limitRules.resume(`handler:${HANDLER}`);
  await wait((size.seconds + 1) * 1_000);
  let faults = 0;
  for (let kill = 0; kill < size.kills; kill++) {
    if ((await waiting()) > 0) faults += 1;
    await engine.kill();
    engine = stack.use(await EngineProcess.start({ data }));
    await wait(between(scope.random, 300, 2_000));
  }
  await until(async () => (await waiting()) === 0, "the queue to drain", {
    msMax: 900_000,
    pauseMs: 1_000,
  });
  const lines = readFileSync(ledger, "utf8").trimEnd().split("\n");
  const requests = lines.map((line) => JSON.parse(line) as Request);
  const starts = await startsOf(admin());
  const shares = measureShares(starts, size);
  const made = new Set(requests.map(({ call }) => call)).size;
  const wrong = [...findLimitViolations(requests, starts, size, resumedAt), ...shares.wrong];
  // A run of a few seconds cannot judge whether the machine keeps up with the rate.
  if (scope.length === "long" && Math.abs(shares.rateError) > TOLERANCE) wrong.push(shares.note);
  const violations: Violation[] = wrong.map((text) => ({ kind: "wrong", text }));
  if (made < size.calls) violations.push({ kind: "lost", text: `${size.calls - made} calls never ran` });
  const largest = { "concurrent requests": requests.reduce((most, { all }) => Math.max(most, all), 0) };
  const proves = vacuous([faults === size.kills, "the queue was empty before the last kill"]);
  return {
    rounds: size.kills,
    faults,
    verified: made,
    violations,
    largest,
    notes: [shares.note],
    vacuous: proves,
  };
}

/** Enqueues the calls tenant by tenant, so that the arrival order is as unfair as possible. */
async function fill({ limitRules }: AdminClient, ingressUrl: string, size: Size): Promise<void> {
  await limitRules.set({
    handler: HANDLER,
    rate: `${size.perSecond}/1s`,
    burst: BURST,
    concurrency: CONCURRENCY,
  });
  await limitRules.set({ pattern: "*", concurrency: OF_TENANT });
  for (let index = 0; index < size.tenants; index += 10) {
    const tenant = `t${index}`;
    await limitRules.set({ pattern: tenant, weight: WEIGHT, concurrency: concurrencyOf(tenant) });
  }
  await limitRules.pause({ handler: HANDLER, because: "the queue is being filled" });
  await inParallel(Array.from({ length: size.calls }).keys(), 64, async (call) => {
    const { status, text } = await post(
      `${ingressUrl}/restate/scope/${tenantOf(call, size)}/send/provider/request`,
      { body: call },
    );
    if (status !== 202) throw new Error(`A send failed with ${status} ${text}`);
  });
}

type Start = { readonly tenant: string; readonly at: number };

/**
 * Returns the start times of the first attempts in order, by the engine's clock. The handlers' times are unsuitable because
 * attempts reach the handlers in bursts, after each sync.
 */
async function startsOf({ invocations }: AdminClient): Promise<Start[]> {
  const starts: Start[] = [];
  for await (const { scope = "", startedAt = "" } of invocations.each({ service: "provider", limit: 1_000 }))
    starts.push({ tenant: scope, at: Date.parse(startedAt) });
  return starts.sort((a, b) => a.at - b.at);
}

function findLimitViolations(
  requests: readonly Request[],
  starts: readonly Start[],
  size: Size,
  resumedAt: number,
): string[] {
  const perMs = size.perSecond / 1_000;
  // The largest excess of starts over the rate, in any interval that ends at the current start. A late timer may add less
  // than one start.
  let ahead = 0;
  const tooMany = starts.find(({ at }, index) => {
    ahead = Math.max(0, ahead - (at - (starts[index - 1]?.at ?? at)) * perMs) + 1;
    return ahead >= BURST + 1;
  });
  const findings = {
    "concurrent requests exceeded the handler's limit": requests.find(({ all }) => all > CONCURRENCY),
    "concurrent requests exceeded the tenant's limit": requests.find(
      ({ call, ofTenant }) => ofTenant > concurrencyOf(tenantOf(call, size)),
    ),
    "requests since the pause, including retries, exceeded the rate limit": requests.find(
      ({ at }, index) => index + 1 > BURST + (at - resumedAt) * perMs,
    ),
    "starts within an interval exceeded the rate and burst limits": tooMany,
  };
  return Object.entries(findings).flatMap(([what, found]) =>
    found === undefined ? [] : [`${what}: ${JSON.stringify(found)}`],
  );
}

/** Measures the tenants' shares during the fault-free period, after the initial burst. */
function measureShares(starts: readonly Start[], { tenants, perSecond, seconds }: Size) {
  const from = (starts[0]?.at ?? 0) + 500;
  const measured = starts.filter(({ at }) => at >= from && at < from + seconds * 1_000);
  const names = Array.from({ length: tenants }, (_, index) => `t${index}`).filter((name) => name !== CAPPED);
  const shared = measured.filter(({ tenant }) => tenant !== CAPPED).length;
  const perWeight = shared / names.reduce((sum, name) => sum + weightOf(name), 0);
  const counts = Map.groupBy(measured, ({ tenant }) => tenant);
  const turnsOf = (name: string): number => (counts.get(name)?.length ?? 0) / weightOf(name);
  const heavy = names.filter((name) => weightOf(name) > 1);
  const shareError = heavy.reduce((sum, name) => sum + turnsOf(name), 0) / heavy.length / perWeight - 1;
  const turnError = Math.max(...names.map((name) => Math.abs(turnsOf(name) - perWeight)));
  const rateError = measured.length / (perSecond * seconds) - 1;
  const percent = (error: number): string => `${(error * 100).toFixed(2)} %`;
  const note = `over ${seconds} s, the rate deviated by ${percent(rateError)}, the share of weight ${WEIGHT} by ${percent(shareError)}, and each tenant by at most ${turnError.toFixed(1)} of ${perWeight.toFixed(0)} starts per unit of weight`;
  // A round-robin turn that straddles the edge of the window causes a larger error when there are few turns.
  const isFair = Math.abs(shareError) <= Math.max(TOLERANCE, 0.5 / perWeight) && turnError <= 2;
  return { note, rateError, wrong: isFair ? [] : [note] };
}
