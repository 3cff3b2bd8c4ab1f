/** Tests what a repair asks before it resumes an invocation on a deployment that is not the current one. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import { handler, inProcessEndpoint, service } from "@holdfast/sdk";

import { TestEngine } from "../../../hosts/embedded/test-engine.ts";
import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { request } from "../../../hosts/embedded/testing/semantics-harness.ts";
import { answerAll, openKinds, repairsOf } from "./testing/repair-harness.ts";

/** Each release has its own address, and its steps report its name. */
async function start(t) {
  const outage = new Outage();
  const shopOf = (release) => {
    const run = (ctx) => ctx.run("request", () => outage.retryable(release));
    return service("shop", {
      pause: handler({ retry: { attempts: 1, whenExhausted: "pause" } }, run),
      retry: handler({ retry: { initial: "1d", max: "1d" } }, run),
      async order(ctx) {
        const note = (name, options?) => ctx.run(name, () => void outage.done.push(name), options);
        await note("reserve", { undo() {} });
        if (release === "v2") await note("check");
        await note("invoice");
        await outage.step(ctx, "ship");
      },
      unstored: (ctx) => ctx.run("insert", () => (outage.done.push(release), Symbol("9.90"))),
    });
  };
  const endpointOf = (release) => inProcessEndpoint([shopOf(release)], { log: () => {} });
  const endpoints = new Map([["embedded", endpointOf("embedded")]]);
  const engine = await TestEngine.open({ services: [], log: () => {} }, { endpoints });
  t.after(() => engine.close());
  const ids = new Map();
  const deploy = async (name, release) => {
    if (!ids.has(name)) {
      ids.set(name, engine.engine.deploymentId());
      endpoints.set(name, endpointOf(name));
    }
    await request(engine, {
      kind: "register-deployment",
      id: ids.get(name),
      url: `${IN_PROCESS_SCHEME}${name}`,
      manifest: endpoints.get(name).manifest,
      // An unchanged registration of an in-process endpoint has no effect.
      metadata: release === undefined ? {} : { reason: "errors" },
      headers: {},
      force: release !== undefined,
      breaking: false,
      dryRun: false,
      ...(release && { release }),
    });
  };
  const rollBack = (name) => deploy(name, { intent: "rollback", services: ["shop"] });
  const send = async (name) => {
    await engine.send(shopOf("")[name]);
    await engine.advance("1s");
  };
  await deploy("v1");
  return { outage, deploy, rollBack, send, ...repairsOf(engine) };
}

for (const name of ["pause", "retry"])
  it(`asks before it continues on a deployment that was rolled back, after a ${name}`, async (t) => {
    const { outage, deploy, rollBack, send, repair } = await start(t);
    await deploy("v2");
    await send(name);
    await rollBack("v1");
    outage.end();
    const asked = await repair();
    assert.deepEqual([openKinds(asked), outage.done], [["rolled-back 1"], []]);
    assert.match(asked.questions[0].answers.at(-1).description, /move ID --resume.*cancel ID/);
    await repair(answerAll(asked, "resume"));
    assert.deepEqual(outage.done, ["v2"]);
  });

it("needs both answers if an invocation on a rolled-back deployment has another question", async (t) => {
  const { outage, deploy, rollBack, send, repair } = await start(t);
  await deploy("v2");
  await send("unstored");
  await rollBack("v1");
  const asked = await repair();
  assert.deepEqual(openKinds(asked), ["unstored-result 1", "rolled-back 1"]);
  for (const { id } of asked.questions) await repair({ [id]: "resume" });
  assert.equal(outage.done.length, 1);
  await repair(answerAll(asked, "resume"));
  assert.equal(outage.done.length, 2);
});

it("does not resume a planned invocation whose deployment is rolled back after the plan", async (t) => {
  const { outage, deploy, rollBack, send, plan, apply } = await start(t);
  await deploy("v2");
  await send("pause");
  const first = await plan();
  await rollBack("v1");
  outage.end();
  assert.deepEqual([first.done, openKinds(await apply(first)), outage.done], [1, ["rolled-back 1"], []]);
});

for (const name of ["pause", "retry"])
  it(`asks if it has made no progress on a deployment that is no longer the newest, after a ${name}`, async (t) => {
    const { outage, deploy, send, plan, repair } = await start(t);
    await send(name);
    await deploy("v2");
    assert.equal((await repair()).resumed, 1);
    const asked = await repair();
    assert.deepEqual(
      [asked.resumed, openKinds(asked), asked.outcome],
      [0, ["older-deployment 1"], "needs-answers"],
    );
    assert.match(asked.questions[0].answers.at(-1).description, /move ID --resume/);
    assert.equal((await repair(answerAll(asked, "resume"))).resumed, 1);
    const { repair: repeated } = await plan(answerAll(asked, "resume"));
    assert.deepEqual(openKinds(repeated), ["older-deployment 1"]);
    outage.end();
    await repair(answerAll(repeated, "resume"));
    assert.deepEqual(outage.done, ["v1"]);
  });

it("resumes repeatedly on the newest deployment without a question", async (t) => {
  const { send, repair } = await start(t);
  await send("pause");
  assert.deepEqual([(await repair()).resumed, (await repair()).resumed], [1, 1]);
});

it("runs a new step before kept work if the operator confirms that no step was renamed", async (t) => {
  const { outage, deploy, send, plan, repair } = await start(t);
  await send("order");
  await deploy("v2");
  outage.end();
  const { questions } = (await plan()).repair;
  const answers = questions.map(({ id, kind }) => [id, kind === "changed-code" ? "rerun" : "keep"]);
  await repair(Object.fromEntries(answers));
  assert.deepEqual(outage.done, ["reserve", "invoice", "reserve", "check", "ship"]);
});
