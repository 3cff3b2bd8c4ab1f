// Tests services with the test harness of Restate's SDK and prints the results as JSON. The argument is the name of the
// server image.
import { object, service } from "@restatedev/restate-sdk";
import { connect } from "@restatedev/restate-sdk-clients";
import { RestateTestEnvironment } from "@restatedev/restate-sdk-testcontainers";
import { GenericContainer } from "testcontainers";

// The harness logs with `console.info`, which would mix its messages into the results on stdout.
console.info = console.error;

const tally = object({
  name: "tally",
  handlers: {
    add: async (ctx, amount) => {
      const total = ((await ctx.get("total")) ?? 0) + amount;
      ctx.set("total", total);
      return total;
    },
  },
});

const attempts = new Map();
let attemptsOfBroken = 0;

const steps = service({
  name: "steps",
  handlers: {
    /** Returns the number of the attempt in which the last step ran. */
    two: async (ctx) => {
      const { id } = ctx.request();
      attempts.set(id, (attempts.get(id) ?? 0) + 1);
      await ctx.run("first", () => 1);
      await ctx.sleep(1);
      return ctx.run("last", () => attempts.get(id));
    },
    broken: async () => {
      attemptsOfBroken += 1;
      throw new Error("out of order");
    },
  },
});

async function tryOut(options, use) {
  const environment = await RestateTestEnvironment.start({ services: [tally, steps], ...options });
  try {
    return await use(environment, connect({ url: environment.baseUrl() }));
  } finally {
    await environment.stop();
  }
}

const state = await tryOut({}, async (environment, client) => {
  const ofAda = environment.stateOf(tally, "ada");
  const before = await ofAda.get("total");
  await ofAda.set("total", 40);
  const added = await client.objectClient(tally, "ada").add(2);
  const after = await ofAda.get("total");
  await ofAda.setAll({ total: 1, note: "changed" });
  return [before, added, after, await client.objectClient(tally, "ada").add(1), await ofAda.getAll()];
});

const twoSteps = (_, client) => client.serviceClient(steps).two();
const attempt = await tryOut({}, twoSteps);
const attemptOfReplays = await tryOut({ alwaysReplay: true }, twoSteps);

const withoutRetries = await tryOut({ disableRetries: true }, async (_, client) => {
  const { status } = await client
    .serviceClient(steps)
    .broken()
    .catch((error) => error);
  return { status, attempts: attemptsOfBroken };
});

// With a custom container, the harness does not apply options such as `alwaysReplay`. The caller has to configure them.
const environment = { RESTATE_WORKER__INVOKER__INACTIVITY_TIMEOUT: "0s" };
const container = () => new GenericContainer(process.argv[2]).withEnvironment(environment);
const attemptOfOwnContainer = await tryOut({ container, storage: "disk" }, twoSteps);

console.log(JSON.stringify({ state, attempt, attemptOfReplays, withoutRetries, attemptOfOwnContainer }));
