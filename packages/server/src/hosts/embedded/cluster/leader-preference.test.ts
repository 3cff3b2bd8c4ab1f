import assert from "node:assert/strict";
import { it } from "node:test";

import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import { event, handler, object, service } from "@holdfast/sdk";
import { z } from "zod";

import { createInProcessEndpoints, EMBEDDED_ENDPOINT } from "../../../runtime/index.ts";
import {
  DEFINITION_HISTORY,
  definitionsOf,
  NO_SERVICES_RANK,
  rankOf,
  withDefinitions,
} from "./definition-history.ts";
import {
  compareDefinitions,
  electionDelayMs,
  HandoverBackoff,
  recordDefinitions,
} from "./leader-preference.ts";

const run = async () => {};
const define = (...services) => definitionsOf(createInProcessEndpoints(services).get(EMBEDDED_ENDPOINT));
const release = (name: string, number: number) => define(service(name, { [`run${number}`]: run }));
const historyOf = (...all) => all.reduce(withDefinitions, { entries: [] });
const [v1, v2, v3] = [1, 2, 3].map((number) => release("shop", number));
const web = release("web", 1);

function tablesWith(services, text?: string) {
  const schemaHashes = Object.fromEntries(services.map((each) => [each.name, each.schemaHashes]));
  const row = { url: `${IN_PROCESS_SCHEME}embedded`, manifest: { services, schemaHashes } };
  return { deployments: { loaded: () => [["id", row]] }, documents: { get: () => ({ text }) } };
}

it("definitions keep the rank of their first record through a rollback", () => {
  const history = historyOf(v1, v2, [], v1);
  assert.deepEqual(
    [[], web, v1, v2, v3].map((each) => rankOf(history, each)),
    [-1, -0.5, 0, 1, 1.5],
  );
});

it("a schema, a schedule or a rename makes definitions newer, but their order does not", () => {
  const other = service("other", { run });
  const history = historyOf(define(service("shop", { a: run, b: run }), other));
  assert.equal(rankOf(history, define(other, service("shop", { b: run, a: run }))), 0);
  for (const options of [{ input: z.string() }, { schedule: { cron: "0 2 * * *" } }])
    assert.equal(rankOf(history, define(service("shop", { a: handler(options, run), b: run }), other)), 0.5);
  assert.equal(rankOf(history, define(service("store", { renamedFrom: "shop" }, { a: run }))), 0.5);
});

it("the schemas of inputs, events and state count, except for their computed defaults", () => {
  let count = 0;
  const schemaOf = (total) => z.object({ total, id: z.number().default(() => count++) });
  for (const using of [
    (input) => service("shop", { a: handler({ input }, run) }),
    (schema) => service("shop", { a: handler({ on: event("paid", { schema }) }, run) }),
    (cart) => object("shop", { state: { cart } }, { a: run }),
  ]) {
    const [first, ...others] = [z.number(), z.number(), z.string()].map((total) =>
      define(using(schemaOf(total))),
    );
    assert.deepEqual(
      others.map((each) => rankOf(historyOf(first), each)),
      [0, 0.5],
      String(using),
    );
  }
});

it("unrelated definitions stay below the log's services after they have led", () => {
  const history = historyOf(v1, web);
  assert.deepEqual(
    [web, release("web", 2), v1, v2].map((each) => rankOf(history, each)),
    [0, 0.5, 1, 1.5],
  );
});

it("a full history drops its earliest record, not its lowest rank", () => {
  const history = historyOf(
    ...Array.from({ length: 120 }, (_, index) => release("shop", index)),
    web,
    release("web", 2),
  );
  assert.equal(history.entries.length, 100);
  assert.deepEqual(
    [web, release("web", 2), release("shop", 119)].map((each) => rankOf(history, each)),
    [0, 1, 99],
  );
});

it("definitions that were registered without a history count as older", () => {
  const { rank, documents } = recordDefinitions(tablesWith(v1), v2, assert.fail);
  assert.deepEqual([compareDefinitions(tablesWith(v2, documents[0].text), v1).rank, rank], [0, 1]);
});

it("an unreadable history is reported and left unchanged", (t) => {
  const warn = t.mock.fn();
  const tables = tablesWith(v1, '{"version":99}');
  const { rank, documents } = recordDefinitions(tables, v2, warn);
  assert.deepEqual([rank, documents], [0, []]);
  assert.deepEqual([warn.mock.callCount(), compareDefinitions(tables, v3).rank], [1, 0]);
});

it("only replicas that are known to have a lower rank delay their election", () => {
  const tables = tablesWith(v2, DEFINITION_HISTORY.write(historyOf(v1, v2)));
  assert.deepEqual(
    [v3, v2, undefined, v1, web, []].map((own) => electionDelayMs(compareDefinitions(tables, own))),
    [0, 0, 0, 2_000, 4_000, 4_000],
  );
  assert.equal(compareDefinitions(tables, undefined).rank, 1);
  assert.equal(electionDelayMs(compareDefinitions(tablesWith([]), v1)), 0);
});

