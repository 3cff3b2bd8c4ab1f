/**
 * Tests untyped arguments to definitions, as JavaScript programs pass them. Unambiguous ones work, and the rest are rejected
 * with a suggested fix.
 */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import type { HandlerRef, Servable } from "@holdfast/protocol";
import { createTestEngine } from "@holdfast/server/testing";

import * as services from "../services/service.ts";
import { workflow as typedWorkflow } from "../services/workflow.ts";
import * as typed from "./handler.ts";
import { toRuntimeDefinitions } from "./runtime-definition.ts";

type Untyped = (...args: readonly unknown[]) => never;
const [handler, shared] = [typed.handler as unknown as Untyped, typed.shared as unknown as Untyped];
const [service, object] = [services.service as unknown as Untyped, services.object as unknown as Untyped];
const workflow = typedWorkflow as unknown as Untyped;

type Keyed = HandlerRef<[key: string, name: string], string>;
type Refs<Name extends string> = { readonly [Key in Name]: HandlerRef<[name: string], string> };

const greet = async (_ctx: unknown, name: string): Promise<string> => `Hi ${name}`;

test("options can be omitted, or passed after the function", async () => {
  const greeter: Servable & Refs<"bare" | "last"> = service("greeter", {
    bare: handler(greet),
    last: handler(greet, { lazyState: true }),
  });
  const counter: Servable & { readonly read: Keyed } = object("counter", { read: shared(greet) });
  const flow: Servable & Keyed & { readonly handlers: { readonly look: Keyed } } = workflow("flow", greet, {
    look: greet,
  });
  const engine = await createTestEngine({ services: [greeter, counter, flow] });
  assert.equal(await engine.call(greeter.bare, "Ada"), "Hi Ada");
  assert.equal(await engine.call(greeter.last, "Ada"), "Hi Ada");
  for (const ref of [counter.read, flow, flow.handlers.look])
    assert.equal(await engine.call(ref, "key", "Ada"), "Hi Ada");
  await engine.close();
});

test("an engine rejects services that are not a list of definitions", async () => {
  for (const services of [[undefined], [greet], service("a", { greet })])
    await assert.rejects(createTestEngine({ services } as never), /^TypeError: services.* definition/);
});

describe("rejected at definition time", () => {
  const cases: ReadonlyArray<readonly [what: string, define: () => unknown, message: RegExp]> = [
    [
      "a handler that is not there",
      () => service("a", { greet: undefined }),
      /^"a\/greet" is undefined, which is not a handler\. Pass a function/,
    ],
    [
      "a handler without its function",
      () => service("a", { greet: handler({}) }),
      /^"a\/greet" is an object, which is not a handler\. Pass a function/,
    ],
    ["what the handler returned", () => service("a", { greet: greet({}, "x") }), /^"a\/greet" is a promise/],
    [
      "options behind the handlers",
      () => service("a", { greet }, { retry: { attempts: 3 } }),
      /"a\/retry" is an object.* options before the handlers/,
    ],
    ["no handlers", () => service("a"), /^"a" expects an object that maps names to handlers.* undefined\.$/],
    [
      "a function in place of handlers",
      () => object("a", greet),
      /^"a" expects an object that maps names to handlers/,
    ],
    [
      "no name",
      () => service({ greet }),
      /^A service requires a name as its first argument, but received an object\.$/,
    ],
    ["a workflow without its function", () => workflow("a", {}), /^"a\/run" is an object/],
    [
      "an input that is not a schema",
      () => service("a", { greet: handler({ input: { name: "text" } }, greet) }),
      /^The input of "a\/greet" is an object, which is not a schema\. .* Standard Schema/,
    ],
    [
      "an output that is not a schema",
      () => service("a", { greet: handler({ output: String }, greet) }),
      /^The output of "a\/greet" is a function, which is not a schema/,
    ],
    [
      "a promise without a schema",
      () => workflow("a", { promises: { done: true } }, greet),
      /^The promise "done" of "a" is true, which is not a schema/,
    ],
    [
      "one definition in place of a list",
      () => toRuntimeDefinitions(service("a", { greet })),
      /^services must be an array of definitions, e\.g\. \[mail\], but is an object\.$/,
    ],
    [
      "a definition that is not there",
      () => toRuntimeDefinitions([undefined as never]),
      /^services\[0\] is not a definition/,
    ],
  ];
  for (const [what, define, message] of cases) {
    test(what, () => assert.throws(define, { name: "TypeError", message }));
  }
});
