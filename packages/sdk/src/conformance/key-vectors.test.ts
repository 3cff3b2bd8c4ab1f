import assert from "node:assert/strict";
import { test } from "node:test";

import {
  formatAwakeableId,
  formatInvocationId,
  hash32,
  parseAwakeableId,
  parseInvocationId,
  stepDedupName,
  StepKeyGenerator,
  type StepRole,
} from "@holdfast/protocol";
import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

import { SeededRandom } from "../context/random.ts";
import { digestHex, digestOf } from "../replay/digest.ts";
import { fromHex } from "./testing/hex.ts";

const vectors = readProtocolVectors("keys") as {
  invocationIds: Array<{ raw: string; id: string }>;
  invalidInvocationIds: string[];
  awakeableIds: Array<{ invocationId: string; signalIndex: number; id: string }>;
  stepKeys: Array<{
    name: string;
    invocationId: string;
    keptKeys?: {
      bases: Array<{ base: string; lastCompletionId: number }>;
      steps: Array<{ name: string; occurrence: number; key: string }>;
    };
    steps: Array<{ name: string; role: StepRole; completionId: number; key: string }>;
  }>;
  random: Array<{ seed: string; words: number[]; floats: number[]; uuids: string[]; alternating: unknown[] }>;
  hashes: Array<{ bytes: string; hash: number }>;
  originDigests: Array<{ origin: string; digest: string }>;
};

test("invocation IDs match the vectors", () => {
  for (const { raw, id } of vectors.invocationIds) {
    assert.equal(formatInvocationId(fromHex(raw)), id);
    assert.deepEqual(parseInvocationId(id), fromHex(raw));
  }
  for (const id of vectors.invalidInvocationIds) assert.equal(parseInvocationId(id), undefined, id);
});

test("awakeable IDs match the vectors", () => {
  for (const { invocationId, signalIndex, id } of vectors.awakeableIds) {
    assert.equal(formatAwakeableId(invocationId, signalIndex), id);
    assert.deepEqual(parseAwakeableId(id), { invocationId, signalIndex });
  }
});

test("step keys match the vectors", () => {
  for (const { name, invocationId, keptKeys = { bases: [], steps: [] }, steps } of vectors.stepKeys) {
    const keys = new StepKeyGenerator(invocationId, {
      bases: keptKeys.bases.map(({ base, lastCompletionId }) => [base, lastCompletionId]),
      steps: keptKeys.steps.map((step) => [step.name, step.occurrence, step.key]),
    });
    for (const step of steps) assert.equal(keys.next(stepDedupName(step), step.completionId), step.key, name);
  }
});

test("random values match the vectors", () => {
  for (const { seed, words, floats, uuids, alternating } of vectors.random) {
    const check = (expected: unknown[], next: (random: SeededRandom, index: number) => unknown): void => {
      const random = new SeededRandom(BigInt(seed));
      assert.deepEqual(
        expected.map((_, index) => next(random, index)),
        expected,
      );
    };
    check(words, (random) => random.next32());
    check(floats, (random) => random.next());
    check(uuids, (random) => random.uuid());
    check(alternating, (random, index) => (index % 2 === 0 ? random.next() : random.uuid()));
  }
});

test("hashes match the vectors", () => {
  for (const { bytes, hash } of vectors.hashes) assert.equal(hash32(fromHex(bytes)), hash);
});

test("the digests of origins match the vectors", () => {
  for (const { origin, digest } of vectors.originDigests) assert.equal(digestHex(digestOf(origin)), digest);
});
