import { after, before, describe } from "node:test";

import { startPodman } from "../../testing/podman.ts";
import { stepImage } from "../../testing/step-image.ts";
import { regionContract } from "../region/region.contract.ts";
import { openContainerRig, skip } from "./testing/container-rig.ts";

describe("a region with containers", { skip, concurrency: 3 }, () => {
  let podman;
  let image;
  before(async () => {
    podman = await startPodman();
    image = await stepImage(podman, "localhost/shop");
  });
  after(() => podman?.stop());

  regionContract((t, options) => openContainerRig(t, { podman, image }, options));
});
