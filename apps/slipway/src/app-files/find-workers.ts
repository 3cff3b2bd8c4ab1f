import type { BuildSettings } from "../model/app-settings.ts";
import { WORKER_NAME_PATTERN, type AppWorker } from "../model/workers.ts";
import { appConfigError } from "./package-json.ts";
import type { Procfile } from "./procfile.ts";

const NO_WORKERS = new Set(["web", "release"]);
/**
 * Procfile entries that are meant to be run manually. If they ran as workers, they would be restarted after every exit. For
 * example, `seed` would seed the database every ten seconds.
 */
const BY_HAND = new Set([
  "console",
  "shell",
  "rake",
  "test",
  "dev",
  "migrate",
  "seed",
  "setup",
  "postdeploy",
]);

/**
 * Returns an application's workers. slipway.json takes precedence over the Procfile.
 *
 * @throws TerminalError "build_detect_failed" if a worker has no command or an invalid name.
 */
export function findAppWorkers(
  procfile: Procfile,
  processes: BuildSettings["processes"] = [],
): readonly AppWorker[] {
  const names = new Set([...procfile.keys(), ...processes.map(({ name }) => name)]);
  return [...names]
    .filter((name) => !NO_WORKERS.has(name))
    .map((name) => {
      if (!WORKER_NAME_PATTERN.test(name))
        throw appConfigError(`Procfile: the name "${name}" is longer than 40 characters.`);
      const own = processes.find((each) => each.name === name);
      const start = own?.start ?? procfile.get(name);
      if (start !== undefined)
        return { name, start, count: own?.count ?? (own === undefined && BY_HAND.has(name) ? 0 : 1) };
      throw appConfigError(
        `The process "${name}" in slipway.json has no command. Set its "start" field, or add it to the Procfile.`,
      );
    });
}

/**
 * Rejects an application that has workers but no web process. `web` is the auto-detected start command. It does not count as
 * a web process if it starts a worker. Without this check, a duplicate of that worker would run until the deployment failed
 * its health check.
 *
 * @throws TerminalError "build_detect_failed" if there are workers and no web process.
 */
export function requireWebProcess(workers: readonly AppWorker[], web: string | undefined): void {
  const plain = (command: string): string => command.replace(/^python3 /, "python ").replace(" ./", " ");
  const isWeb = ({ start }: AppWorker): boolean =>
    web === undefined || plain(start) === plain(web) || /^(npm|pnpm|yarn|bun)( run)? start$/.test(start);
  const worker = workers.find((each) => each.count > 0 && isWeb(each));
  if (worker === undefined) return;
  throw appConfigError(
    `The worker "${worker.name}" requires a web process, but none is defined. Add a "web:" line to the Procfile or ` +
      '"start" to slipway.json, with a command that listens on $PORT.',
  );
}
