import assert from "node:assert/strict";
import { test } from "node:test";

import { aesGcmCodec, handler, inProcessEndpoint, service } from "@holdfast/sdk";

import { ScheduleOperations } from "../../admin/operations/schedules/schedule-operations.ts";
import { parseRequestJson } from "../../base/http/json-request.ts";
import { createTestEngine, TestEngine } from "../../hosts/embedded/test-engine.ts";

test("with a codec, a schedule runs with no input or its declared input, but not with any other plaintext input", async () => {
  const seen: unknown[] = [];
  const input = { z: 1, since: new Date(5), logo: Buffer.from("hi") };
  const schedule = [{ every: "1h" }, { name: "full", every: "2h", input }];
  const reports = service("reports", {
    build: handler({ schedule }, (ctx, given) => ctx.run("note", () => void seen.push(given))),
  });
  const codec = aesGcmCodec({ keys: { k: new Uint8Array(32) }, current: "k" });
  const endpoints = new Map([["embedded", inProcessEndpoint([reports], { codec })]]);
  await using engine = await TestEngine.open({ services: [], log: () => {} }, { endpoints });
  await engine.schedules.create("other", reports.build, { every: "1h", input: { z: 2 } });
  await engine.advance("2h");
  assert.deepEqual([seen.length, seen.filter((each) => each !== undefined)], [3, [input]]);
  const { invocationId } = await engine.send(reports.build);
  await engine.settle();
  assert.equal(
    engine.engine.tables.invocations.get(invocationId).status,
    "paused",
    "a caller still needs the key",
  );
  const [id] = (await engine.schedules.get("other")).running;
  assert.equal(engine.engine.tables.invocations.get(id).status, "paused");
});

const BUFFER = { data: Buffer.from("hi"), bytes: Uint8Array.of(1) };
const ID = 9223372036854775807n;
/** The input as the Go SDK writes it. */
const MARKED_INPUT = `{"id":${ID}\t \t  \t}`;

function echoService(options = {}) {
  return service("reports", { echo: handler(options, async (_ctx, input) => input) });
}

async function inputOfRun(engine, name: string): Promise<unknown> {
  return engine.handle((await engine.schedules.run(name, { overlap: "allow" })).invocationId).attach();
}

function createWithText({ engine }, name: string, input: string, more = "") {
  const body = `{"name":"${name}","service":"reports","handler":"echo","every":"1h","input":${input}${more}}`;
  return new ScheduleOperations(engine).create(parseRequestJson(body));
}

function setEdition({ engine }, edition: number) {
  const { meta, settings } = engine.tables;
  return engine.propose({ kind: "engine-started", epoch: meta.epoch, settings: { ...settings, edition } });
}

test("a Buffer in a declared input stays a Buffer, and an override replaces it until it is unset", async () => {
  const schedule = [
    { name: "plain", every: "1h", input: 1 },
    { every: "1h", input: BUFFER },
  ];
  await using engine = await createTestEngine({ services: [echoService({ schedule, renamedFrom: "old" })] });
  assert.deepEqual(await inputOfRun(engine, "reports/echo/plain"), 1);
  for (const input of [undefined, Uint8Array.of(2), Buffer.from("a"), "text", Buffer.from("b"), null]) {
    const info = await engine.schedules.update("reports/echo", { input });
    assert.deepEqual(await inputOfRun(engine, "reports/echo"), input ?? BUFFER);
    assert.deepEqual([info.overridden, "encodedInput" in info], [input ? ["input"] : [], false]);
  }
});

test("a marked integer is accepted and stays exact, but the same digits without the mark are rejected", async () => {
  await using engine = await createTestEngine({ services: [echoService()] });
  await createWithText(engine, "job", MARKED_INPUT);
  await createWithText(engine, "job", MARKED_INPUT);
  await engine.schedules.update("job", { every: "2h" });
  await assert.rejects(createWithText(engine, "job", `{"id":${ID}}`, ',"replace":true'), {
    code: "request-invalid",
  });
  assert.deepEqual(await inputOfRun(engine, "job"), { id: ID });
});

test("format 10 stores no encoded input, and a request can be repeated after its upgrade", async () => {
  const reports = echoService();
  await using engine = await createTestEngine({ services: [reports] });
  await setEdition(engine, 9);
  const create = () => engine.schedules.create("job", reports.echo, { every: "1h", input: BUFFER });
  const withoutMark = { ...BUFFER, data: new Uint8Array(BUFFER.data) };
  await create();
  await assert.rejects(createWithText(engine, "large", MARKED_INPUT), { code: "request-invalid" });
  assert.deepEqual(await inputOfRun(engine, "job"), withoutMark);
  await setEdition(engine, 10);
  await create();
  assert.deepEqual(await inputOfRun(engine, "job"), withoutMark);
});

for (const edition of [9, 10])
  test(`in edition ${edition}, an SDK that begins to send a declared Buffer registers again without force`, async () => {
    const endpoint = inProcessEndpoint([echoService({ schedule: { every: "1h", input: BUFFER } })]);
    const { manifest } = endpoint;
    const older = JSON.stringify(manifest, (key, value) =>
      key === "encodedScheduleInputs" ? undefined : value,
    );
    const endpoints = new Map([["embedded", { ...endpoint, manifest: JSON.parse(older) }]]);
    await using engine = await TestEngine.open({ services: [] }, { endpoints });
    await setEdition(engine, edition);
    assert.notDeepEqual(await inputOfRun(engine, "reports/echo"), BUFFER);
    const [{ id, url }] = engine.engine.tables.deploymentRows();
    const options = { metadata: {}, headers: {}, force: false, breaking: false, dryRun: false };

    const outcome = await engine.engine.propose({
      kind: "register-deployment",
      id,
      url,
      manifest,
      ...options,
    });

    assert.deepEqual(outcome, { ok: true, detail: { id, existed: true, unchanged: true } });
    await setEdition(engine, 10);
    assert.deepEqual(await inputOfRun(engine, "reports/echo"), BUFFER);
  });
