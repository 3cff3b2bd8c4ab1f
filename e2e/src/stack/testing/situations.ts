/** The situations of a bad day. Each starts and ends with a healthy stack on version 1, so it can run alone. */

import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";

import { until } from "@holdfast/testkit";

import { type Books, readBooks, readBooksAfterRestore, readRegions } from "./books.ts";
import { CURRENT_VERSION, readPageCommands } from "./example-page.ts";
import {
  arrangePods,
  isolate,
  killHandlersAfterCommit,
  killPods,
  loseSecondNode,
  moveLeader,
} from "./faults.ts";
import { loseLog } from "./lost-log.ts";
import { installPreviousRelease, PREVIOUS_RELEASE } from "./previous-release.ts";
import { ADD_POLICY_CHECK, ADD_STEP, releaseWith } from "./releases.ts";
import { assertVersion, ROLLING_UPDATE_EXITS, ServerExits } from "./rolling-update.ts";
import { addVolumes } from "./services.ts";
import { SERVERS, type Stack } from "./stack.ts";
import { type Deployment, Traffic } from "./traffic.ts";

export interface Situation {
  /** For the page's table. */
  readonly description: string;
  /** Runs before the traffic starts. */
  readonly prepare?: (stack: Stack) => Promise<void>;
  readonly cause: (stack: Stack, traffic: Traffic) => Promise<void>;
  /** Replaces `readBooks` for the judge. */
  readonly readBooks?: (stack: Stack) => Promise<Books>;
}

interface Incident {
  readonly id: string;
  readonly kind: string;
  readonly cause?: string;
  readonly invocations?: readonly string[];
}

const OUTAGE_MS = 30_000;
/** The time within which a failure must reach the alert receiver. */
const ALERT_MS_MAX = 120_000;
/** Enough for every app's caller to end a deployment. */
const ROUND = 40;

