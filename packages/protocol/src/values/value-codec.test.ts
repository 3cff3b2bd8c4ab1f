import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

import * as fc from "fast-check";

import {
  decodeValue,
  encodeValue,
  registerErrorClass,
  UnstorableValueError,
  ValueDecodeError,
} from "../index.ts";
import { stripTypeMarkers } from "./value-type-markers.ts";

// -- round trips -----------------------------------------------------------------------------------------------------

test("long values are complete, and do not change when later values are encoded", () => {
  const values = [2_047, 70_000, 256 * 1024 - 2, 256 * 1024 + 2].flatMap((length) =>
    ["a", "é", "漢", "😀"].map((character) => "".padEnd(length, character)),
  );
  for (const [index, bytes] of values.map((value) => encodeValue(value)).entries())
    assert.ok(Buffer.from(JSON.stringify(values[index])).equals(bytes), `value ${index}`);
});

test("JSON is written exactly as JSON.stringify writes it", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const text = textOf(encodeValue(value));
      // JSON.stringify loses the sign of -0.
      if (!text.includes('"$') && !text.includes("-0")) assert.equal(text, JSON.stringify(value));
    }),
  );
  assert.equal(
    textOf(encodeValue({ a: 1, b: undefined, c: [null, "é\ud800"] })),
    '{"a":1,"c":[null,"é\\ud800"]}',
  );
});

test("any storable value survives a round trip", async () => {
  const key = fc.oneof(
    fc.string(),
    fc.constantFrom("$date", "$", "$object", "__proto__", "constructor", "toJSON"),
  );
  const { value } = fc.letrec<{ value: unknown }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 4, withCrossShrink: true },
      fc.string(),
      fc.double(),
      fc.integer(),
      fc.boolean(),
      fc.constant(null),
      fc.bigInt(),
      fc.constantFrom(-0, Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY),
      fc.date({ noInvalidDate: false }),
      fc.uint8Array({ maxLength: 20 }),
      fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes)),
      fc.float32Array({ maxLength: 4 }),
      fc.bigInt64Array({ maxLength: 4 }),
      fc.webUrl().map((url) => new URL(url)),
      fc.constantFrom(/a"b\/c/giu, /\d+/),
      fc.array(fc.oneof(tie("value"), fc.constant(undefined)), { maxLength: 4 }),
      fc.array(tie("value"), { maxLength: 4 }).map((items) => new Set(items)),
      fc.array(fc.tuple(tie("value"), tie("value")), { maxLength: 4 }).map((entries) => new Map(entries)),
      fc.dictionary(key, tie("value"), { maxKeys: 4, noNullPrototype: true }),
      fc.tuple(fc.string(), tie("value")).map(([message, cause]) => new RangeError(message, { cause })),
    ),
  }));
  await fc.assert(
    fc.property(value, (original) => {
      const bytes = encodeValue(original);
      JSON.parse(textOf(bytes));
      assert.deepStrictEqual(decodeValue(bytes), original);
    }),
    { numRuns: 500 },
  );
});

