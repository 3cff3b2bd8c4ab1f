import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { ImageHealthcheck } from "../../model/interfaces/builder.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { findOwnedProcesses } from "../../processes/orphans.ts";
import { EngineGone, demuxOutput, type DockerApiClient } from "../container-engine/docker-api-client.ts";

/**
 * A marker file in an instance's directory that records that the current container has passed its health check. A new
 * Slipway process that adopts the container does not wait for the check again.
 */
export const HEALTHY_FILE = "healthcheck-passed";

const OUTPUT_CHARACTERS = 200;
/** Matches the messages of shells and container runtimes about a program that is missing from the image. */
const MISSING_PROGRAM =
  /(sh|\d): \S+: (command )?not found$|executable file not found|OCI runtime .*(no such file|not found)/m;
const LOOPBACK = /localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\]/;

export interface HealthcheckResult {
  /** "unusable": the check cannot run in this image. "unknown": the engine did not respond. */
  readonly kind: "passed" | "failed" | "unusable" | "unknown";
  readonly reason: string;
}

/** Returns the reason an image's HEALTHCHECK is skipped, or undefined if the check runs or the image has none. */
export function skippedHealthcheckReason(
  { imageConfig, health, port }: Pick<InstanceSpec, "imageConfig" | "health" | "port">,
  network: string,
): string | undefined {
  const command = imageConfig?.healthcheck?.command.join(" ");
  if (command === undefined) return undefined;
  if (health !== undefined)
    return `The image's HEALTHCHECK is not run, because "health" in slipway.json replaces it.`;
  if (!LOOPBACK.test(command) || /\bPORT\b/.test(command)) return undefined;
  const skipped =
    "The image's HEALTHCHECK is not run, because it uses a fixed port and Slipway chooses a free one.";
  if (network === "host") return `${skipped} On the host network, the check has to use $PORT.`;
  return (port ?? imageConfig?.port) === undefined
    ? `${skipped} Add EXPOSE to the image, or use $PORT in the check.`
    : undefined;
}

export class ContainerHealthcheck {
  readonly settings: ImageHealthcheck;
  readonly #engine: DockerApiClient;
  readonly #container: string;
  readonly #home: string;

  constructor(
    engine: DockerApiClient,
    settings: ImageHealthcheck,
    location: { readonly name: string; readonly home: string },
  ) {
    this.settings = settings;
    this.#engine = engine;
    this.#container = location.name;
    this.#home = location.home;
  }

  get hasPassed(): boolean {
    return existsSync(join(this.#home, HEALTHY_FILE));
  }

  async markPassed(): Promise<void> {
    await writeFile(join(this.#home, HEALTHY_FILE), "").catch(() => undefined); // At worst, the check runs again after Slipway restarts.
  }

  /** Runs the check once. Never rejects. */
  async run(ended: AbortSignal): Promise<HealthcheckResult> {
    try {
      return await this.#execute(ended);
    } catch (error) {
      const { message } = error as Error;
      if (error instanceof EngineGone) return { kind: "unknown", reason: message };
      return { kind: MISSING_PROGRAM.test(message) ? "unusable" : "failed", reason: message };
    }
  }

  async #execute(ended: AbortSignal): Promise<HealthcheckResult> {
    const { command, timeoutMs } = this.settings;
    const { Id: id } = await this.#engine.call<{ readonly Id: string }>(
      "POST",
      `/containers/${this.#container}/exec`,
      {
        body: { Cmd: command, AttachStdout: true, AttachStderr: true },
        signal: ended,
      },
    );
    const response = await this.#engine.open("POST", `/exec/${id}/start`, {
      body: {},
      signal: ended,
      idleMs: 0,
    });
    const timeout = setTimeout(() => response.destroy(), timeoutMs);
    let output = "";
    for await (const { data } of demuxOutput(response))
      output = (output + Buffer.from(data).toString()).slice(-OUTPUT_CHARACTERS);
    clearTimeout(timeout);
    type Session = { readonly Running: boolean; readonly ExitCode: number | null; readonly Pid: number };
    const session = await this.#engine.call<Session>("GET", `/exec/${id}/json`, { signal: ended });
    if (session.Running) {
      if (findOwnedProcesses(this.#home).includes(session.Pid)) process.kill(session.Pid, "SIGKILL");
      return { kind: "failed", reason: `timed out after ${timeoutMs / 1_000} s` };
    }
    const formatted = output.replaceAll(/[\s\p{Cc}]+/gu, " ").trim();
    const reason = `exit code ${session.ExitCode}${formatted === "" ? "" : `: ${formatted}`}`;
    if (session.ExitCode === 0) return { kind: "passed", reason };
    return { kind: MISSING_PROGRAM.test(output) ? "unusable" : "failed", reason };
  }
}
