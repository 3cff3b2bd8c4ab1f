/** In these programs, the comment `//! TEXT` marks each line that must have a warning with that text. No other line may have one. */
import assert from "node:assert/strict";
import { globSync, readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { writeFiles } from "../testing/load-project.ts";
import { findSourceWarnings } from "./source-warnings.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const IMPORT = 'import { handler, object, service, shared, transaction, workflow } from "holdfast/v1";';
const MISTAKE = 'let total = 0; await c.run("price", () => { total = 1; }); return total;';

function assertMarkedWarnings(files: Readonly<Record<string, string>>): void {
  using directory = new TemporaryDirectory();
  const root = realpathSync(directory.path);
  writeFiles(root, files);
  const warnings = findSourceWarnings([root], root);
  const wrong = Object.entries(files).flatMap(([name, text]) =>
    text.split(/\r?\n/).flatMap((line, index) => {
      const found = warnings.filter((warning) => warning.startsWith(`${join(name)}:${index + 1}: `));
      const [, expected] = line.split("//! ");
      const isRight =
        expected === undefined ? found.length === 0 : found.length === 1 && found[0]?.includes(expected);
      return isRight ? [] : [{ line, found }];
    }),
  );
  assert.deepEqual(wrong, []);
}

/** Makes a handler of each line, in both JavaScript and TypeScript. */
function assertHandlers(lines: string, prelude = ""): void {
  const handlers = lines.split("\n").map((line) => `workflow("w", {}, async (c, input) => { ${line}\n});`);
  const text = [IMPORT, prelude, ...handlers].join("\n");
  assertMarkedWarnings({ "a.mjs": text, "b.ts": text });
}

test("every form of assignment in a step is reported", () => {
  assertHandlers(
    `
    ${MISTAKE} //! assigns to \`total\`
    let x = 0; await c.run("a", () => (x += 1)); return { x }; //! x
    var x = 0; await c.run("a", function () { x++; }); return x; //! x
    let x; await c.run("a", () => { x ??= 1; }); return x; //! x
    let x; await c.run("a", () => { ({ x } = f()); }); return x; //! x
    let x; await c.run("a", () => { ({ a: [x = 1] } = f()); }); return x; //! x
    let x; await c.run("a", () => { [, ...x] = f(); }); return x; //! x
    let x; await c.run("a", () => { for (x of f()); }); return x; //! x
    let x; await c.run("a", () => f().then((y) => { x = y; })); return x; //! x
    await c.run("a", () => { input = 1; }); return input; //! input
    let x; const step = () => { x = 1; }; await c.run("a", step); return x; //! x
    let x; await c.run("a", () => load()); return x; function load() { x = 1; load(); } //! x
    let x; await c.run("a", traced(() => { x = 1; })); return x; //! x
    let x; await transaction(c, db, "a", () => { x = 1; }); return x; //! x
    let x; await c.cleanup((d) => d.run("a", () => { x = 1; })); return x; //! x
    let x; const d = c; await d.run("a", () => { x = 1; }); return x; //! x`.replaceAll("//! x", "//! `x`"),
  );
});

test("changes to a handler's objects and collections are reported", () => {
  assertHandlers(
    `
    const x = {}; await c.run("a", () => { x.id = 1; }); return x.id; //! changes \`x\`
    const x = []; await c.run("a", () => { x[0] = 1; }); return x.length; //! changes
    const x = { ids: [] }; await c.run("a", () => x.ids.push(1)); return x; //! changes
    const ids = []; const x = { ids }; await c.run("a", () => ids.push(1)); return x; //! changes
    const x = new Map(); await c.run("a", () => x.set(1, 1)); return x.get(1); //! changes
    let x; x = new Set(); await c.run("a", () => x.add(1)); return x.size; //! changes
    const x = {}; await c.run("a", () => Object.assign(x, f())); return x; //! changes
    const x = draft(); await c.run("a", () => { x.id = 1; }); return x; //! changes
    const x = Order.parse(input); await c.run("a", () => { x.id = 1; }); return x; //! changes
    const x = new Order(); await c.run("a", () => { x.id = 1; }); return x; //! changes
    const x = (await c.state.get("x")) ?? []; await c.run("a", () => x.push(1)); return x; //! changes
    const { x } = await c.run("a", f); await c.run("b", () => delete x.id); return x; //! changes
    for (const x of input.items) await c.run("a", () => { x.id = 1; }); return input; //! \`input\`
    await Promise.all(input.map((x) => c.run("a", () => { x.id = 1; }))); return input; //! \`input\``,
    "function draft() { return {}; }",
  );
});

test("a later step, an undo and the next iteration count as readers", () => {
  assertHandlers(`
    let x; await c.run("a", () => { x = 1; }); await c.run("b", () => f(x)); //! assigns
    let x; await c.run("a", () => { x = 1; }, { undo: () => f(x) }); //! assigns
    let x; await c.run("a", f, { undo: () => f(x) }); await c.run("b", () => { x = 1; }); //! assigns
    let x; while (!x) await c.run("a", () => { x = f(); }); //! assigns
    let x; for (;;) await c.run("a", () => { x = f(x); }); //! assigns
    let x; const load = () => c.run("a", () => { x = 1; }); x = 0; await load(); return x; //! assigns`);
});

test("correct steps, shared objects and other libraries cause no warning", () => {
  assertHandlers(
    `
    await c.run("a", () => { count++; cache.set(1, 1); }); return [count, cache];
    const x = cache; await c.run("a", () => x.set(1, 1)); return x;
    const x = getCache(); await c.run("a", () => { x.id = 1; }); return x;
    const x = cache.get(input); await c.run("a", () => { x.id = 1; }); return x;
    const x = { cache }; await c.run("a", () => x.cache.set(1, 1)); return x;
    const x = new Redis(); await c.run("a", () => x.set(1, 1)); await c.run("b", () => x.get(1));
    const x = { add: (y) => f(y) }; await c.run("a", () => x.add(1)); return x;
    let x; await c.run("a", () => { x ??= f(); x.g(); }); await c.run("b", () => { x ??= f(); x.g(); });
    let x = 0; await c.run("a", () => { if (++x < 3) throw f(); return x; });
    let x; for (;;) await c.run("a", () => { x = f(); return x; });
    let x; await c.run("a", () => { let x; x = 1; }); return x;
    let x; await c.run("a", () => { x = 1; }); return input.map((x) => x.x);
    let x; f(x); await c.run("a", () => { x = 1; });
    let x; x = await c.run("a", () => (x = 1)); return x;
    await c.run("a", () => { input.note = 1; }); return input.id;
    for (const x of input) await c.run("a", () => { x.id = 1; return f(x); });
    let x; await c.cleanup(async (d) => { x = await d.run("a", f); }); return x;
    let x; await storage.run("a", () => { x = 1; }); return x;
    let x; input.map((c) => c.run("a", () => { x = 1; })); return x;
    const x = y, y = x; await c.run("a", () => x.push(1)); await c.run(); return x;`,
    `let count = 0; const cache = new Map(); const getCache = () => cache;
    function create() { let x; return service("s", { a: async (c) => { await c.run("a", () => x++); return x; } }); }
    other.service("s", { a: async (c) => { ${MISTAKE} } });`,
  );
});

test("a step may change a copy, or a value that is replaced before it is read", () => {
  assertHandlers(`
    await c.run("a", () => { const { secret, ...x } = input; x.id = 1; }); return input;
    await c.run("a", () => { for (const x of input.map((y) => ({ ...y }))) x.id = 1; }); return input;
    for (const x of input.map((id) => db.doc(id))) await c.run("a", () => x.delete()); return input;
    const x = { ...clients }; await c.run("a", () => x.redis.set(1, 1)); return f(x);
    let x = input; while (!x.done) x = await c.run("a", () => { x.done = f(); return x; });
    const x = {}; for (const y of input) await c.run("a", () => { x.page = y; return f(x); });
    let x; for (;;) await c.run("a", () => { if (!x) x = f(); x.g(); });
    const x = input.map((id) => ({ id })); await c.run("a", () => { x[0].id = 1; }); return x; //! changes
    const x = { ...input }; await c.run("a", () => x.ids.push(1)); return x; //! changes
    const x = { ...defaults, ...input }; await c.run("a", () => x.ids.push(1)); return x; //! changes
    let x = 0; x += await c.run("a", () => { x = 1; return 1; }); return x;
    input.id = await c.run("a", () => input.ids.push(1)); return input; //! changes`);
});

test("a branch that cannot follow the step is not a reader", () => {
  assertHandlers(`
    if (f()) return c.run("a", () => { input.id = 1; }); return input;
    if (f()) await c.run("a", () => { input.id = 1; }); else f(input);
    let x; if (f()) await c.run("a", () => { x = 1; }); return x; //! assigns
    let x; for (;;) if (f()) await c.run("a", () => { x = 1; }); else f(x); //! assigns
    let x; try { await c.run("a", () => { x = 1; }); return; } finally { f(x); } //! assigns`);
});

test("deeply nested generated code does not prevent warnings", () => {
  assertHandlers(`${MISTAKE} //! total`, `const text = ${'"a" + '.repeat(8000)}"";`);
});

test("a discarded operation and a promise in a condition are reported", () => {
  assertHandlers(`
    c.sleep("3d"); //! ctx.sleep(…) is not awaited
    input && c.run("a", f); //! ctx.run(…)
    c.call(f); //! use ctx.send
    transaction(c, db, "a", f); //! transaction(…)
    c.promise("a").get(); //! ctx.promise(…).get(…)
    const x = c.promise("a"); if (!x) return; //! condition
    let x = c.signal("a", input); return x.ok ? 1 : 2; //! condition
    const { ok } = c.promise("a"); if (!ok) return; //! condition
    while (input && c.run("a", f)); //! condition
    return c.state.get("a") ?? 0; //! condition
    if (c.call(f) === "yes") return; //! condition
    c.send(f); c.state.set("a", 1); c.promise("a").resolve(1); void c.sleep("1s"); c.cleanup(f); db.run("a");
    if (await c.promise("a") && c.since("a")) return c.sleep("1s");
    await (input.cached ?? c.run("a", f));
    let x = c.sleep("1s"); while (x) { await x; x = undefined; }
    const x = input ? c.sleep("1s") : undefined; if (x) await x;`);
});

test("a result that is always an object is reported in a condition", () => {
  assertHandlers(
    `
    const x = await c.promise("a").get({ timeout: "1d" }); if (!x) return; //! ctx.promise(…).get(…) is always an object
    const x = c.promise("a").get(); return Boolean(await x); //! then test its \`value\`
    let x = await c.promise("a").peek(); while (!x) x = await c.promise("a").peek(); //! always an object
    return (await c.signal("a", options)) ?? "none"; //! always an object
    const { timeout } = input; return (await c.waitFor(f, "a", { timeout })) === true; //! always an object
    if (await approval(c)) return; //! always an object
    if (await c.promise("a").resolve(1)) return; //! first
    if (await c.awakeable("a")) return; //! Await its
    const x = await approval(c); if (!x || !x.ok || x.value === true) return;
    const { ok, value } = await approval(c); if (ok && value) return;
    let x = await approval(c); x = x.value; if (x) return;
    let x; if (input) x = await approval(c); if (x) return;
    if (await c.signal("a", { schema }) || await c.waitFor(f, "a", { timeout: undefined }) || await c.output(f)) return;`,
    'const options = { timeout: "1d" }; async function approval(c) { return await c.signal("a", options); }',
  );
});

const HELPERS = `async function allowed(c) { return await c.run("a", f); }
  const charge = ({ c }) => c.run("a", f), notify = async (c) => { c.send(f); }, key = (c) => c.key;
  function timer(c, delay) { if (delay) return c.sleep(delay); }
  const pool = { async forEach(work) { await work(); } };
  async function main() { await f(service("s", { a: (c) => allowed(c) })); } main();`;

test("a helper function that is not awaited is reported at its caller", () => {
  assertHandlers(
    `
    if (!allowed(c)) return; //! allowed(…) is not awaited, so a condition
    const x = notify(c); return x ? 1 : 2; //! notify(…)
    allowed(c); //! allowed(…) is not awaited, so the code after it
    charge({ c }); //! charge(…)
    async function poll() { await poll(); await allowed(c); } poll(); //! poll(…)
    (async () => { await c.sleep("1s"); })(); //! This call
    void allowed(c); allowed(c).catch(f); notify(c); if (key(c) && await allowed(c)) return allowed(c);
    const x = timer(c, input); if (x) await x;
    const loop = (d) => loop(d); loop(c); if (await loop(c)) return;`,
    HELPERS,
  );
});

test("an array method that does not await its callback is reported", () => {
  assertHandlers(
    `
    input.forEach(async (x) => { await c.run(x, f); }); //! forEach(…) does not await
    await input.forEach(() => charge({ c })); //! runs immediately
    await input.map(async () => { await allowed(c); }); //! map(…) does not await
    return input.filter(async (x) => await c.state.get(x)); //! always truthy
    const matches = async () => !(await allowed(c)); return input.find(matches); //! find(…)
    return input.some((x) => c.call(x)); //! some(…)
    return input.every(async () => allowed(c)); //! every(…)
    input.forEach(async () => notify(c)); input.forEach((x) => c.send(x)); return input.filter(() => key(c));
    const x = []; input.forEach(() => x.push(allowed(c))); await Promise.all([...x, ...input.map(() => allowed(c))]);
    await c.run("a", () => cursor.forEach(async () => { await f(c.key); }));
    await pool.forEach(() => allowed(c)); await limit.map(input, () => allowed(c));`,
    HELPERS,
  );
});

test("contexts are followed through helpers, types, files and module formats", () => {
  assertMarkedWarnings({
    "sdk.ts": 'export * from "holdfast";',
    "main.tsx": `\uFEFFimport { service, object as define } from "./sdk";\r
      import { price, collect, store, step, named } from "./helpers.js";\r
      const cache = new Map(), view = <p />;\r
      define("a", { async a(c) { ${MISTAKE} } }); //! total\r
      const create = () => ({ a: wrap(async (c) => { ${MISTAKE} }) }); //! total\r
      service("b", { ...create(), async b(ctx) {\r
        const ids: number[] = []; let x;\r
        await price(ctx); await collect(ctx, ids); await store(ctx, cache); await named({ ctx });\r
        await step(ctx, () => { (x as any) = 1; }); //! assigns\r
        let y; await step(ctx, () => { y = 1; }, { describe: () => y });\r
        await step(ctx, () => f(x));\r
        return [ids, cache];\r
      } });`,
    "helpers.js": `export async function price(c) { ${MISTAKE} } //! total
      export const collect = (c, list) => c.run("a", () => list.push(1)); //! ids
      export const store = async (c, map) => { await c.run("a", () => map.set(1, 1)); return map; };
      export const named = async ({ ctx: c }) => { ${MISTAKE} }; //! total
      export const step = (c, work) => c.run("a", () => work());`,
    "typed.ts": `import type { ObjectContext } from "holdfast"; import type { Context } from "other";
      type Own = ObjectContext<{}>;
      async function a(c: Own) { ${MISTAKE} } //! total
      async function b(c: Context) { ${MISTAKE} }
      class C { c: Own; async a() { ${MISTAKE.replace("c.run", "this.c.run")} } } //! total`,
    "common.cjs": `const { service } = require("holdfast"), { a } = require("./part.cjs");
      exports.s = service("s", { a, b: async (c) => { ${MISTAKE} } }); //! total`,
    "part.cjs": `exports.a = async (c) => { ${MISTAKE} }; //! total`,
    "required.cts": `const { service } = require("holdfast"); service("s", { async a(c) { ${MISTAKE} } }); //! total`,
    "dynamic.mjs": `const sdk = await import("holdfast"); sdk.service("s", { async a(c) { ${MISTAKE} } }); export {}; //! total`,
    "invalid.ts": `${IMPORT} service("s", { async a(c) { ${MISTAKE}`,
    ".next/built.js": `${IMPORT} service("s", { async a(c) { ${MISTAKE} } });`,
  });
});

test("a comment and the option turn warnings off", () => {
  assertMarkedWarnings({
    "a.ts": `${IMPORT} import type { Context } from "holdfast";
      const quiet = { warnings: false } as const;
      async function unreported(c: Context) { ${MISTAKE} }
      async function reported(c) { ${MISTAKE} } //! total
      service("a", { ...quiet }, {
        a: handler({}, async (c) => { unreported(c); reported(c); [1].forEach(() => reported(c)); ${MISTAKE} }),
        b: handler({ warnings: true }, async (c) => { await reported(c); ${MISTAKE} }), //! total
      });
      object("b", { a: shared(quiet, async (c) => { ${MISTAKE} }), async b(c) {
        c.sleep("1s"); // holdfast-ignore
        c.sleep("1s"); //! await
        // holdfast-ignore: the value is optional
        ${MISTAKE}
      } });`,
  });
});

test("the examples and Slipway cause no warning", () => {
  assert.deepEqual(
    findSourceWarnings([join(ROOT, "examples/src"), join(ROOT, "apps/slipway/src")], ROOT),
    [],
  );
});

test("the manual's snippets cause no warning", () => {
  const pages = globSync(["README.md", "docs/**/*.md"], { cwd: ROOT });
  const snippets = pages.flatMap((page) =>
    [...readFileSync(join(ROOT, page), "utf8").matchAll(/```[jt]s\n([^]*?)```/g)].map(
      ([, code = ""], index) => {
        // A snippet can omit its imports and its handler.
        const isModule = /^(import|export) /m.test(code);
        return [
          `${page}-${index}.ts`,
          `${IMPORT}\n${isModule ? code : `handler({}, async (ctx) => {\n${code}});`}`,
        ] as const;
      },
    ),
  );
  assert.ok(snippets.length > 50);
  assertMarkedWarnings(Object.fromEntries(snippets));
});
