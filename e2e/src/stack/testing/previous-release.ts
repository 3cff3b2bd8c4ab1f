/** The latest release of Holdfast, as the starting point of an upgrade. */

import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { cachedBuild, runBuild, runProgram, TemporaryDirectory } from "@holdfast/testkit";
import { parse } from "yaml";

import { extractRelease, type Release, RELEASES } from "../../../../tools/compatibility/testing/releases.ts";
import { readPageCommands } from "./example-page.ts";
import { addVolumes } from "./services.ts";
import { HANDLERS, type Stack } from "./stack.ts";

export const PREVIOUS_RELEASE: Release = RELEASES.at(-1) ?? assert.fail("There is no release.");

interface Values {
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly envSecrets: readonly string[];
  readonly backup: object;
}

/**
 * Returns a directory with the release's executable, Dockerfile and chart, at their paths in a clone. The first call on a machine
 * downloads packages, so call this before entering a network namespace.
 */
export function buildPreviousRelease(): Promise<string> {
  return cachedBuild("release-executable", [PREVIOUS_RELEASE.commit], async (output) => {
    using clone = new TemporaryDirectory();
    await extractRelease(PREVIOUS_RELEASE.commit, clone.path, []);
    const args = ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
    const { status, stderr } = runBuild("npm", args, { cwd: clone.path });
    assert.equal(status, 0, stderr);
    await runProgram("npm", ["run", "package"], { directory: clone.path });
    for (const path of ["dist/holdfast", "tools/package/Dockerfile", "deploy/helm/holdfast"])
      cpSync(clone.file(path), join(output, path), { recursive: true });
  });
}

/**
 * Replaces the servers with a new installation of the release, and releases version 1 of the handlers to it. The log, the volumes
 * and the backups start empty, because the release may be unable to open data that the current version has created.
 */
export async function installPreviousRelease(stack: Stack): Promise<void> {
  const { cluster, mysql, store } = stack.services;
  await stack.shell(`kubectl delete deployments,services --selector ${HANDLERS} --cascade=foreground
    helm uninstall holdfast --cascade foreground
    kubectl wait --for=delete statefulset/holdfast --timeout 10m
    kubectl delete persistentvolumeclaims --all
    kubectl delete configmap holdfast-identity`);
  for (const verb of ["DROP", "CREATE"]) await mysql.primary.query(`${verb} DATABASE holdfast`);
  store.emptyBucket("backups");
  await addVolumes(cluster);

  const clone = await buildPreviousRelease();
  // The release's `holdfast check` has no --keep-in-flight, and nothing is in flight yet.
  await stack.shell(`image=$REGISTRY/holdfast:${PREVIOUS_RELEASE.commit}
    docker build --file "${clone}/tools/package/Dockerfile" --tag "$image" "${clone}/dist"
    docker push "$image"
    helm install holdfast "${clone}/deploy/helm/holdfast" --values "${await writeValues(stack)}" --wait --timeout 10m \
      --set "image=$image" --set "backup.to=s3://$BACKUP_BUCKET/holdfast"
    ${readPageCommands().identity}
    bash release.sh 1 --no-check`);
  await stack.untilHealthy();
}

/**
 * Returns the path of the example's values for the release's chart. It has no `env`, so a Secret holds those variables. The release
 * has no restore window.
 */
async function writeValues(stack: Stack): Promise<string> {
  const { env, ...values } = parse(readFileSync(join(stack.project, "values.yaml"), "utf8")) as Values;
  const literals = env.map(({ name, value }) => `--from-literal=${name}=${value}`);
  await stack.kubectl("create", "secret", "generic", "previous-env", ...literals);
  const path = stack.services.folder.file("previous-values.json");
  const backup = { ...values.backup, restoreWindow: undefined };
  writeFileSync(
    path,
    JSON.stringify({ ...values, backup, envSecrets: [...values.envSecrets, "previous-env"] }),
  );
  return path;
}
