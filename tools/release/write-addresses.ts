// Writes a release's addresses into its copy of the sources, so that every artifact gets them through its ordinary build.

import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import type { ReleaseOptions } from "./options.ts";
import { replaceOnce } from "./replace-once.ts";

export function writeAddresses(root: string, addresses: ReleaseOptions["addresses"]): void {
  const { repository, docs, npmRegistry, goModule, imageRegistry } = addresses;
  replaceOnce(
    join(root, "packages/protocol/src/release-addresses.ts"),
    "= {};",
    `= ${JSON.stringify({ docs, npmRegistry, goModule })};`,
  );

  const homepage = docs && `${docs}/`;
  const manifest = {
    ...(JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as object),
    homepage,
    repository: repository && { type: "git", url: `git+${repository.replace(/\.git$/, "")}.git` },
  };
  writeFileSync(join(root, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);

  for (const name of ["holdfast", "slipway"]) {
    const chart = join(root, "deploy/helm", name);
    if (homepage !== undefined) appendFileSync(join(chart, "Chart.yaml"), `home: "${homepage}"\n`);
    if (repository !== undefined) appendFileSync(join(chart, "Chart.yaml"), `sources: ["${repository}"]\n`);
    if (imageRegistry !== undefined)
      replaceOnce(
        join(chart, "values.yaml"),
        '\nimage:\n  repository: ""',
        `\nimage:\n  repository: "${imageRegistry}/${name}"`,
      );
  }
}