/** Values and their stored text. Existing journals contain these texts, so they must not change. */
const STORED: ReadonlyArray<readonly [value: unknown, text: string]> = [
  [undefined, ""],
  [null, "null"],
  ["text", '"text"'],
  [new Date(0), '{"$date":"1970-01-01T00:00:00.000Z"}'],
  [new Date(Number.NaN), '{"$date":null}'],
  [10n ** 20n, '{"$bigint":"100000000000000000000"}'],
  [Number.NaN, '{"$number":"NaN"}'],
  [Number.POSITIVE_INFINITY, '{"$number":"Infinity"}'],
  [Number.NEGATIVE_INFINITY, '{"$number":"-Infinity"}'],
  [-0, "-0"],
  [[1, undefined, 3], '[1,{"$undefined":true},3]'],
  [
    new Map<unknown, unknown>([
      ["a", 1],
      [{ b: 2 }, undefined],
    ]),
    '{"$map":[["a",1],[{"b":2},{"$undefined":true}]]}',
  ],
  [new Set([1, "a"]), '{"$set":[1,"a"]}'],
  [Uint8Array.of(1, 2, 255), '{"$bytes":"AQL/"}'],
  [Buffer.from([1, 2, 255]), '{ "$bytes":"AQL/"}'],
  [Float32Array.of(1.5, -2), '{"$typed":["Float32Array","AADAPwAAAMA="]}'],
  [new BigUint64Array([1n]), '{"$typed":["BigUint64Array","AQAAAAAAAAA="]}'],
  [Uint8Array.of(7, 8).buffer, '{"$typed":["ArrayBuffer","Bwg="]}'],
  [new DataView(Uint8Array.of(7, 8).buffer), '{"$typed":["DataView","Bwg="]}'],
  [new URL("https://example.com/a?b=c#d"), '{"$url":"https://example.com/a?b=c#d"}'],
  [/a\/"b/gi, '{"$regexp":["a\\\\/\\"b","gi"]}'],
  [{ $date: "mine" }, '{"$object":[["$date","mine"]]}'],
  [{ $date: "mine", at: new Date(0) }, '{"$date":"mine","at":{"$date":"1970-01-01T00:00:00.000Z"}}'],
  [{ $schema: "x" }, '{"$schema":"x"}'],
  [{ $set: { status: "paid" }, $ref: [{ $c: 1 }] }, '{"$set":{"status":"paid"},"$ref":[{"$c":1}]}'],
  [{ price: "$5" }, '{"price":"$5"}'],
];

for (const [value, text] of STORED) {
  test(`${text === "" ? "undefined" : text} is stored in this form and read back`, () => {
    const bytes = encodeValue(value);
    assert.equal(textOf(bytes), text);
    assert.deepStrictEqual(decodeValue(bytes), value);
  });
}

test("undefined properties are dropped, as JSON does", () => {
  assert.equal(textOf(encodeValue({ a: undefined, b: 1n, $c: undefined })), '{"b":{"$bigint":"1"}}');
  assert.deepEqual(decodeValue(encodeValue({ a: undefined, b: 1n })), { b: 1n });
  // The remaining object could be mistaken for a date.
  assert.deepEqual(decodeValue(encodeValue({ $date: "mine", a: undefined })), { $date: "mine" });
});

test("an object without a prototype is stored as a plain object", () => {
  const bare: object = Object.assign(Object.create(null) as object, { a: 1, b: new Date(5) });
  assert.deepStrictEqual(decodeValue(encodeValue(bare)), { a: 1, b: new Date(5) });
});

test("a view is stored without the rest of its buffer", () => {
  const view = new Uint16Array(Uint16Array.of(1, 2, 3, 4).buffer, 2, 2);
  assert.deepStrictEqual(decodeValue(encodeValue(view)), Uint16Array.of(2, 3));
  assert.deepStrictEqual(decodeValue(encodeValue(Buffer.from("xhi").subarray(1))), Buffer.from("hi"));
});

test("a Buffer is restored as a Buffer wherever it is nested, and other bytes are not", () => {
  const value = {
    '{ "$bytes":"': '{ "$bytes":"AQL/"}',
    list: [Buffer.from("a"), Uint8Array.of(1), Buffer.alloc(0)],
    map: new Map<unknown, unknown>([[Buffer.from("key"), new Set([Buffer.from("b")])]]),
    $bytes: { $bytes: Buffer.from("c") },
  };
  const revived = decodeValue(encodeValue(value)) as typeof value;
  assert.deepStrictEqual(revived, value);
  assert.equal(revived.list[0]?.toString(), "a");
  const { cause } = decodeValue(encodeValue(new Error("x", { cause: Buffer.from("d") }))) as Error;
  assert.equal(String(cause), "d");
});

test("values from another realm keep their types", () => {
  const foreign: unknown = runInNewContext(
    "({ a: [new Date(5)], m: new Map([[1, new Set([2])]]), e: new TypeError('x') })",
  );
  const { e, ...rest } = decodeValue(encodeValue(foreign)) as { e: Error };
  assert.deepEqual(rest, { a: [new Date(5)], m: new Map([[1, new Set([2])]]) });
  assert.ok(e instanceof TypeError);
});

test("the same object in two places is stored twice", () => {
  const shared = { at: new Date(1) };
  assert.deepStrictEqual(decodeValue(encodeValue([shared, shared])), [shared, shared]);
});

