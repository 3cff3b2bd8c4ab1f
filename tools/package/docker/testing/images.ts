/** Builds the server's image, and substitutes for the base images of the manual, so that no registry is needed. */
import { cpSync, symlinkSync } from "node:fs";
import { join } from "node:path";

import { runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { hostNpm } from "../../../platforms/testing/emulator.ts";
import { ROOT } from "../../../source-files.ts";
import { buildExecutable } from "../../build-executable.ts";
import { debianArchive } from "./debian.ts";
import type { DockerHost } from "./docker-host.ts";
import { manualBlock } from "./manual.ts";

/** Imports `debian:12-slim`, and builds `holdfast` with the command of the manual. Returns a directory that is like a clone. */
export async function buildServerImage(docker: DockerHost): Promise<string> {
  await docker.run(`docker import ${await debianArchive()} debian:12-slim`);
  const clone = new TemporaryDirectory();
  symlinkSync(join(ROOT, "tools"), clone.file("tools"));
  cpSync(await buildExecutable(), clone.file("dist/holdfast"));
  await docker.run(
    manualBlock("operations/packaging", "docker build").replace("npm run package", ""),
    clone.path,
  );
  return clone.path;
}

/** Builds `node:26-slim` from this process's Node. Its npm can install only the packages in the cache `npmCache`. */
export async function buildNodeImage(docker: DockerHost, npmCache: string): Promise<void> {
  using context = new TemporaryDirectory();
  cpSync(process.execPath, context.file("usr/local/bin/node"));
  cpSync(hostNpm(), context.file("usr/local/lib/npm"), { recursive: true });
  symlinkSync("../lib/npm/bin/npm-cli.js", context.file("usr/local/bin/npm"));
  cpSync(npmCache, context.file("root/.npm"), { recursive: true });
  const lines = [
    "FROM debian:12-slim",
    "COPY usr /usr",
    "COPY root /root",
    "ENV npm_config_offline=true npm_config_replace_registry_host=never",
  ];
  await docker.run(
    `docker build --tag node:26-slim --file - . <<'END'\n${lines.join("\n")}\nEND`,
    context.path,
  );
}

/** Builds the image `name` from this machine's Go and certificates. */
export async function buildGoImage(docker: DockerHost, name: string): Promise<void> {
  const root = (await runProgram("go", ["env", "GOROOT"])).trim();
  const lines = [
    "FROM debian:12-slim",
    "COPY --from=certificates / /",
    "COPY . /usr/local/go",
    "ENV PATH=/usr/local/go/bin:/usr/bin GOPROXY=off",
  ];
  await docker.run(
    "tar --create --dereference /etc/ssl/certs/ca-certificates.crt | docker import - certificates",
  );
  await docker.run(`docker build --tag ${name} --file - . <<'END'\n${lines.join("\n")}\nEND`, root);
}
