import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, it } from "node:test";

import { needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import { measureSyncLatency } from "./sync-latency-probe.ts";
import { FaultDisk } from "./testing/fault-disk.ts";

/** Returns a clock that advances by `micros` on each read. */
function stepping(micros: number): () => number {
  let now = 0;
  return () => (now += micros);
}

function newDisk(): FaultDisk {
  const disk = new FaultDisk({ random: () => 0.5 });
  disk.makeDirectory("/data");
  return disk;
}

describe("the disk probe", () => {
  it("measures a real directory and leaves no file there", () => {
    const dir = new TemporaryDirectory().path;
    assert.ok(measureSyncLatency({ dir }).p50Micros > 0);
    assert.deepEqual(readdirSync(dir), []);
  });

  it("syncs twenty times, or fewer on a disk so slow that startup would be delayed", () => {
    const quick = newDisk();
    assert.deepEqual(
      measureSyncLatency({ dir: "/data", disk: quick, nowMicros: stepping(100), mounts: "" }),
      {
        p50Micros: 100,
        warnings: [],
      },
    );
    assert.equal(quick.syncs, 21);
    const slow = newDisk();
    measureSyncLatency({ dir: "/data", disk: slow, nowMicros: stepping(20_000), mounts: "" });
    assert.ok(slow.syncs <= 4);
    assert.deepEqual(slow.list("/data"), []);
  });

  it("warns about a sync that is faster than any drive", () => {
    const { warnings } = measureSyncLatency({
      dir: "/data",
      disk: newDisk(),
      nowMicros: stepping(5),
      mounts: "",
    });
    assert.equal(warnings.length, 1);
    assert.match(warnings[0] ?? "", /sync in \/data takes 5 µs/);
  });

  it(
    "warns about in-memory, container overlay and network file systems",
    { skip: needsPosix("the paths of a mount table") },
    () => {
      const mounts = [
        "/dev/sda / ext4 rw 0 0",
        "none /data tmpfs rw 0 0",
        "none /data/with\\040blank 9p rw 0 0",
        "none /database nfs4 rw 0 0",
        "none /over overlay rw 0 0",
      ].join("\n");
      const warningsAt = (dir: string): string => {
        const disk = new FaultDisk({ random: () => 0.5 });
        disk.makeDirectory(dir);
        return measureSyncLatency({ dir, disk, nowMicros: stepping(100), mounts }).warnings.join();
      };
      assert.equal(warningsAt("/srv"), "");
      assert.match(warningsAt("/data"), /type tmpfs/);
      assert.match(warningsAt("/data/log"), /type tmpfs/);
      assert.match(warningsAt("/data/with blank/log"), /type 9p/);
      assert.match(warningsAt("/database/x"), /type nfs4/);
      assert.match(warningsAt("/over"), /type overlay/);
    },
  );

  it("replaces the file that an interrupted probe left", () => {
    const disk = newDisk();
    disk.place("/data/probe.tmp", new Uint8Array(3));
    measureSyncLatency({ dir: "/data", disk, nowMicros: stepping(100), mounts: "" });
    assert.deepEqual(disk.list("/data"), []);
  });
});
