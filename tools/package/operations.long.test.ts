/**
 * Follows the pages in docs/operations exactly, on Debian with systemd. It runs in a `systemd-nspawn` container with a private
 * network, where the documented ports are free. Requires root and the Debian packages `mmdebstrap` and `systemd-container`.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { cachedBuild, Child, runProgram, TemporaryDirectory, until } from "@holdfast/testkit";
import { build } from "esbuild";

import { ROOT } from "../source-files.ts";
import { buildExecutable } from "./build-executable.ts";

const PACKAGES = "systemd,systemd-sysv,dbus,curl,netbase,libatomic1";
const canRun =
  process.getuid?.() === 0 &&
  ["mmdebstrap", "systemd-nspawn"].every((name) => spawnSync(name, ["--version"]).status === 0);
const PREPARE_MS_MAX = 1_800_000;
const HOSTS = "127.0.0.1 localhost handlers\n";

/** Handlers that fail until /run/bank exists. */
const HANDLERS = `
import { appendFileSync, existsSync } from "node:fs";
import { serve, service, TerminalError } from "@holdfast/sdk";
const orders = service("orders", {
  pay: async (ctx, order: string) => {
    await ctx.run("reserve", async () => appendFileSync("/run/reserved", order + "\\n"));
    if (!existsSync("/run/bank")) throw new Error("the bank is closed");
  },
  remind: async (ctx) => ctx.sleep("1d"),
  refund: async () => {
    if (!existsSync("/run/bank")) throw new TerminalError("the bank is closed");
  },
});
await serve({ services: [orders], port: Number(process.env.PORT ?? 9080) });
`;

const START_HANDLERS =
  "systemd-run --quiet --same-dir --unit orders ./node orders.mjs; until curl --silent localhost:9080; do sleep 0.1; done";

/** For each page in docs/operations, the sections whose commands must all be run. */
const SECTIONS: Readonly<Record<string, (heading: string) => boolean>> = {
  "installation.md": (heading) => heading !== "Run a container" && heading !== "Run on Kubernetes",
  "upgrades.md": () => true,
  "../../CHANGELOG.md": () => true,
  "deploying-handlers.md": (heading) => heading === "Deploy a new version",
  "monitoring.md": (heading) => heading === "Check the server from the command line",
  "troubleshooting.md": (heading) =>
    heading === "Find the cause of failures" || heading === "The server is low on memory",
  "repair.md": (heading) => heading === "Recover after an outage",
  "backup.md": (heading) => heading.endsWith("the systemd service"),
};

/** Extracts the commands from the pages in docs/operations, and tracks which of them have been run. */
class Page {
  readonly #blocks: { readonly heading: string; readonly commands: string }[] = [];
  /** The inline commands. */
  readonly #single: readonly string[];
  readonly #taken = new Set<string>();

