import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { needsLinux } from "@holdfast/testkit";

import { overflowConnectionsMax } from "../../base/http/http-server.ts";
import { loadConfig, type LoadedConfig } from "./config.ts";
import { capConnectionsByFdLimit, openFilesMax, parseOpenFilesMax } from "./server.ts";

function connectionsOf({ values }: LoadedConfig): readonly [ingress: number, admin: number] {
  return [values["ingress.connectionsMax"], values["admin.connectionsMax"]];
}

describe("the connection limits of a process", () => {
  const config = loadConfig();

  it("stay as configured if the open file limit is high enough or unknown", () => {
    for (const filesMax of [undefined, 1_048_576, 20_000]) {
      const fitted = capConnectionsByFdLimit(config, filesMax);
      assert.equal(fitted.config, config);
      assert.equal(fitted.warning, undefined);
    }
  });

  it("leave descriptors for other uses and a share for the admin API, at any open file limit", () => {
    for (let filesMax = 80; filesMax < 11_300; filesMax += 7) {
      const { config: fitted, warning } = capConnectionsByFdLimit(config, filesMax);
      const [ingress, admin] = connectionsOf(fitted);
      const accepted = ingress + overflowConnectionsMax(ingress) + admin + overflowConnectionsMax(admin);
      assert.ok(accepted <= filesMax - 64, `${accepted} of ${filesMax}`);
      assert.ok(ingress > 0 && admin > 0 && ingress <= 10_000 && admin <= 1_000);
      if (accepted < filesMax - 64 - 80) assert.deepEqual([ingress, admin], [10_000, 1_000]);
      assert.equal(warning === undefined, fitted === config);
    }
  });

  it("are lowered with a warning that gives the new values and how to raise them", () => {
    const { config: fitted, warning } = capConnectionsByFdLimit(config, 96);
    assert.deepEqual(connectionsOf(fitted), [18, 6]);
    assert.equal(
      warning,
      "the open file limit of this process is 96, so ingress.connectionsMax is 18 and admin.connectionsMax is 6: increase ulimit -n to allow more connections",
    );
  });

  it("never drop below a minimum, however low the open file limit is", () => {
    assert.deepEqual(connectionsOf(capConnectionsByFdLimit(config, 10).config), [9, 3]);
  });

  it("never exceed small configured values", () => {
    const small = loadConfig({ arguments: { "ingress.connectionsMax": 500, "admin.connectionsMax": 2 } });
    assert.deepEqual(connectionsOf(capConnectionsByFdLimit(small, 400).config), [269, 2]);
  });
});

describe("the open file limit", () => {
  it("is the soft limit in /proc/PID/limits, if there is one", () => {
    const line = (soft: string) =>
      `Max processes  1 1 processes\nMax open files            ${soft}    4096    files\n`;
    assert.equal(parseOpenFilesMax(line("1024")), 1024);
    assert.equal(parseOpenFilesMax(line("unlimited")), undefined);
    assert.equal(parseOpenFilesMax(""), undefined);
  });

  it("is known on Linux", { skip: needsLinux("/proc") }, () => {
    assert.ok((openFilesMax() ?? 0) > 0);
  });
});
