/** Tests instances as results and arguments, and follows the advice for a result that cannot be stored. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { aesGcmCodec, event, serve, service, workflow } from "@holdfast/sdk";
import { workflow as v1Workflow } from "@holdfast/sdk/v1";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";

import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

class Receipt {
  card = "card  of Ada";
  at = new Date(0);
}
class PrintableReceipt extends Receipt {
  print(): void {}
}
const PLAIN = { card: "card  of Ada", at: new Date(0) };
const anyValue = { "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) } };
const codec = aesGcmCodec({ keys: { k: new Uint8Array(32) }, current: "k", acceptPlain: ["input"] });

test("the first execution and a replay both receive an instance as a plain object", async () => {
  const seen = [];
  const shop = service("shop", {
    order: async (ctx) => {
      seen.push(await ctx.run("charge", () => new Receipt()));
      await ctx.sleep("1d");
    },
  });
  await using engine = await createTestEngine({ services: [shop] });
  await engine.send(shop.order);
  await engine.advance("2d");
  assert.deepEqual(seen, [PLAIN, PLAIN]);
});

for (const [entryPoint, define, expected] of [
  ["holdfast", workflow, "UnstorableValueError"],
  ["holdfast/v1", v1Workflow, "stored"],
] as const) {
  test(`with ${entryPoint}, an instance as an argument of a ctx method has the outcome "${expected}"`, async () => {
    const archive = service("archive", { add: async () => {} });
    const outcomes = new Set<string>();
    const order = define("order", { warnings: false, promises: { paid: anyValue } }, async (ctx) => {
      const receipt = new Receipt();
      const uses: Array<() => unknown> = [
        () => ctx.send(archive.add, receipt),
        () => ctx.call(archive.add, { receipt }),
        () => ctx.state.set("receipt", receipt),
        () => ctx.state.list("receipts").append(receipt),
        () => ctx.emit(event("paid"), receipt),
        () => ctx.promise("paid").resolve(receipt),
        () => ctx.sendSignal(ctx.invocationId, "paid", receipt),
        () => ctx.resolveAwakeable(ctx.awakeable("paid").id, receipt),
      ];
      for (const use of uses) {
        try {
          await use();
          outcomes.add("stored");
        } catch (error) {
          outcomes.add(error.name === expected ? expected : String(error));
        }
      }
      return [receipt, await ctx.run("charge", () => receipt)];
    });
    await using engine = await createTestEngine({ services: [order, archive] });
    assert.deepEqual(await engine.call(order, "1"), [PLAIN, PLAIN]);
    assert.deepEqual([...outcomes], [expected]);
  });
}

/** Pauses an invocation whose concurrent steps return `values`. */
async function pauseWith(t, values: readonly unknown[], options = {}) {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const seen = { executions: 0, log: "", results: undefined };
  const charge = (value: unknown): unknown => {
    seen.executions += 1;
    return value;
  };
  const shop = service("shop", {
    order: async (ctx) => {
      const results = await Promise.all(values.map((value) => ctx.run("charge", () => charge(value))));
      seen.results = results.map(Number);
    },
  });
  const log = ({ message }): void => void (seen.log += message);
  const endpoint = await serve({ services: [shop], port: 0, log, ...options });
  t.after(() => endpoint.close());
  await client.admin.deployments.register({ url: endpoint.url });
  const { invocationId: id } = await client.send(shop.order);
  await until(async () => (await client.admin.invocations.get(id)).hasUnstoredResult);
  await client.admin.deployments.register({ url: endpoint.url, force: true });
  const cli = (args: string[]) => runInProcess(args, { variables: { HOLDFAST_ADMIN_URL: server.adminUrl } });
  const run = async (line: string): Promise<string> => {
    const { stdout, stderr } = await cli(line.split(" ").slice(1));
    assert.equal(stderr, "");
    return stdout;
  };
  return { id, seen, run, cli, client };
}

test("the suggested commands supply results without repeating the steps", async (t) => {
  const { id, seen, run } = await pauseWith(t, [Symbol(), Symbol()]);
  assert.match(seen.log, /a symbol.*The step has already run/);
  const description = await run(`holdfast invocations describe ${id}`);
  assert.doesNotMatch(description, /\bresume\b/);
  const commands = new Set(
    description.match(/holdfast invocations complete-step \w+ --command \d+ --value/g),
  );
  for (const [index, command] of [...commands].entries()) await run(`${command} ${index}`);
  await until(() => seen.results);
  assert.deepEqual([seen.results, seen.executions], [[0, 1], 2]);
});

test("the error omits the result's data, because viewers can read errors", async (t) => {
  const { id, seen, client } = await pauseWith(t, [new PrintableReceipt()]);
  assert.doesNotMatch(seen.log + JSON.stringify(await client.admin.invocations.get(id)), /of Ada/);
});

