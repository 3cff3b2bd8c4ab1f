/** Runs a program that tests a service with its SDK's test harness, as a user would. The Docker stand-in serves our image. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { DockerEngine } from "./docker-engine.ts";
import { imageOf } from "./image.ts";

const DOCKERFILE = fileURLToPath(new URL("../../../tools/package/Dockerfile", import.meta.url));
/** The tag of our image. `THEIRS` is the image that the harnesses start by default. */
export const IMAGE = "holdfast:testing";
const THEIRS = "docker.io/restatedev/restate:latest";
const TIMEOUT_MS = 600_000;

/**
 * Returns the program's output, parsed as JSON. If the program fails, rejects with the output of the engine and its
 * containers.
 */
export async function runHarness([command, ...args]: readonly [string, ...string[]]): Promise<unknown> {
  const image = imageOf(DOCKERFILE, "testing");
  const engine = await DockerEngine.start(
    new Map([
      [IMAGE, image],
      [THEIRS, image],
    ]),
  );
  const env = {
    ...process.env,
    DOCKER_HOST: engine.address,
    // Ryuk removes leaked containers through the Docker socket. Ours exit with this process.
    TESTCONTAINERS_RYUK_DISABLED: "true",
    // Otherwise the Python library would look for the container network when it runs inside a container itself.
    TESTCONTAINERS_CONNECTION_MODE: "docker_host",
  };
  try {
    const run = await promisify(execFile)(command, args, { env, timeout: TIMEOUT_MS, killSignal: "SIGKILL" });
    return JSON.parse(run.stdout);
  } catch (error) {
    throw new Error(
      `The program failed. Output of the Docker stand-in and its containers:\n${engine.output}`,
      {
        cause: error,
      },
    );
  } finally {
    await engine.close();
  }
}
