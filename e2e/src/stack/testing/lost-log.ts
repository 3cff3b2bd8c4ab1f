/** A drill, the loss of the log, and the restore, with the commands of the example's page. */

import assert from "node:assert/strict";

import { until } from "@holdfast/testkit";

import { imageOf, judge, readBooks, readBooksAfterRestore, readRegions } from "./books.ts";
import { readPageCommands } from "./example-page.ts";
import { interruptCommit } from "./faults.ts";
import { addVolumes } from "./services.ts";
import { SERVERS, type Stack } from "./stack.ts";
import { type Deployment, Traffic } from "./traffic.ts";

interface Transaction {
  readonly step: string;
  readonly evidence: string;
}

interface Question extends Transaction {
  readonly lost: readonly (Transaction & { readonly id: string })[];
}

export async function loseLog(stack: Stack, traffic: Traffic): Promise<void> {
  const page = readPageCommands();
  // The steady traffic would meet the cases of these deployments only by chance.
  await using staged = new Traffic(stack, 0);
  const app = `${staged.prefix}staged`;
  const deploy = async (revision: number) => {
    const deployment = await staged.start(app, revision);
    await staged.finish(deployment);
    return deployment;
  };
  await deploy(1);
  await deploy(2);
  const deletion = await stack.holdfast<{ id: string }>(`invocations list domain/${app}/delete`);

  let endedBeforeBackup: Deployment[] = [];
  const undone = await staged.start(`${staged.prefix}undone`, 1, "cancelled");
  await cancelAfterRollout(stack, staged, undone, async () => {
    endedBeforeBackup = endedOf(traffic);
    await stack.shell(page.backup);
  });
  const repeated = await deploy(3);
  // No caller repeats this deployment, so only the page's last command can schedule the deletion of its predecessor.
  await deploy(4);
  await stack.holdfast(`invocations reschedule ${deletion.id} --yes`);
  await untilDeleted(stack, `${app}-1`, 1);
  await traffic.untilAllEnded();
  await drill(stack, [...endedOf(traffic), undone]);

  const committed = await traffic.start(`${traffic.prefix}commit`, 1);
  const lost = Promise.withResolvers<void>();
  const finished = interruptCommit(stack, traffic, committed, async () => {
    traffic.interrupt();
    await stack.services.mysql.primary.query("DROP DATABASE holdfast");
    await stack.kubectl("delete", "persistentvolumeclaims", "--all", "--wait=false");
    await stack.kubectl("delete", "pods", `--selector=${SERVERS}`, "--grace-period=1");
    lost.resolve();
  });
  await Promise.race([lost.promise, finished]);
  // Kubernetes can give one set to the pods that it recreates, before the page's commands remove them.
  for (let set = 0; set < 2; set++) await addVolumes(stack.services.cluster);
  await stack.shell(page.restore);
  await stack.untilHealthy();

  // Its cancellation is not repeated, so the workflow continues after a rollout that no longer exists.
  const unaware = { ...undone };
  const resumed = traffic.resume(new Set(endedBeforeBackup));
  await answerQuestions(
    stack,
    Promise.all([resumed, finished, staged.repeat(repeated), staged.finish(unaware)]),
  );
  assert.equal(unaware.report, "image-not-ready");
  await stack.shell(page.scheduleDeletions);

  // The first deletion has already run, when the app had other pending deletions.
  await stack.holdfast(`invocations reschedule --service domain --key ${app} --status scheduled --yes`);
  const hasNoViolations = async () => (await violations()).length === 0;
  const violations = async () => judge(staged.deployments, await readBooksAfterRestore(stack), true);
  const deleted = untilDeleted(stack, `${app}-1`, 2);
  assert.deepEqual(await answerQuestions(stack, deleted), ["domain/delete/withdraw"]);
  await until(hasNoViolations, "the deletions", { pauseMs: 1_000 }).catch(() => undefined);
  assert.deepEqual(await violations(), []);
}

/** Waits until the registry has received this many requests to delete the image. */
async function untilDeleted(stack: Stack, image: string, count: number): Promise<void> {
  const isDeleted = async () => {
    const requests = (await readRegions(stack, "requests")).get(`eu/images/${image}`) ?? [];
    return requests.filter((action) => action === "DELETE").length >= count;
  };
  await until(isDeleted, `the deletion of ${image}`, { pauseMs: 500 });
}

function endedOf({ deployments }: Traffic): Deployment[] {
  return deployments.filter(({ report }) => report !== undefined);
}