it("a leader hands over less often if that fails", () => {
  const admitted = (backoff: HandoverBackoff, ownRank: number, length: number) =>
    Array.from({ length }, (_, second) => second).filter((second) =>
      backoff.admit(ownRank, "crashing", second * 1_000),
    );
  const backoff = new HandoverBackoff();
  assert.deepEqual(admitted(backoff, 0, 200), [0, 5, 15, 35, 75, 135, 195]);
  assert.equal(backoff.admit(0, "fixed", 200_000), true);
  assert.deepEqual(admitted(new HandoverBackoff(), NO_SERVICES_RANK, 16), [0, 5, 10, 15]);
});

it("values that a process computes at startup do not make its definitions newer", () => {
  const schemas = [
    (seed: number) => z.object({ default: z.string().default(`host-${seed}`) }),
    (seed: number) => z.object({ at: z.coerce.date().min(new Date(seed)) }),
  ];
  const variants = [
    (seed) => service("shop", { metadata: { host: `${seed}` } }, { a: run }),
    ...schemas.flatMap((schemaOf) => [
      (seed) => service("shop", { a: handler({ input: schemaOf(seed) }, run) }),
      (seed) => service("shop", { a: handler({ on: event("paid", { schema: schemaOf(seed) }) }, run) }),
    ]),
  ];
  assert.deepEqual(
    variants.map((variant) => rankOf(historyOf(define(variant(1))), define(variant(2)))),
    [0, 0, 0, 0, 0],
  );
});

it("a field counts even if it has the name of an ignored keyword, or no JSON Schema", () => {
  for (const optionsOf of [
    (type) => ({ output: z.object({ default: type }) }),
    (type) => ({ output: z.object({ metadata: type }) }),
    (type) => ({ input: z.object({ type, at: z.coerce.date() }) }),
  ]) {
    const [first, second] = [z.number(), z.string()].map((type) =>
      define(service("shop", { a: handler(optionsOf(type), run) })),
    );
    assert.equal(rankOf(historyOf(first), second), 0.5);
  }
});

it("no follower outranks a leader with the same code whose registration omitted the declared state", () => {
  const own = define(object("shop", { state: { cart: z.number() } }, { a: run }));
  const { rank, documents } = recordDefinitions(tablesWith([]), own, assert.fail);
  const tables = tablesWith(own, documents[0].text);
  assert.equal(compareDefinitions(tables, undefined).rank, rank);
  assert.equal(electionDelayMs(compareDefinitions(tables, own)), 0);
});

it("a leader warns of the services that it removes", () => {
  const warnings = (registered, own) => {
    const messages: string[] = [];
    recordDefinitions(tablesWith(registered), own, (message) => messages.push(message));
    return messages.join();
  };
  for (const registered of [v1, [...v1, ...web]])
    assert.match(warnings(registered, web), /services "shop", so/);
  assert.deepEqual([warnings(v1, []), warnings(v1, v2)], ["", ""]);
});

it("definitions cover others only with the same versions of all of their handlers and triggers, and more", () => {
  const paid = event("paid", { schema: z.string() });
  const nightly = { cron: "0 2 * * *" };
  const shop = (options, others = {}) => define(service("shop", { a: handler(options, run), ...others }));
  const registered = shop({ on: paid, schedule: nightly }, { b: run });
  for (const [own, expected] of [
    [registered, "neither"],
    [undefined, "neither"],
    [[...registered, ...web], "covers"],
    [shop({ on: [paid, event("other")], schedule: nightly }, { b: run }), "covers"],
    [shop({ on: paid, schedule: nightly }), "covered"],
    [shop({ on: paid }, { b: run }), "covered"],
    [shop({ schedule: nightly }, { b: run }), "covered"],
    [shop({ on: paid, schedule: nightly }, { c: run }), "neither"],
    [shop({ schedule: nightly }, { b: handler({ on: paid }, run) }), "neither"],
    [shop({ on: paid, schedule: { cron: "0 3 * * *" } }), "neither"],
    [shop({ on: event("paid", { schema: z.number() }), schedule: nightly }), "neither"],
    [shop({}, { b: handler({ input: z.number() }, run) }), "neither"],
  ]) {
    const comparison = compareDefinitions(tablesWith(registered), own);
    const actual = comparison.isCovered ? "covered" : comparison.coversRegistered ? "covers" : "neither";
    assert.equal(actual, expected, JSON.stringify(own));
    assert.equal(electionDelayMs(comparison), expected === "covered" ? 2_000 : 0);
  }
});
