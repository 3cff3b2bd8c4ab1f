/** Tests the fuzzer against targets with planted bugs. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { OptionError } from "@holdfast/testkit";

import { ByteSource, lengthPrefixed } from "./engine/byte-source.ts";
import { Coverage } from "./engine/coverage.ts";
import { InputRunner, findingKey, minimise } from "./engine/input-runner.ts";
import { Mutator } from "./engine/mutate.ts";
import { Random } from "./engine/random.ts";
import { Finding, tryDecode, type Target } from "./engine/target.ts";
import { readOptions } from "./options.ts";
import { findTarget, targets } from "./targets.ts";

function attemptsAt(run: Target["run"]): InputRunner {
  return new InputRunner({ name: "planted", decodes: "", seeds: () => [], run });
}

const INPUT = Uint8Array.of(1, 2, 3);

describe("an attempt", () => {
  it("reports an undocumented error and ignores a documented one", async () => {
    const decode = (): never => {
      throw new RangeError("broken");
    };
    assert.ok((await attemptsAt(decode).run(INPUT)) instanceof RangeError);
    assert.equal(await attemptsAt(() => tryDecode([RangeError], decode)).run(INPUT), undefined);
    assert.ok((await attemptsAt(() => tryDecode([TypeError], decode)).run(INPUT)) instanceof RangeError);
  });

  it("reports prototype pollution and reverts it", async () => {
    const attempts = attemptsAt(() => void Reflect.set(Object.prototype, "polluted", 1));
    const all = await attempts.runAll([INPUT]);
    assert.match(String(all?.found), /Object\.prototype was polluted with the property polluted/);
    assert.equal(Reflect.get({}, "polluted"), undefined);
  });

  it("reports an allocation that is excessive for the input size", async () => {
    const kept: Uint8Array[] = [];
    const found = await attemptsAt(() => void kept.push(new Uint8Array(200 * 1024 * 1024))).runAlone(INPUT);
    assert.match(String(found), /bytes were allocated/);
    assert.equal(kept.length, 1);
  });

  it("is repeated until the input is minimal", async () => {
    const attempts = attemptsAt((input) => {
      if (input.includes(7) && input.includes(9)) throw new Finding("seven and nine");
    });
    const input = Uint8Array.from({ length: 100 }, (_, index) => index);
    const found = await attempts.runAlone(input);
    assert.deepEqual([...(await minimise(attempts, input, findingKey(found), 2_000))], [7, 9]);
  });
});

describe("the mutator", () => {
  it("produces the same inputs from the same seed, without modifying the originals", () => {
    const seed = Buffer.from('{"a":[1,2]}');
    const made = (): string[] => {
      const mutator = new Mutator(new Random(5), { tokens: ["null"], hasJson: true });
      return Array.from({ length: 500 }, () => Buffer.from(mutator.mutate(seed, seed)).toString("base64"));
    };
    const first = made();
    assert.deepEqual(made(), first);
    assert.equal(seed.toString(), '{"a":[1,2]}');
    assert.ok(new Set(first).size > 250);
  });
});

describe("coverage", () => {
  it("reports new coverage once, and again after an undo or a reset", () => {
    const target = findTarget("values");
    const [seed] = target.seeds();
    assert.ok(seed !== undefined);
    const coverage = new Coverage();
    const isNew = (input: Uint8Array): boolean => {
      void target.run(input);
      return coverage.sample();
    };
    assert.equal(isNew(seed), true);
    coverage.undo();
    assert.equal(isNew(seed), true);
    assert.equal(isNew(seed), false);
    assert.ok(coverage.blocks > 10);
    coverage.reset();
    assert.equal(coverage.blocks, 0);
    assert.equal(isNew(seed), true);
    coverage.close();
  });
});

describe("a byte source", () => {
  it("reads back what was written, and returns zeros past the end", () => {
    const source = new ByteSource(
      Buffer.concat([Uint8Array.of(9), lengthPrefixed("text"), Uint8Array.of(1, 2)]),
    );
    assert.deepEqual(
      [source.byte(), source.text(), source.uint16(), source.isEmpty],
      [9, "text", 0x0201, true],
    );
    assert.deepEqual([source.byte(), source.bytes().length], [0, 0]);
  });
});

describe("a run", () => {
  it("parses its options", () => {
    const names = targets.map(({ name }) => name);
    assert.equal(readOptions([], names).targets, names);
    assert.deepEqual(readOptions(["--target", "values"], names).targets, ["values"]);
    assert.throws(() => readOptions(["--target", "vales"], names), OptionError);
    assert.throws(() => readOptions(["--minutes", "0"], names), OptionError);
    assert.throws(() => readOptions(["--replay", "x"], names), OptionError);
  });
});