test("results do not overlap, whatever their size", () => {
  const sizes = [0, 10, 2000, 3000, 8000, 20_000, 5];
  const encoded = sizes.map((size) => encodeValue("é".repeat(size)));
  for (const [index, size] of sizes.entries()) {
    assert.equal(decodeValue(encoded[index] ?? new Uint8Array(0)), "é".repeat(size));
  }
});

// -- errors ----------------------------------------------------------------------------------------------------------

test("an error keeps class, message, stack, cause and its own properties", () => {
  const original = Object.assign(new TypeError("wrong", { cause: new Error("inner") }), {
    code: "E_X",
    at: new Date(1),
  });
  const revived = decodeValue(encodeValue(original));
  assert.ok(revived instanceof TypeError);
  assert.deepStrictEqual(revived, original);
  assert.equal(revived.stack, original.stack);
  assert.ok(revived.cause instanceof Error);
  assert.ok(!Object.keys(revived).includes("cause"));
});

test("an AggregateError keeps its errors", () => {
  const revived = decodeValue(encodeValue(new AggregateError([new RangeError("a"), "b"], "many")));
  assert.ok(revived instanceof AggregateError);
  assert.ok(revived.errors[0] instanceof RangeError);
  assert.equal(revived.errors[1], "b");
});

test("a class that is not registered comes back as an error of that name", () => {
  class CardDeclined extends Error {
    override readonly name = "CardDeclined";
  }
  const revived = decodeValue(encodeValue(new CardDeclined("no")));
  assert.ok(revived instanceof Error);
  assert.equal(revived.name, "CardDeclined");
  assert.equal(`${revived}`, "CardDeclined: no");
});

test("a registered class comes back as an instance", () => {
  class StockError extends Error {
    readonly left: number;
    constructor(left: number) {
      super("out of stock");
      this.left = left;
    }
  }
  registerErrorClass(StockError, "value-codec-test/StockError");
  const revived = decodeValue(encodeValue(new StockError(3)));
  assert.ok(revived instanceof StockError);
  assert.equal(revived.left, 3);
  assert.equal(revived.message, "out of stock");
});

test("a subclass of a registered class is restored as the registered class", () => {
  class StorageError extends Error {}
  class DiskFullError extends StorageError {
    override readonly name = "DiskFullError";
  }
  class VeryFullError extends DiskFullError {}
  registerErrorClass(StorageError, "value-codec-test/StorageError");
  for (const errorClass of [DiskFullError, VeryFullError]) {
    const { cause } = decodeValue(encodeValue(new Error("no", { cause: new errorClass("full") }))) as Error;
    assert.ok(cause instanceof StorageError);
    assert.equal(`${cause}`, "DiskFullError: full");
  }
  class ParseError extends SyntaxError {
    override readonly name = "ParseError";
  }
  assert.ok(decodeValue(encodeValue(new ParseError("x"))) instanceof SyntaxError);
});

test("an anonymous class requires an explicit name to be registered", () => {
  const made = (() => class extends Error {})();
  assert.throws(() => registerErrorClass(made), /^TypeError: registerErrorClass expects a class/);
  assert.throws(() => registerErrorClass(new Error("x") as never), TypeError);
  registerErrorClass(made, "value-codec-test/Made");
  assert.ok(decodeValue(encodeValue(new made("x"))) instanceof made);
});

test("removing the marks from a stored value gives the text that the first release wrote", () => {
  class CardError extends TypeError {
    override readonly name = 'Card "Error"';
  }
  const error = Object.assign(new CardError("no"), { stack: undefined, card: Buffer.from("hi") });
  const text = textOf(encodeValue({ '{"$error":{"$class":"x",': error }));
  assert.notEqual(stripTypeMarkers(text), text);
  assert.equal(
    stripTypeMarkers(text),
    '{"{\\"$error\\":{\\"$class\\":\\"x\\",":{"$error":{"name":"Card \\"Error\\"","message":"no","card":{"$bytes":"aGk="}}}}',
  );
});

test("unstorable properties are omitted from an error, but only from an error", () => {
  const error: Error & { request?: unknown } = new Error("failed", { cause: () => 1 });
  error.request = { socket: { write() {} }, error };
  const revived = decodeValue(encodeValue(Object.assign(error, { status: 502 }))) as Error & {
    status: number;
  };
  assert.equal(revived.status, 502);
  assert.equal(revived.cause, undefined);
  assert.ok(!("request" in revived));
});