/** Calls `beforeCancellation` while the image runs in every region, and the workflow retries the transaction that marks it as ready. */
async function cancelAfterRollout(
  stack: Stack,
  traffic: Traffic,
  deployment: Deployment,
  beforeCancellation: () => Promise<void>,
): Promise<void> {
  const { image, invocationId } = deployment;
  const alter = (change: string) =>
    stack.services.mysql.primary.query(`ALTER TABLE shop.ready_images ${change}`);
  await alter(`ADD CONSTRAINT blocked_by_test CHECK (image <> '${image}')`);
  const cancel = async () => {
    const isBlocked = async () =>
      JSON.stringify(await stack.holdfast(`invocations describe ${invocationId}`)).includes(
        "blocked_by_test",
      );
    await until(isBlocked, `the rollout of ${image}`, { pauseMs: 500 });
    await beforeCancellation();
    await stack.holdfast(`invocations cancel ${invocationId} --yes`);
  };
  await Promise.all([traffic.finish(deployment), cancel()]);
  await alter("DROP CHECK blocked_by_test");
  assert.equal(deployment.report, "cancelled");
}

/**
 * Starts and removes a copy, and asserts that nothing happens to the deployments that production has ended. The last of them is
 * due for a retry in the backup, so an active copy would continue it immediately.
 */
async function drill(stack: Stack, ended: readonly Deployment[]): Promise<void> {
  const { cluster, mysql, store } = stack.services;
  const { startDrill, removeDrill } = readPageCommands();
  const [images, ids] = [new Set(ended.map(({ image }) => image)), ended.map((each) => each.invocationId)];
  const observe = async () => {
    const { switches, actions } = await readBooks(stack);
    const isEnded = ([path]: [string, unknown]) => images.has(imageOf(path));
    return {
      switches: switches.filter(({ image }) => images.has(image)),
      actions: [...actions].filter(isEnded),
      requests: [...(await readRegions(stack, "requests"))].filter(isEnded),
      commits: await mysql.primary.query(
        `SELECT id, timeline, state FROM shop.holdfast_history WHERE timeline > 0 OR invocation_id IN ('${ids.join("', '")}') ORDER BY id`,
      ),
      backups: store.objectsIn("backups"),
    };
  };
  const before = await observe();
  await addVolumes(cluster);
  await stack.shell(startDrill);

  const inCopy = (line: string) => stack.shell(`kubectl exec drill-0 -- holdfast ${line}`);
  const { status } = JSON.parse(await inCopy(`invocations describe ${ids.at(-1)} --json`)) as {
    status: string;
  };
  assert.notEqual(status, "completed");
  // A nonzero exit code would discard the output, whose status is what this asserts.
  assert.match(await inCopy("health || true"), /^Status\W+passive$/m);
  await assert.rejects(inCopy(`invocations cancel ${ids.at(-1)} --yes`), /passive/);
  assert.deepEqual(
    (await stack.pods("app=drill")).map(({ isReady }) => isReady),
    [false, false, false],
  );

  await stack.shell(removeDrill);
  assert.deepEqual(await observe(), before);
}

/** The first line of the evidence is the input. */
function workOf({ step, evidence }: Transaction): string {
  return `${step} ${evidence.split("\n")[0]}`;
}

/** Answers commit questions as the page says, until `work` has settled. Returns the distinct steps that have asked. */
async function answerQuestions(stack: Stack, work: Promise<unknown>): Promise<string[]> {
  let isSettled = false;
  const settle = () => (isSettled = true);
  work.then(settle, settle);
  const steps: string[] = [];
  const answerAll = async () => {
    const lines = await stack.shell("holdfast invocations list --status paused --json");
    for (const line of lines.split("\n").filter(Boolean)) {
      const { id } = JSON.parse(line) as { id: string };
      const detail = await stack.holdfast<{ status: string; commitQuestion?: Question }>(
        `invocations describe ${id}`,
      );
      // Its caller may have cancelled it.
      if (detail.status !== "paused") continue;
      const question = detail.commitQuestion ?? assert.fail(JSON.stringify(detail));
      const answer = question.lost.find((commit) => workOf(commit) === workOf(question))?.id ?? "new";
      await stack.shell(`holdfast invocations resolve-commit ${id} --as ${answer}`);
      steps.push(question.step);
    }
    return isSettled;
  };
  await until(answerAll, "the repeated work", { pauseMs: 2_000, msMax: 600_000 });
  await work;
  return [...new Set(steps)];
}
