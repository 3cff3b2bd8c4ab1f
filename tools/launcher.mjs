// Runs a program on another Node binary and acts as its proxy until it exits. `bootstrap.mjs` and Slipway's tarball use this
// file, so it is plain JavaScript for Node 20, without dependencies.

import { spawn, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";

const PARENT_POLL_MS = 500;
/** The exit code of Linux's dynamic loader if it cannot load a library. */
const LOADER_FAILED = 127;

/**
 * Hides the command line if it contains a secret, because every user of the machine can read it. Slipway's main.ts has the
 * same rule.
 */
export function hideSecretArguments() {
  if (/:\/\/[^:]*:.*@|\0--token|\0env\0(.*\0)?set\0/s.test(process.argv.join("\0")))
    process.title = "slipway";
}

/**
 * Runs the program as a child that inherits the terminal and receives this process's signals. This process exits with the
 * child's status.
 */
export function run(node, nodeArgs, { isSlipway, env }) {
  const child = spawn(node, nodeArgs, {
    // `kill -9` cannot be forwarded. Slipway detects it when the IPC channel closes.
    stdio: isSlipway ? ["inherit", "inherit", "inherit", "ipc"] : "inherit",
    env,
  });
  let isTold = false;
  const tell = (signal) => {
    isTold = true;
    // On Windows, signals come from the console, which also sends them to the child. `kill` would end it without cleanup.
    if (process.platform !== "win32") child.kill(signal);
  };
  // A terminal sends Ctrl-C to the whole process group. Forwarding it would look like a second Ctrl-C.
  process.on("SIGINT", () => process.stdin.isTTY || tell("SIGINT"));
  process.on("SIGTERM", () => tell("SIGTERM"));
  process.on("SIGHUP", () => tell("SIGHUP"));

  // npm runs this process through a shell, which dies on a signal without forwarding it. A change of parent is then the only
  // sign that the program should stop.
  const parent = process.ppid;
  // `kill -9` of npm leaves that shell running. Slipway treats this as a crash, so that its applications keep running.
  const npm = process.env.npm_command === undefined ? undefined : parentOfShell(parent);
  const watch = setInterval(() => {
    if (isTold) return;
    if (process.ppid !== parent) {
      console.error("Stopping, because the process that started this program has exited.");
      tell("SIGTERM");
    } else if (npm !== undefined && (parentOfShell(parent) ?? npm) !== npm)
      tell(isSlipway ? "SIGKILL" : "SIGTERM");
  }, PARENT_POLL_MS);

  child.on("error", (error) => fail(`Could not start ${node}: ${error.message}`));
  child.on("exit", (code, signal) => {
    clearInterval(watch);
    if (code === LOADER_FAILED)
      failIfLibatomicIsMissing(spawnSync(node, ["--version"]).stderr?.toString() ?? "");
    if (signal === null) process.exit(code ?? 1);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

/** Returns the parent of an `sh -c` process. Returns undefined for other processes, and on systems without /proc. */
function parentOfShell(pid) {
  try {
    if (readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")[1] !== "-c") return undefined;
    return /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  } catch {
    return undefined;
  }
}

/** `output` is that of a failed command that started the pinned Node. Earlier versions of Node do not need the library. */
export function failIfLibatomicIsMissing(output) {
  if (!output.includes("libatomic.so.1")) return;
  fail(
    "Node.js cannot start without the library libatomic. Install it, and run the same command again:\n" +
      "  Debian and Ubuntu: apt-get install libatomic1\n" +
      "  Fedora and RHEL:   dnf install libatomic",
  );
}

export function fail(message) {
  console.error(message);
  process.exit(1);
}