  constructor() {
    let sentences = "";
    for (const [name, isTested] of Object.entries(SECTIONS)) {
      const page = readFileSync(join(ROOT, "docs/operations", name), "utf8");
      let heading = "";
      for (const [text, title, language, code] of page.matchAll(
        /^#+ ([^\n]+)$|^```(\w*)\n(.+?)^```$|^[^\n]+$/gms,
      )) {
        heading = title ?? heading;
        if (!isTested(heading)) continue;
        if (code === undefined) sentences += `${text}\n`;
        else if (language === "sh") this.#blocks.push({ heading, commands: code });
      }
    }
    this.#single = [...sentences.matchAll(/`((?:holdfast|curl|set) [^`]+)`/g)].map(
      ([, command = ""]) => command,
    );
  }

  /** Returns the inline command that contains `part`, with `value` substituted for `placeholder`. */
  single(part: string, placeholder = "", value = ""): string {
    const command = this.#single.find((each) => each.includes(part));
    assert.ok(command !== undefined, part);
    this.#taken.add(command);
    return command.replace(placeholder, value);
  }

  /** Returns the command blocks under a heading. */
  take(heading: string): readonly string[] {
    const found = this.#blocks.filter((block) => block.heading === heading).map(({ commands }) => commands);
    assert.ok(found.length > 0, heading);
    for (const commands of found) this.#taken.add(commands);
    return found;
  }

  get left(): readonly string[] {
    const blocks = this.#blocks.map(({ commands }) => commands);
    const isRun = (command: string): boolean =>
      [...this.#taken].some((commands) => commands.includes(command));
    return [...blocks, ...this.#single].filter((command) => !isRun(command));
  }
}

/** Returns the root directory of a minimal Debian system with systemd. */
async function installDebian(): Promise<string> {
  const entry = await cachedBuild("debian-with-systemd", [PACKAGES], async (directory) => {
    const args = ["--variant=minbase", `--include=${PACKAGES}`, "bookworm", join(directory, "root")];
    // The namespace ensures that an interrupted installation leaves no mounts in a directory that will be deleted.
    await runProgram("unshare", ["--mount", "mmdebstrap", ...args]);
  });
  return join(entry, "root");
}

/** A freshly installed Debian system. All changes are discarded when it stops. */
class Machine implements AsyncDisposable {
  readonly #process: Child;

  private constructor(system: string, folder: string) {
    const binds = [`${folder}:/srv/holdfast`, `${join(ROOT, "deploy")}:/srv/holdfast/deploy`];
    const options = ["--boot", "--volatile=overlay", "--private-network", "--register=no", "--keep-unit"];
    this.#process = new Child({
      command: "systemd-nspawn",
      args: [`--directory=${system}`, ...options, "--console=pipe", ...binds.map((bind) => `--bind=${bind}`)],
    });
  }

  static async boot(folder: string): Promise<Machine> {
    const machine = new Machine(await installDebian(), folder);
    await until(async () => (await machine.try("systemctl is-system-running --wait")).stdout === "running\n");
    await machine.run(`printf '${HOSTS}' > /etc/hosts`);
    return machine;
  }

  /** Runs commands as root in the repository's directory. */
  async try(commands: string): Promise<{ code: number | null; stdout: string; stderr: string }> {
    const { pid } = this.#process;
    const init = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    const enter = ["--target", init || "0", "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup"];
    const shell = ["sh", "-e", "-c", `cd /srv/holdfast\n${commands}`];
    return new Child({ command: "nsenter", args: [...enter, ...shell] }).ended;
  }

  async run(commands: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(commands);
    if (code === 0) return stdout;
    const log = (await this.try("journalctl --unit holdfast --lines 30 --no-pager")).stdout;
    throw new Error(`exit code ${code} of\n${commands}\n${stdout}${stderr}\n${log}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.kill();
  }
}

describe("docs/operations", { skip: !canRun && "needs root, mmdebstrap and systemd-nspawn" }, () => {
  const page = new Page();
  const folder = new TemporaryDirectory();
  let machine: Machine;

  before(
    async () => {
      mkdirSync(folder.file("dist"));
      mkdirSync(folder.file("deploy"));
      copyFileSync(await buildExecutable(), folder.file("dist/holdfast"));
      copyFileSync(process.execPath, folder.file("node"));
      const stdin = { contents: HANDLERS, loader: "ts", resolveDir: import.meta.dirname } as const;
      const output = { outfile: folder.file("orders.mjs"), format: "esm", platform: "node" } as const;
      await build({ stdin, bundle: true, ...output });
      machine = await Machine.boot(folder.path);
    },
    { timeout: PREPARE_MS_MAX },
  );
  after(async () => {
    await machine[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  const follow = async (heading: string, on = machine): Promise<string> => {
    let printed = "";
    for (const commands of page.take(heading)) printed += await on.run(commands);
    return printed;
  };
  const install = async (on = machine): Promise<string> => {
    let printed = "";
    for (const heading of ["Install the systemd service", "Configure the server", "Register your handlers"])
      printed += await follow(heading, on);
    return printed;
  };
  const statuses = async (on = machine): Promise<Readonly<Record<string, number>>> => {
    const { items } = JSON.parse(await on.run("holdfast invocations count --json"));
    return Object.fromEntries(
      items.map((item: { status: string; count: number }) => [item.status, item.count]),
    );
  };

  it("installs a service that systemd rates as well hardened", async () => {
    await machine.run(START_HANDLERS);
    assert.match(await install(), /retention\.journal +7d +environment/);
    await machine.run(page.single("holdfast incidents"));
    await machine.run(page.single("holdfast expected-failures list"));
    await machine.run("systemd-analyze verify holdfast.service");
    const exposure = await machine.run("systemd-analyze security --no-pager holdfast.service | tail -n 1");
    assert.ok(Number(/: ([\d.]+)/.exec(exposure)?.[1]) < 2, exposure);
  });

  it("finds out why orders are not paid, and fixes all of them", async () => {
    await machine.run(
      'for n in 1 2 3; do holdfast send orders/pay "\\"o$n\\""; done; holdfast send orders/refund',
    );
    // Poll, because at any moment one of the three may be running a retry instead of backing off.
    await until(async () => /backing-off +3/.test(await follow("Check the server from the command line")));
    await until(async () => /the bank is closed +3/.test(await follow("Find the cause of failures")));
    assert.match(await machine.run(page.single("invocations failures")), /the bank is closed/);
    assert.match(
      await machine.run(page.single("list SERVICE/KEY", "SERVICE/KEY", "orders/pay")),
      /orders\/pay/,
    );
    await machine.run("touch /run/bank");
    for (const commands of page.take("Recover after an outage"))
      await machine.run(commands.replaceAll(" shop", " orders").replace(/holdfast repair .*/, "$& --yes"));
    await until(async () => (await statuses())["completed"] === 5);
  });

  it("creates a backup that can be restored", async () => {
    const [byHand = "", daily = ""] = page.take("Back up the systemd service");
    assert.match(await machine.run(byHand), /\.tar: .*acknowledged/);
    await machine.run(page.single("doctor FILE", "FILE", "/var/lib/holdfast-backups/*.tar"));
    // Delete the existing backup, or the next one would not be due for a day.
    await machine.run(`rm /var/lib/holdfast-backups/*; ${daily}`);
    await until(async () => (await machine.run("ls /var/lib/holdfast-backups")).endsWith(".tar\n"));
    await machine.run("holdfast send orders/remind");
    await follow("Restore the systemd service");
    assert.deepEqual(await statuses(), { completed: 5 });
  });

  it("upgrades and rolls back", async () => {
    await follow("Upgrade the server");
    await machine.run("holdfast send orders/pay '\"later\"' --delay 1d");
    await follow("Upgrade the server");
    await follow("Downgrade the server");
    assert.deepEqual(await statuses(), { completed: 5, scheduled: 1 });
  });

  it("raises the memory limit", async () => {
    await follow("The server is low on memory");
    const metrics = await machine.run("curl --silent localhost:9070/metrics");
    assert.ok(Number(/^holdfast_heap_limit_bytes (\S+)/m.exec(metrics)?.[1]) >= 8192 * 2 ** 20);
  });

  it("stays down while the disk is full, and restarts automatically afterward", async () => {
    // Make the restarts rapid. Unless the unit disables systemd's start limit, systemd gives up after the fifth.
    const full = `
      systemctl stop holdfast
      mkdir -p /run/systemd/system/holdfast.service.d
      printf '[Service]\\nRestartSec=100ms\\n' > /run/systemd/system/holdfast.service.d/soon.conf
      systemctl daemon-reload
      mv /var/lib/holdfast /var/lib/holdfast.large
      mkdir /var/lib/holdfast
      mount -t tmpfs -o size=32m tmpfs /var/lib/holdfast
      cp --archive /var/lib/holdfast.large/. /var/lib/holdfast
      systemctl start holdfast
      until holdfast health --ready; do sleep 0.1; done
      cat /dev/zero > /var/lib/holdfast/filler || true
      systemctl kill --signal KILL holdfast
      # It may have given up files of its own meanwhile.
      cat /dev/zero >> /var/lib/holdfast/filler || true`;
    await machine.run(full);
    await until(
      async () =>
        Number((await machine.run("systemctl show --value --property NRestarts holdfast")).trim()) > 5,
    );
    assert.match(await machine.run("journalctl --unit holdfast --lines 30"), /disk .* is full/);
    await machine.run("rm /var/lib/holdfast/filler; until holdfast health --ready; do sleep 0.1; done");
    assert.deepEqual(await statuses(), { completed: 5, scheduled: 1 });
  });

  it("replaces the code of handlers", async () => {
    const id = (await machine.run("holdfast send orders/remind")).trim();
    await until(async () => (await statuses())["suspended"] === 1);
    assert.match(await machine.run(page.single("describe ID", "ID", id)), /orders\/remind/);
    await machine.run("systemd-run --quiet --same-dir --unit orders-2 --setenv PORT=9081 ./node orders.mjs");
    const register = page.single("register http://localhost:9081");
    await until(async () => (await machine.try(register)).code === 0);
    const list = page.single("deployments list");
    const old = /^(\S+) +draining .*:9080/m.exec(await machine.run(list))?.[1];
    await machine.run(`${page.single("move --unchecked")} orders/remind --dry-run`);
    await machine.run(page.single("resume --deployment OLD", "OLD", old));
    assert.match(await machine.run(list), /drained .*:9080/);
    await machine.run(`systemctl stop orders; ${page.single("remove OLD", "OLD", old)}`);
    await until(async () => (await statuses())["suspended"] === 1);
  });

  it("moves to another machine", async () => {
    const [pack = "", unpack = "", changeAddress = ""] = page.take("Move the server to another machine");
    // The handlers of this call are down, and remain unavailable after the server has moved.
    await machine.run("systemctl stop orders-2; holdfast send orders/pay '\"moved\"'");
    await machine.run(pack);
    await using other = await Machine.boot(folder.path);
    await other.run(`${START_HANDLERS}; touch /run/bank`);
    await install(other);
    await other.run(unpack);
    const { completed, scheduled, suspended } = await statuses(other);
    assert.deepEqual([completed, scheduled, suspended], [5, 1, 1]);
    const [deployment] = JSON.parse(await other.run("holdfast deployments list --json"));
    await other.run(changeAddress.replace("ID", deployment.id));
    await other.run("holdfast invocations reschedule orders --status scheduled --yes");
    await until(async () => (await statuses(other))["completed"] === 7);
    assert.equal(await other.run("sort /run/reserved"), "later\nmoved\n");
  });

  it("can be operated with an admin token", async () => {
    await machine.run("echo HOLDFAST_ADMIN_TOKEN=secret >> /etc/holdfast.env; systemctl start holdfast");
    const count = "holdfast invocations count";
    await until(async () => /unauthorized/.test((await machine.try(count)).stderr));
    assert.match(await machine.run(`${page.single("set -a")}; ${count}`), /completed +5/);
  });

  it("repairs one invocation by its ID", async () => {
    const holdfast = (command: string) => machine.run(`${page.single("set -a")}; ${command}`);
    const show = async (id: string) =>
      JSON.parse(await holdfast(`holdfast invocations describe ${id} --json`));
    await machine.run(
      "rm /run/bank; systemd-run --quiet --same-dir --unit orders-3 --setenv PORT=9081 ./node orders.mjs",
    );
    const failed = (await holdfast("holdfast send orders/refund")).trim();
    const paused = (await holdfast("holdfast send orders/pay '\"paused\"'")).trim();
    await until(async () => (await show(failed)).status === "completed");
    await holdfast(`holdfast invocations pause ${paused}`);
    await until(async () => (await show(paused)).status === "paused");

    await machine.run("touch /run/bank");
    const left = await holdfast(`${page.single("repair ID", "ID", paused)} --yes 2>&1`);
    assert.equal((await show(paused)).status, "paused");
    await holdfast(/holdfast invocations resume \w+/.exec(left)?.[0] ?? assert.fail(left));
    await until(async () => (await show(paused)).status === "completed");
    const refunds = async () =>
      Number(await holdfast("holdfast invocations list orders/refund --result success --json | wc --lines"));
    const earlier = await refunds();
    await holdfast(`${page.single("repair ID", "ID", failed)} --yes`);
    await until(async () => (await refunds()) === earlier + 1);
  });

  it("checks running handlers against the invocations in flight", async () => {
    const check = page.single("check URL", "URL", "http://localhost:9081");
    assert.match(
      await machine.run(`${page.single("set -a")}; ${check}`),
      /in-flight invocations?: [1-9]\d* compatible, 0 incompatible/,
    );
  });

  it("creates a Go project on a machine without Go or a network", async () => {
    await machine.run(`mkdir /root/shop; cd /root/shop; ${page.single("init --go")}`);
    assert.match(await machine.run("cat /root/shop/deploy.go"), /hf\.PointOfNoReturn\(/);
  });

  it("ignores the service's backup location in a development server", async () => {
    const dev = `${page.single("holdfast dev")} http://localhost:9081 --ingress-port 0 --admin-port 0`;
    const inherit = "--property EnvironmentFile=/etc/holdfast.env";
    await machine.run(`systemd-run --quiet --unit dev --working-directory /root ${inherit} ${dev}`);
    await until(async () => /orders/.test(await machine.run("journalctl --unit dev")));
    assert.match(await machine.run("journalctl --unit dev"), /Ignoring these settings .*backup\.to/);
    await machine.run("systemctl stop dev");
  });

  it("probes the server that the environment configures", async () => {
    await machine.run(`${page.single("set -a")}; ${page.single("health --ready --local")}`);
  });

  it("checks a settings file", async () => {
    const check = page.single("config --config", "FILE", "/run/settings.json");
    await machine.run(`echo '{"backup.keep": 3}' > /run/settings.json; ${check}`);
    assert.match(
      await machine.run(`echo '{"backup.keep": NaN}' > /run/settings.json; ! ${check} 2>&1`),
      /line 1/,
    );
  });

  // tools/compatibility/cluster-upgrade.long.test.ts runs this command on clusters.
  it("has no upgrade to finish without a shared log", async () => {
    const output = await machine.run(`${page.single("set -a")}; ! ${page.single("finish-upgrade")} 2>&1`);
    assert.match(output, /not-clustered/);
  });

  it("has no untested commands", () => assert.deepEqual(page.left, []));
});
