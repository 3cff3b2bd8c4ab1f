// A real cluster rejects the pods of a rollback. The rollback can be cancelled, and neither blocks nor overrides a later fix.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { enterOwnNetwork } from "../../test-servers/own-network.ts";
import { RegistryServer } from "../../test-servers/registry-server.ts";
import { Stage } from "../stage.ts";
import {
  configure,
  makeNamespace,
  makeShop,
  missingPrograms,
  PROJECT,
  readyPods,
  shopAt,
  startCluster,
} from "./scene.ts";

const skip = missingPrograms().join("; ") || false;
if (!skip) await enterOwnNetwork();

const LIMIT_RANGE = {
  apiVersion: "v1",
  kind: "LimitRange",
  metadata: { name: "small" },
  spec: { limits: [{ type: "Container", max: { memory: "128Mi" } }] },
};

async function deploy(stage, version, memory) {
  const directory = shopAt(stage, version);
  writeFileSync(join(directory, "slipway.json"), JSON.stringify({ regions: ["east"], memory }));
  const detail = await stage.ended((await stage.client.deploy({ directory })).id);
  stage.see(`Version ${version} goes live.`, detail.failure?.message ?? detail.isLive);
  return detail.id;
}

function untilRejected(stage, deployment) {
  return stage.awaitThat("The cluster rejects the pods of the rollback.", async () => {
    const { status, notes = [] } = await stage.client.deployment(deployment);
    return status === "deploying" && notes.some((note) => /maximum memory/.test(note));
  });
}

test(
  "a rollback that a LimitRange blocks can be cancelled, and yields to a later fix",
  { skip },
  async (t) => {
    await using stage = new Stage((line) =>
      t.diagnostic(`${Math.round(performance.now() / 1_000)} s${line}`),
    );
    const [registry, , { cluster }] = await Promise.all([
      stage.own(() => RegistryServer.start(join(stage.folder, "registry"))),
      makeShop(stage, {}),
      startCluster(stage, "east"),
    ]);
    const place = { cluster, namespace: "east" };
    const kubectl = (...words) => cluster.kubectl(["--namespace", "east", ...words]);
    await makeNamespace(place);
    await configure(stage, [place], registry);
    await stage.start();
    const first = await deploy(stage, "1", "200MB");
    const second = await deploy(stage, "2", "64MB");
    const hasOnly = async (deployment) => {
      const names = (await kubectl("get", "deployments,pods", "--output=name")).split("\n").filter(Boolean);
      return names.every((name) => name.includes(deployment)) && (await readyPods(place)).length === 1;
    };
    await stage.until("Version 1 has stopped.", () => hasOnly(second));
    const visitors = stage.visit(PROJECT, 20);
    const file = join(stage.folder, "limit-range.json");
    writeFileSync(file, JSON.stringify(LIMIT_RANGE));
    await kubectl("apply", "--filename", file);

    const cancelled = stage.slipway("rollback");
    await untilRejected(stage, first);
    await stage.command("cancel");
    stage.see("The cancelled rollback exits with 3.", (await cancelled).code, 3);
    await stage.awaitThat("Only version 2 is left in the cluster.", () => hasOnly(second));

    // The caller loses its connection in the crash, but the rollback stays in flight.
    const lost = assert.rejects(stage.client.rollBack({ project: PROJECT }));
    await untilRejected(stage, first);
    stage.see("No request has failed.", visitors.failures, []);
    await visitors.leave();
    await stage.kill();
    await lost;
    await stage.start();
    stage.see(
      "The rollback survives kill -9.",
      (await stage.environment(PROJECT)).requests?.[0]?.deployment,
      first,
    );

    const fix = await deploy(stage, "3", "64MB");
    await kubectl("delete", "limitrange", "small");
    await stage.awaitThat("Only the fix is left in the cluster.", () => hasOnly(fix));
    const { live, requests, held } = await stage.environment(PROJECT);
    stage.see(
      "The fix stays live, and the rollback has ended.",
      [live, requests, held],
      [fix, undefined, undefined],
    );
  },
);
