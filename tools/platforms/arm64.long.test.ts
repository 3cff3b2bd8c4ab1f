import { describe } from "node:test";

import { testFirstHour } from "./first-hour.contract.ts";
import { NEEDS_QEMU, Qemu } from "./testing/qemu.ts";

describe("the tarball on Linux arm64", { skip: NEEDS_QEMU }, () =>
  testFirstHour("linux-arm64", () => Qemu.create()),
);
