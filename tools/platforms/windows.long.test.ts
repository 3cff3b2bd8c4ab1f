import { describe } from "node:test";

import { testFirstHour } from "./first-hour.contract.ts";
import { NEEDS_WINE, Wine } from "./testing/wine.ts";

describe("the tarball on Windows", { skip: NEEDS_WINE }, () =>
  testFirstHour("win32-x64", () => Wine.create()),
);