test("an error without a stack does not get the decoder's stack", () => {
  const error = new RangeError("x");
  Reflect.set(error, "stack", undefined);
  assert.equal((decodeValue(encodeValue(error)) as Error).stack, "RangeError: x");
});

// -- what cannot be stored -------------------------------------------------------------------------------------------

class Account {
  readonly id = 1;
  close(): void {}
}
class OwnMap extends Map<string, number> {}
const circle: { name: string; self?: unknown } = { name: "a" };
circle.self = { deeper: [circle] };

const UNSTORABLE: ReadonlyArray<readonly [value: unknown, message: RegExp]> = [
  [() => 1, /^result: a function cannot be stored in the journal\. Store /],
  [{ items: [1, 2, 3, { onClick() {} }] }, /^result\.items\[3\]\.onClick: a function cannot be stored/],
  [{ "a b": { "": Symbol("x") } }, /^result\["a b"\]\[""\]: a symbol cannot be stored/],
  [{ $a: [new Account()] }, /^result\.\$a\[0\]: an instance of Account cannot be stored/],
  [new Map([["k", new Account()]]), /^result\.get\("k"\): an instance of Account/],
  [new Map([[{}, { a: () => 1 }]]), /^result\.value\(0\)\.a: a function/],
  [new Map([[() => 1, 1]]), /^result\.key\(0\): a function/],
  [[new Set([1, () => 1])], /^result\[0\]\[1\]: a function/],
  [circle, /^result\.self\.deeper\[0\]: a reference back to an object that contains it/],
  [{ wait: Promise.resolve() }, /^result\.wait: a promise cannot be stored in the journal\. Await it/],
  [new WeakMap(), /an instance of WeakMap/],
  [new OwnMap(), /an instance of OwnMap/],
  [Object.create({ inherited: 1 }), /cannot be stored/],
  [Object(5), /an instance of Number/],
  [nested(501), /nesting deeper than 500 levels cannot be stored/],
  [{ toJSON: () => 1 }, /^result\.toJSON: a function/],
];

for (const [value, message] of UNSTORABLE) {
  test(`rejected: ${message.source}`, () => {
    assert.throws(
      () => encodeValue(value, "result"),
      (error) => error instanceof UnstorableValueError && message.test(error.message) && error.hint !== "",
    );
  });
}

test("values nested as deep as allowed are stored and read", () => {
  assert.deepStrictEqual(decodeValue(encodeValue(nested(500))), nested(500));
  let maps: unknown = new Map();
  for (let depth = 1; depth < 500; depth++) maps = new Map([["$", maps]]);
  assert.deepStrictEqual(decodeValue(encodeValue(maps)), maps);
});

// -- decoding --------------------------------------------------------------------------------------------------------

test("keys named __proto__ are treated as data and do not pollute prototypes", () => {
  const texts = [
    '{"__proto__":{"polluted":1}}',
    '{"__proto__":{"polluted":1},"a":{"$date":"1970-01-01T00:00:00.000Z"}}',
    '{"$object":[["__proto__",{"polluted":1}],["$a",1]]}',
    '{"$error":{"name":"Error","message":"","__proto__":{"polluted":1}}}',
    '{"$map":[["__proto__",{"polluted":1}]]}',
  ];
  for (const text of texts) {
    const value = decodeValue(bytesOf(text)) as Record<string, unknown>;
    assert.equal(value["polluted"], undefined, text);
  }
  assert.equal(({} as Record<string, unknown>)["polluted"], undefined);
  const own = decodeValue(bytesOf('{"__proto__":1,"a":{"$bigint":"1"}}'));
  assert.deepEqual(Object.keys(own as object), ["__proto__", "a"]);
});

test("foreign JSON that happens to use $ keys is ordinary data", () => {
  for (const text of [
    '{"$ref":"#/a"}',
    '{"$date":"x","more":1}',
    '{"a":{"$oid":"5"}}',
    '{"$":1}',
    '["$date"]',
  ]) {
    assert.deepEqual(decodeValue(bytesOf(text)), JSON.parse(text));
  }
});

