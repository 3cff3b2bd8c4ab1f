import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { describe, it } from "node:test";

import { encodeTarHeader, tarBlockPadding } from "../../storage/tar-header.ts";
import { PulledImageFs } from "./image-contents.ts";

/** Creates an image whose stub engine returns an archive with the given entries for each path. */
function imageWith(archives) {
  const blocksOf = ({ text = "", ...entry }) => [
    ...encodeTarHeader({ type: "0", mode: 0o644, size: text.length, target: "", ...entry }),
    Buffer.from(text),
    tarBlockPadding(text.length),
  ];
  const engine = {
    isPodman: async () => false,
    call: async () => ({ Id: "container" }),
    open: async (_, url) => {
      const entries = archives[new URL(url, "http://engine").searchParams.get("path")];
      return Readable.from([Buffer.concat([...entries.flatMap(blocksOf), Buffer.alloc(1024)])]);
    },
  };
  return new PulledImageFs(engine, "image", {});
}

describe("the contents of an image", () => {
  it("have the digests that the previous release stored in volume seeds", async () => {
    const image = imageWith({
      "/data/.": [
        { path: "./", type: "5" },
        { path: "./.keep" },
        { path: "./run.sh", mode: 0o755, text: "exit 0\n" },
        { path: "./link", type: "2", target: "run.sh" },
      ],
    });
    assert.deepEqual(Object.fromEntries(await image.digestsOf("/data")), {
      "/data/run.sh": "tF0+sTpfGArt7EUHIdzlvhGnkGP0XxQFoQavBZygZEM=",
      "/data/link": "TxrQgn+TpGS2ZnxnFU1M7+xlALTtuUHudgpAzWsNerc=",
    });
  });

  it("include account files that are links or empty", async () => {
    const image = imageWith({
      "/etc/passwd": [{ path: "passwd", type: "2", target: "../usr/passwd" }],
      "/usr/passwd": [{ path: "passwd", text: "shop:x:1234:33::/:\n" }],
      "/etc/group": [{ path: "group" }],
    });
    assert.deepEqual(await image.accountFiles(), { passwd: "shop:x:1234:33::/:\n", group: "" });
  });
});
