import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { TemporaryDirectory } from "@holdfast/testkit";

import { Holdfast } from "../embedded/holdfast.ts";
import { restoreWithReport } from "./restore-report.ts";

for (const [sdk, expected] of [
  ["holdfast-sdk-go/0.6.0", /uses holdfast-sdk-go\/0\.6\.0, .* commit again/],
  ["holdfast-sdk-go/0.7.0", /^$/],
] as const)
  test(`a restore warns only of an SDK that records no commits: ${sdk}`, async () => {
    using directory = new TemporaryDirectory();
    await using host = await Holdfast.open({
      dir: directory.file("original"),
      services: [service("shop", { pay: async () => {} })],
      settings: { restoreWindowMs: 86_400_000 },
    });
    const [{ id, url, manifest }] = host.engine.tables.deploymentRows();
    await host.engine.propose({
      kind: "update-deployment",
      id,
      url,
      headers: {},
      manifest: { ...manifest, sdk },
    });
    await using backup = await host.backup();
    const { report } = await restoreWithReport(backup.contents, directory.file("restored"), {});
    assert.match(report.warnings.join(), expected);
  });