export const SITUATIONS: Readonly<Record<string, Situation>> = {
  // This is first, so that the other situations meet a log and volumes that the previous release has created.
  upgrade: {
    description: `Helm upgrades the servers from ${PREVIOUS_RELEASE.name}, rolls them back, and upgrades them permanently.`,
    async prepare(stack) {
      await installPreviousRelease(stack);
      // The rolling update then replaces the leader first.
      await moveLeader(stack, ({ name }) => name === "holdfast-2");
    },
    async cause(stack, traffic) {
      const { upgrade, downgrade, finishUpgrade } = readPageCommands();
      const updates = [
        { commands: upgrade, version: CURRENT_VERSION },
        { commands: downgrade, version: PREVIOUS_RELEASE.name },
        { commands: upgrade, version: CURRENT_VERSION },
      ];
      const exits = await ServerExits.watch(stack);
      await assertVersion(stack, PREVIOUS_RELEASE.name);
      for (const [index, { commands, version }] of updates.entries()) {
        // One version starts this workflow, and the other completes it.
        const waiting = await startWaiting(stack, traffic, `update${index}`);
        await stack.shell(commands);
        await assertVersion(stack, version);
        await traffic.finish(waiting);
        await traffic.progress(ROUND);
        assert.deepEqual(
          exits.list(),
          updates.slice(0, index + 1).flatMap(() => ROLLING_UPDATE_EXITS),
        );
      }
      const waiting = await startWaiting(stack, traffic, "finish");
      await stack.shell(finishUpgrade);
      assert.equal((await stack.holdfast<{ upgrade?: object }>("cluster")).upgrade, undefined);
      await traffic.finish(waiting);
    },
  },

  "no-fault": { description: "Nothing fails.", cause: (_stack, traffic) => traffic.progress(ROUND) },

  "failed-deployment": {
    description: "Before the traffic starts, one deployment fails, and an alert names it within two minutes.",
    async prepare(stack) {
      await using traffic = new Traffic(stack, 0);
      const fail = async (app: string): Promise<Deployment> => {
        const deployment = await traffic.start(`${traffic.prefix}${app}`, 13, "crashing");
        await traffic.finish(deployment);
        assert.equal(deployment.report, "invocation-failed");
        return deployment;
      };
      // Earlier situations leave failures of the same group. An incident that lists a newer failure covers them all.
      const { invocationId } = await fail("earlier");
      const findIncident = async () =>
        (await openIncidents(stack)).find(
          ({ kind, invocations }) => kind === "failed" && invocations?.includes(invocationId),
        );
      const { id } = await until(findIncident, "an incident", { pauseMs: 2_000, msMax: 600_000 });
      await stack.holdfast(`incidents acknowledge ${id}`);

      const { image } = await fail("alerted");
      const { alerts } = stack.services.receiver;
      await until(
        () =>
          alerts.some(
            ({ event, kind, text }) => event === "began" && kind === "failed" && text.includes(image),
          ),
        () => `an alert that names ${image}: ${JSON.stringify(alerts)}`,
        { pauseMs: 500, msMax: ALERT_MS_MAX },
      );
    },
    cause: (_stack, traffic) => traffic.progress(ROUND),
  },

  "killed-leader": {
    description: "The leader's process is killed.",
    cause: async (stack) => killPods(stack, [await stack.leader()]),
  },

  "killed-servers": {
    description: "All three servers are killed.",
    cause: async (stack) => killPods(stack, await stack.pods(SERVERS)),
  },

  "killed-handlers": {
    description: "All handlers are killed, just after a switch has committed.",
    cause: killHandlersAfterCommit,
  },

  "drained-node": {
    description: "The node with the leader, a follower and a handler is drained.",
    prepare: (stack) => arrangePods(stack, "second"),
    async cause(stack) {
      const { name } = stack.services.nodes.second;
      await stack.kubectl("drain", name, "--delete-emptydir-data", "--timeout=10m");
      await stack.untilHealthy();
      await stack.kubectl("uncordon", name);
    },
  },

  "lost-node": {
    description: "That node vanishes during a transaction, and closes no connection.",
    prepare: (stack) => arrangePods(stack, "second"),
    cause: loseSecondNode,
  },

  "lost-handler-node": {
    description: "The same happens to a node with a handler and both followers.",
    prepare: (stack) => arrangePods(stack, "first"),
    cause: loseSecondNode,
  },

  "mysql-failover": {
    description: "MySQL's primary is killed. Its replica is promoted, and gets a new replica.",
    async cause({ services: { mysql } }) {
      await mysql.primary.kill();
      await mysql.promote();
      await mysql.rebuildReplica();
    },
  },

  "s3-outage": {
    description: `S3 is down for ${OUTAGE_MS / 1_000} seconds.`,
    async cause(stack, traffic) {
      const { store } = stack.services;
      // Other uploads cannot end during the outage, so this one makes sure that a build meets it.
      const deployment = await traffic.start(`${traffic.prefix}outage`, 1);
      await traffic.finish(deployment, {
        async afterUpload() {
          await store.kill();
          void delay(OUTAGE_MS).then(() => store.start());
        },
      });
      assert.ok(
        store.objectsIn("backups").some((key) => key.startsWith("holdfast/")),
        "The servers have stored no backup.",
      );
      await stack.shell(`export AWS_ENDPOINT_URL=$S3_ENDPOINT AWS_ACCESS_KEY_ID=$BACKUP_KEY_ID AWS_SECRET_ACCESS_KEY=$BACKUP_SECRET
        holdfast backup s3://backups/after-outage && holdfast doctor s3://backups/after-outage`);
    },
  },

  "release-and-rollback": {
    description: "A release adds a step while work is in flight, and is rolled back.",
    async cause(stack, traffic) {
      const before = await startWaiting(stack, traffic, "before");
      await releaseWith(stack, ADD_STEP);
      const during = await startWaiting(stack, traffic, "during");
      await traffic.finish(before);
      await traffic.progress(ROUND);
      await stack.shell(readPageCommands().rollback);
      const after = await startWaiting(stack, traffic, "after");
      for (const deployment of [during, after]) await traffic.finish(deployment);
      const { actions } = await readBooks(stack);
      const announced = [before, during, after].map(({ image }) => actions.get(`eu/announcements/${image}`));
      assert.deepEqual(announced, [undefined, ["PUT"], undefined]);
    },
  },

  "repair-after-release": {
    description: "A deployment fails after its build, a release adds a step, and `repair` finishes it.",
    async cause(stack, traffic) {
      const { primary } = stack.services.mysql;
      // This workflow keeps the two releases from removing version 1.
      const waiting = await startWaiting(stack, traffic, "waiting");
      await primary.query("CREATE TABLE shop.blocked_images (image VARCHAR(64) PRIMARY KEY)");
      await releaseWith(stack, ADD_POLICY_CHECK);

      const failed = await traffic.start(`${traffic.prefix}repaired`, 1);
      const { image, invocationId } = failed;
      await primary.query("INSERT INTO shop.blocked_images VALUES (?)", [image]);
      await traffic.finish(failed);
      assert.equal(failed.report, "invocation-failed");
      const original = await stack.holdfast<{ deployment: string }>(`invocations describe ${invocationId}`);
      // The books omit a request that repeats its idempotency key.
      const readBuilds = async (list: "books" | "requests") =>
        (await readRegions(stack, list)).get(`eu/images/${image}`);
      const requests = await readBuilds("requests");
      assert.deepEqual(await readBuilds("books"), ["PUT"]);

      await releaseWith(stack, ADD_POLICY_CHECK, ADD_STEP);
      await primary.query("DELETE FROM shop.blocked_images");
      const output = await stack.shell(`holdfast repair deploy/${image} --yes`);
      assert.match(
        output,
        new RegExp(
          `deploy/run runs on the original's deployment ${original.deployment}, because .* cannot replay the kept work .*announce`,
        ),
      );
      assert.match(output, /^Restarted 1 invocation\.$/m);
      await traffic.finishRestart(failed);
      assert.equal(failed.report, "succeeded");
      assert.match(await stack.shell(`holdfast repair deploy/${image} --yes`), /^Nothing needs repair\.$/m);
      assert.deepEqual(await readBuilds("books"), ["PUT"]);
      assert.deepEqual(await readBuilds("requests"), requests);

      const later = await traffic.start(`${traffic.prefix}later`, 1);
      await traffic.finish(later);
      const { actions } = await readBooks(stack);
      const announced = [failed, later].map((each) => actions.get(`eu/announcements/${each.image}`));
      assert.deepEqual(announced, [undefined, ["PUT"]]);
      await stack.shell(readPageCommands().rollback);
      await traffic.finish(waiting);
    },
  },

  "unreachable-region": {
    description:
      "A region drops all packets until an incident names it, and a cancellation has stopped the other regions.",
    async cause(stack, traffic) {
      const earlier = (await openIncidents(stack)).map(({ id }) => id);
      const [region] = await stack.pods("app=region-us");
      // This deployment is certain to be cancelled during its rollout.
      const deployment = await traffic.start(`${traffic.prefix}stuck`, 1, "cancelled");
      const { image } = deployment;
      const healthy = ["eu", "ap"];
      const readHealthy = () => readRegions(stack, "books", healthy);
      const untilHealthyRegions = (actions: string) =>
        until(
          async () => {
            const books = await readHealthy();
            return healthy.every((name) => books.get(`${name}/instances/${image}`)?.join() === actions);
          },
          `${actions} for ${image} in the healthy regions`,
          { pauseMs: 500, msMax: 120_000 },
        );
      let finished: Promise<void>;
      {
        using _isolation = isolate(region ?? assert.fail("The region has no pod."));
        finished = traffic.finish(deployment);
        const isNamed = async () =>
          (await openIncidents(stack)).some(
            ({ id, cause }) => !earlier.includes(id) && cause?.includes("region-us"),
          );
        await until(isNamed, "an incident that names the region", { pauseMs: 2_000, msMax: 600_000 });
        await untilHealthyRegions("PUT");
        await stack.holdfast(`invocations cancel ${deployment.invocationId} --yes`);
        await untilHealthyRegions("PUT,DELETE");
        // The unreachable region may be running the image, so the build is not undone yet.
        assert.deepEqual((await readHealthy()).get(`eu/images/${image}`), ["PUT"]);
        assert.equal(deployment.report, undefined);
      }
      await finished;
      assert.equal(deployment.report, "cancelled");
      assert.deepEqual((await readHealthy()).get(`eu/images/${image}`), ["PUT", "DELETE"]);
    },
  },

  "lost-volumes": {
    description: "All servers are deleted together with their volumes.",
    async cause(stack) {
      const volumes = () =>
        stack.kubectl("get", "persistentvolumeclaims", "--output=jsonpath={..volumeName}");
      const lost = (await volumes()).split(" ");
      await stack.kubectl("delete", "persistentvolumeclaims", "--all", "--wait=false");
      await addVolumes(stack.services.cluster);
      await killPods(stack, await stack.pods(SERVERS));
      await stack.kubectl("delete", "pods", `--selector=${SERVERS}`, "--grace-period=1");
      await stack.untilHealthy();
      assert.deepEqual(
        (await volumes()).split(" ").filter((name) => lost.includes(name)),
        [],
      );
    },
  },

  // This is last, because it gives the log's database another name.
  "lost-log": {
    description: "After a drill, the log's database and the volumes are lost, and restored from S3.",
    cause: loseLog,
    readBooks: readBooksAfterRestore,
  },
};

/** The command exits with 1 if an incident needs attention, as the traffic's failed deployments do. */
async function openIncidents(stack: Stack): Promise<Incident[]> {
  const list = async () => {
    const output = await stack.shell("timeout 60 holdfast incidents list --json || true");
    return output.trim() === "" ? undefined : (JSON.parse(output) as { open?: Incident[] }).open;
  };
  return await until(list, "the list of incidents", { pauseMs: 1_000 });
}

/** Returns a deployment whose workflow has recorded all steps before its wait for the upload. */
async function startWaiting(stack: Stack, traffic: Traffic, name: string): Promise<Deployment> {
  const deployment = await traffic.start(`${traffic.prefix}${name}`, 1);
  const isWaiting = async () =>
    JSON.stringify(await stack.holdfast(`invocations describe ${deployment.invocationId}`)).includes(
      '"GetPromise"',
    );
  await until(isWaiting, `${deployment.image} to wait for its upload`, { pauseMs: 500 });
  return deployment;
}
