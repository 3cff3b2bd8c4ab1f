import type { GoModuleDependency } from "./module-dependency.ts";

type ReadmeValues = {
  readonly sample: string;
  readonly module: GoModuleDependency["module"];
  readonly goVersion: string;
};

/** The README of the sample in sdks/go/integration/starter. */
export function readmeTemplate({ sample, module, goVersion }: ReadmeValues): string {
  return `# A durable deployment workflow

The workflow in \`deploy.go\` builds an image, waits for approval, and releases the image. Holdfast records each step, so the
workflow resumes after a crash. If the approval is denied or does not arrive within a day, the build is undone.

You need Go ${goVersion} or later and the \`holdfast\` executable. Run the commands in the directory that contains \`go.mod\`.

## Run

\`\`\`sh
holdfast dev ${sample}
\`\`\`

This starts a server, then builds, runs and registers the program. When you save a file, it does so again, and running
workflows continue with the new code. In a second terminal, start a workflow, approve it and get its result:

\`\`\`sh
curl localhost:8080/deploy/shop-1/run/send --json '{"app": "shop", "revision": "v1"}'
curl localhost:8080/restate/promises/deploy/shop-1/approval/resolve --json true
curl localhost:8080/restate/workflow/deploy/shop-1/attach
\`\`\`

A workflow runs once per key, so replace \`shop-1\` to start another. The console at http://localhost:9070 shows every step.

To run the program yourself, for example in a debugger, use a terminal for each of these commands:

\`\`\`sh
go run ${sample}
holdfast serve --data .holdfast/data --service-url http://localhost:9080
\`\`\`

After you change the handlers, restart the program and run \`holdfast deployments register http://localhost:9080 --force\`.

## Test

\`\`\`sh
go test ./...
\`\`\`

Each test starts a real server with a clock that the test advances. On another machine, such as in CI, put \`holdfast\` on
\`PATH\` or set \`HOLDFAST_BIN\` to its path.

## Upgrade

${upgradeInstructions(module)}
`;
}

function upgradeInstructions({ status, path }: GoModuleDependency["module"]): string {
  if (status === "published")
    return `After you upgrade the executable, run \`go get ${path}@vVERSION\` with the same version. To read the API
documentation, run \`go doc -all ${path}\`.`;
  return `\`go.mod\` points to a copy of the \`holdfast\` module in \`${path}\`. Commit that directory. After you upgrade the
executable, run \`holdfast init --go\` again to update the copy. To read the API documentation, run \`go doc -all holdfast\`.`;
}