test("resume warns about the step, and still resumes", async (t) => {
  const { id, seen, run, cli, client } = await pauseWith(t, [Symbol()]);
  await run("holdfast invocations resume --status backing-off --yes");
  for (const selection of [[id, "--dry-run"], [id], [id, id.slice(0, -1), "--dry-run"], ["shop"]]) {
    const { stderr } = await cli(["invocations", "resume", ...selection, "--yes"]);
    assert.match(stderr, new RegExp(`Warning: .*${id}.*already run.*complete-step`));
    await until(async () => (await client.admin.invocations.get(id)).hasUnstoredResult);
  }
  assert.equal(seen.executions, 3);
});

test("a rollback warns that the step runs again, and resumes the invocation", async (t) => {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const deploy = async (result: unknown) => {
    const shop = service("shop", { order: (ctx) => ctx.run("charge", () => result) });
    const endpoint = await serve({ services: [shop], port: 0, log: () => {} });
    t.after(() => endpoint.close());
    await client.admin.deployments.register({ url: endpoint.url });
    return shop;
  };
  const shop = await deploy(PLAIN);
  await deploy(Symbol());
  const handle = await client.send(shop.order);
  const read = () => client.admin.invocations.get(handle.invocationId);
  await until(async () => (await read()).hasUnstoredResult);
  for (const flag of ["--dry-run", "--yes"]) {
    const { stdout } = await runInProcess(["services", "rollback", "shop", "--reason", "receipts", flag], {
      variables: { HOLDFAST_ADMIN_URL: server.adminUrl },
    });
    assert.match(stdout, /In 1 paused invocation, .*runs the step again/);
    assert.doesNotMatch(stdout, /without repeating successful steps/);
  }
  assert.deepEqual(await handle.attach(), PLAIN);
});

for (const command of ["move", "repair"]) {
  test(`${command} repeats the steps of several invocations with the fixed code`, async (t) => {
    const { server } = await QueryHarness.start(t);
    const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
    let [result, executions] = [new PrintableReceipt() as Receipt, 0];
    const shop = service("shop", {
      order: async (ctx) => {
        const receipt = await ctx.run("charge", () => ((executions += 1), result));
        return ctx.run("save", () => receipt.card);
      },
    });
    const deploy = async (): Promise<void> => {
      const endpoint = await serve({ services: [shop], port: 0, log: () => {}, codec });
      t.after(() => endpoint.close());
      await client.admin.deployments.register({ url: endpoint.url });
    };
    await deploy();
    const handles = await Promise.all([client.send(shop.order), client.send(shop.order)]);
    const ids = handles.map(({ invocationId }) => invocationId);
    for (const id of ids) await until(async () => (await client.admin.invocations.get(id)).hasUnstoredResult);
    result = PLAIN;
    await deploy();
    const cli = (args: string[]) =>
      runInProcess(args, { variables: { HOLDFAST_ADMIN_URL: server.adminUrl } });
    let args = ["invocations", "move", ...ids, "--resume"];
    if (command === "repair") {
      const plan = await cli(["repair", ...ids, "--dry-run"]);
      args = ["repair", ...ids, "--answer", /--answer (\w+=resume)/.exec(plan.stdout)?.[1] ?? ""];
    }
    const { code, stdout, stderr } = await cli([...args, "--yes"]);
    assert.equal(code, 0, stdout + stderr);
    for (const id of ids)
      await until(async () => (await client.admin.invocations.get(id)).status === "completed");
    assert.equal(executions, 4);
  });
}

const failingCodec = {
  encode: (value, root, place) => {
    if (place.kind === "step") throw new Error("the key service is down");
    return codec.encode(value, root, place);
  },
  decode: (bytes) => (bytes.length === 0 ? undefined : JSON.parse(new TextDecoder().decode(bytes))),
};

for (const [name, value, options] of [
  ["is too large", "of Ada".repeat(2_000), { messageBytesMax: 4_096 }],
  ["is too large and an object", ["of Ada".repeat(2_000)], { messageBytesMax: 4_096 }],
  ["has a method", new PrintableReceipt(), {}],
  ["has no public data", new Response("of Ada"), {}],
  ["the codec fails to encode", PLAIN, { codec: failingCodec }],
] as const) {
  test(`an operator replaces a result that ${name}`, async (t) => {
    const { id, seen, run } = await pauseWith(t, [value], options);
    assert.doesNotMatch(await run(`holdfast invocations describe ${id}`), /of Ada|\bresume\b/);
    await run(`${/holdfast invocations complete-step.*--value/.exec(seen.log)[0]} 17`);
    await until(() => seen.results);
    assert.deepEqual([seen.results, seen.executions], [[17], 1]);
  });
}

test("with encryption, an omitted result reveals no data", async (t) => {
  const value = new Map([["of Ada", new PrintableReceipt()]]);
  const { id, seen, client } = await pauseWith(t, [value], { codec });
  const { invocations } = client.admin;
  const stored = JSON.stringify([await invocations.get(id), await invocations.journal(id), seen.log]);
  assert.match(stored, /the method print/);
  assert.doesNotMatch(stored, /of Ada/);
});
