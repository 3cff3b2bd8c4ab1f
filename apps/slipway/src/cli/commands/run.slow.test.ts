import assert from "node:assert/strict";
import { it } from "node:test";

import { runSlipwayCli } from "../program.ts";
import { CommandHarness } from "../testing/command-harness.ts";

it("run warns if it redirects output that the region may truncate", async () => {
  await using cli = await CommandHarness.open();
  await cli.api.world.deploy();
  const [region] = cli.api.world.deps.regions;
  const start = region.startCommand.bind(region);
  async function errorsOf(outputWarning: string | undefined, isTTY: boolean): Promise<readonly string[]> {
    region.startCommand = async (deployment) => {
      const command = await start(deployment);
      command?.stop();
      return command && { ...command, outputWarning };
    };
    const errors: string[] = [];
    const caller = cli.caller({ printError: (text) => errors.push(text) });
    Object.assign(caller.outputs.stdout, { isTTY });
    assert.equal(await runSlipwayCli(["run", "--", "dump"], caller), 0);
    return errors;
  }
  assert.deepEqual(await errorsOf("It may be truncated.", false), ["Warning: It may be truncated."]);
  assert.deepEqual(await errorsOf("It may be truncated.", true), []);
  assert.deepEqual(await errorsOf(undefined, false), []);
});