/** Each of these looks like a tagged value, but the encoder would never write it. */
const NO_TAGS = [
  '{"$date":1}',
  '{"$date":"never"}',
  '{"$date":"room 5"}',
  '{"$date":"2026-02-30T25:00:00Z"}',
  '{"$bigint":"1.5"}',
  '{"$bigint":5}',
  '{"$number":"5"}',
  '{"$undefined":1}',
  '{"$bytes":"%"}',
  '{"$bytes":"AR=="}',
  '{"$typed":["Float32Array","AAA="]}',
  '{"$typed":["Array",""]}',
  '{"$typed":["constructor",""]}',
  '{"$typed":5}',
  '{"$map":[[1]]}',
  '{"$map":{}}',
  '{"$set":5}',
  '{"$regexp":["(",""]}',
  '{"$regexp":["a"]}',
  '{"$regexp":["a","g","more"]}',
  '{"$typed":["ArrayBuffer","Bwg=","more"]}',
  '{"$url":"not a url"}',
  '{"$error":{"name":"x"}}',
  '{"$error":[]}',
  '{"$error":null}',
  '{"$object":[[1,2]]}',
  '{"$set":{"a":[{"$map":7}]}}',
];

for (const text of NO_TAGS) {
  test(`foreign data: ${text}`, () => {
    assert.deepEqual(decodeValue(bytesOf(text)), JSON.parse(text));
  });
}

test("tagged values nested in foreign data are decoded normally", () => {
  assert.deepEqual(decodeValue(bytesOf('{"$set":{"at":{"$date":"1970-01-01T00:00:00.000Z"}}}')), {
    $set: { at: new Date(0) },
  });
});

test("values nested in foreign data are decoded only once, at any depth", () => {
  // Decoding twice at each level would take exponential time.
  for (const tag of ["$object", "$map"]) {
    const text = `${`{"${tag}":[[1,`.repeat(150)}{"$bigint":"7"}${",0]]}".repeat(150)}`;
    let value = decodeValue(bytesOf(text));
    for (let level = 0; level < 150; level++) value = (value as Record<string, unknown[][]>)[tag]?.[0]?.[1];
    assert.equal(value, 7n);
  }
  const escaped = '{"$object":[["$date","1970-01-01T00:00:00.000Z"]]}';
  assert.deepEqual(decodeValue(bytesOf(`{"$map":[[${escaped},1],[1]]}`)), {
    $map: [[{ $date: "1970-01-01T00:00:00.000Z" }, 1], [1]],
  });
});

test("a byte order mark is ignored", () => {
  assert.deepEqual(decodeValue(Uint8Array.of(0xef, 0xbb, 0xbf, 0x7b, 0x7d)), {});
});

const MALFORMED = ["{", "nul", "\u0000", `${'{"$set":['.repeat(2000)}${"]}".repeat(2000)}`];

for (const text of MALFORMED) {
  test(`malformed: ${JSON.stringify(text.slice(0, 50))}`, () => {
    assert.throws(() => decodeValue(bytesOf(text)), ValueDecodeError);
  });
}

test("bytes that are not UTF-8 are rejected", () => {
  assert.throws(() => decodeValue(Uint8Array.of(0x22, 0xff, 0x22)), ValueDecodeError);
});

test("any text produces a value or a ValueDecodeError", async () => {
  const tag = fc.constantFrom(
    "$date",
    "$map",
    "$set",
    "$error",
    "$object",
    "$typed",
    "$bytes",
    "$regexp",
    "$url",
    "$number",
  );
  const tagged = fc.tuple(tag, fc.jsonValue({ maxDepth: 3 })).map(([key, content]) => ({ [key]: content }));
  await fc.assert(
    fc.property(fc.oneof(fc.array(tagged), tagged, fc.jsonValue()), (document) => {
      try {
        decodeValue(bytesOf(JSON.stringify(document)));
      } catch (error) {
        assert.ok(error instanceof ValueDecodeError, String(error));
      }
    }),
    { numRuns: 1000 },
  );
});

function nested(depth: number): unknown {
  let value: unknown = [];
  for (let level = 1; level < depth; level++) value = [value];
  return value;
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
}

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
