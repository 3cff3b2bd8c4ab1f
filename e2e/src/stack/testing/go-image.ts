/** A substitute for Docker's `golang` image that can build the example without a network. */

import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

import { cachedBuild, runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { EXAMPLE, ROOT } from "./example-page.ts";

/** The settings of the example's Dockerfile. With `-trimpath`, a build cache is valid in any directory. */
const BUILD_ENV = { CGO_ENABLED: "0", GOFLAGS: "-trimpath", GOWORK: "off" };

export async function goSetting(name: string): Promise<string> {
  return (await runProgram("go", ["env", name])).trim();
}

/** Returns a copy of the example that uses this checkout's SDK, and downloads its modules. */
export async function copyExample(): Promise<TemporaryDirectory> {
  const copy = new TemporaryDirectory();
  cpSync(EXAMPLE, copy.path, { recursive: true });
  const options = { directory: copy.path, environment: BUILD_ENV };
  await runProgram("go", ["mod", "edit", `-replace=holdfast=${join(ROOT, "sdks/go")}`], options);
  await runProgram("go", ["mod", "download"], options);
  return copy;
}

/** Returns a directory with the example's modules in `proxy`, and their compiled packages in `cache`. */
async function compileModules(): Promise<string> {
  const inputs = [readFileSync(join(EXAMPLE, "go.sum")), await goSetting("GOVERSION")];
  return await cachedBuild("production-example", inputs, async (output) => {
    using example = await copyExample();
    const go = (...args: string[]) =>
      runProgram("go", args, {
        directory: example.path,
        environment: { ...BUILD_ENV, GOCACHE: join(output, "cache") },
      });
    await go("build", "-o", "/dev/null", ".");
    const downloads = join(await goSetting("GOMODCACHE"), "cache/download");
    for (const [, file = ""] of (await go("mod", "download", "-json")).matchAll(
      /"(?:Info|GoMod|Zip)": "(.*)"/g,
    )) {
      const copy = join(output, "proxy", relative(downloads, file));
      mkdirSync(dirname(copy), { recursive: true });
      cpSync(file, copy);
    }
  });
}

/** Returns the commands that add the image to a Docker Engine that already has `debian:12-slim`. */
export async function goImageCommands(): Promise<string> {
  const [root, modules] = [await goSetting("GOROOT"), await compileModules()];
  const name = /^FROM (\S+)/.exec(readFileSync(join(EXAMPLE, "Dockerfile"), "utf8"))?.[1];
  const context = new TemporaryDirectory();
  const lines = [
    "FROM debian:12-slim",
    "COPY --from=go-files / /",
    `ENV PATH=${root}/bin:/usr/bin GOCACHE=${modules}/cache GOPROXY=file://${modules}/proxy`,
  ];
  writeFileSync(context.file("Dockerfile"), lines.join("\n"));
  const files = `"${root}" "${modules}" /etc/ssl/certs/ca-certificates.crt`;
  return `tar --create --dereference --exclude=testdata --exclude='*_test.go' ${files} | docker import - go-files
docker build --tag ${name} "${context.path}"`;
}
