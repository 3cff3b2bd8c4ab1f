import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeValue, encodeValue } from "@holdfast/protocol";
import { inProcessEndpoint, service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { checkEncodedInput } from "../../base/index.ts";
import { TestEngine } from "./test-engine.ts";

const Note = z.object({ text: z.string(), count: z.number() });

/** Returns the engine's verdicts on `note` as an input, as the value of a promise, and as the value of an awakeable. */
async function verdicts(note: unknown, options = {}): Promise<string[]> {
  let awakeableId = "";
  const wait = async (ctx) => {
    const { id, promise } = ctx.awakeable(Note);
    awakeableId = id;
    await promise;
  };
  const review = workflow("review", { input: Note, promises: { note: Note } }, async () => {});
  const notes = service("notes", { wait });
  const endpoint = inProcessEndpoint([review, notes], options);
  await using engine = await TestEngine.open(
    { services: [] },
    { endpoints: new Map([["embedded", endpoint]]) },
  );
  const waiting = await engine.send(notes.wait);
  await engine.settle();
  const { input, promises } = endpoint.manifest.services[0].handlers[0].certain;
  const what = { service: "review", handler: "run" };
  const check = async (certain) => checkEncodedInput(encodeValue(note), { what, certain });
  const resolve = () => engine.resolveAwakeable(awakeableId, note).then(() => waiting.attach());
  const results = await Promise.allSettled([check(input), check(promises.note), resolve()]);
  return results.map((result) => (result.status === "fulfilled" ? "accepted" : result.reason.code));
}

const ENVELOPES = {
  "a tagged value in a field": (data: string) => ({ iv: Uint8Array.of(1), data }),
  "a field that starts with a dollar sign": (data: string) => ({ $codec: 1, data }),
  "a string that starts with a dollar sign": (data: string) => ({ codec: "$1", data }),
};

for (const [name, envelope] of Object.entries(ENVELOPES))
  test(`the engine leaves a custom codec's value with ${name} to the handler`, async () => {
    const wrap = (value: unknown) => envelope(JSON.stringify(value ?? null));
    const codec = {
      encode: (value: unknown) => encodeValue(wrap(value)),
      decode: (bytes: Uint8Array) => JSON.parse(decodeValue(bytes)?.data ?? "null"),
    };
    assert.deepEqual(await verdicts(wrap({ text: "a", count: 2 }), { codec }), Array(3).fill("accepted"));
  });

test("with the default codec, the engine rejects a mismatch despite a dollar sign, a tag or an emoji", async () => {
  for (const note of [{ text: "$5" }, { text: "a", at: new Date(0) }, { text: "😀" }])
    assert.deepEqual(await verdicts(note), Array(3).fill("input-invalid"));
});
