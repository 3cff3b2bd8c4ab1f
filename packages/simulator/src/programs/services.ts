/** The services of a simulated deployment. Their handlers interpret programs. */

import { handler, object, service, shared, workflow } from "@holdfast/sdk";
import type {
  Context,
  ExecutionOptions,
  NamedPromise,
  ObjectContext,
  Servable,
  SharedContext,
  StandardSchema,
} from "@holdfast/sdk";

import { cellService } from "./cell.ts";
import type { ProgramHost } from "./host.ts";
import { interpretBody } from "./interpret.ts";
import { OwnWrites } from "./own-writes.ts";
import { PROMISE_NAMES, type Program } from "./program.ts";
import { programSchema, type WithDefault } from "./schemas.ts";
import type { Scope } from "./scope.ts";

/**
 * Two deployments of the same handlers. Version 1 uses eager state. Version 2 uses lazy state and a short inactivity
 * timeout.
 */
export type ServicesVersion = 1 | 2;

/** Changed code for in-flight invocations: a replacement body for each invocation, and the input schema of `plain/go`. */
export type ChangedCode = {
  readonly bodies: ReadonlyMap<string, Program["body"]>;
  readonly input: StandardSchema<Program, WithDefault>;
};

const text: StandardSchema<string> = { "~standard": { validate: (value) => ({ value }) } };
const promises: Readonly<Record<string, StandardSchema<string>>> = Object.fromEntries(
  PROMISE_NAMES.map((name) => [name, text]),
);

/**
 * The default retry policy. It allows enough attempts to outlast any temporary fault, and its intervals are long enough to
 * outlast a lock that is held for days.
 */
const RETRY = { attempts: 500, initial: "100ms", factor: 3, max: "20m" } as const;

/**
 * A retry policy with few attempts, so that an always-failing step exhausts them while its handler is waiting for something
 * else.
 */
const BRIEF_RETRY = { ...RETRY, attempts: 12 } as const;

const OPTIONS: Readonly<Record<ServicesVersion, ExecutionOptions>> = {
  1: { retry: RETRY },
  2: { retry: BRIEF_RETRY, lazyState: true, inactivityTimeout: "5s", documentation: "The second version" },
};

/**
 * Returns the service `plain`, the objects `thing` and `cell`, and the workflow `flow`, for a single endpoint.
 *
 * @param host The host shared by the whole world. Handlers are distinguished by their context.
 */
export function programServices(
  host: ProgramHost,
  version: ServicesVersion = 1,
  changed?: ChangedCode,
): readonly Servable[] {
  const options = OPTIONS[version];
  const run = (scope: Scope, { body }: Program): Promise<unknown> =>
    interpretBody(scope, changed?.bodies.get(scope.ctx.invocationId) ?? body, "");
  const plain = service("plain", options, {
    go: handler(
      { input: changed?.input ?? programSchema(host, version) },
      (ctx: Context, program: WithDefault) =>
        run({ ctx, host, given: program.given ?? {}, drawn: program.drawn }, program),
    ),
  });
  const exclusive = (ctx: ObjectContext, program: Program): Promise<unknown> =>
    run(
      {
        ctx,
        host,
        given: program.given ?? {},
        view: ctx.state,
        state: ctx.state,
        writes: new OwnWrites(),
      },
      program,
    );
  const thing = object("thing", options, {
    go: exclusive,
    pull: handler({ lazyState: version === 1 }, exclusive),
    strict: handler({ cancellation: "strict" }, exclusive),
    look: shared({}, (ctx: SharedContext, program: Program) =>
      run({ ctx, host, given: program.given ?? {}, view: ctx.state }, program),
    ),
  });
  const flow = workflow(
    "flow",
    { ...options, promises },
    (ctx, program: Program) =>
      run(
        {
          ctx,
          host,
          given: program.given ?? {},
          view: ctx.state,
          state: ctx.state,
          writes: new OwnWrites(),
          promise: (name) => promiseOf(ctx, name),
        },
        program,
      ),
    {
      aside: handler(options, (ctx, program: Program) =>
        run(
          {
            ctx,
            host,
            given: program.given ?? {},
            view: ctx.state,
            promise: (name) => promiseOf(ctx, name),
          },
          program,
        ),
      ),
    },
  );
  return [plain, thing, flow, cellService(options)];
}

function promiseOf(
  ctx: { promise(name: string): NamedPromise<string, string> },
  name: string,
): NamedPromise<string, string> {
  return ctx.promise(name);
}
