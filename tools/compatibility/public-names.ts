import { commands } from "./names/commands.ts";
import { errorCodes } from "./names/error-codes.ts";
import { goldenData } from "./names/golden-data.ts";
import { npmExports } from "./names/npm-exports.ts";
import { routes } from "./names/routes.ts";
import { settings } from "./names/settings.ts";

/** The functions that list the current names, keyed by their list in `released/`. They need only Node. */
export const PUBLIC_NAMES: Readonly<Record<string, () => Promise<string[]>>> = {
  "npm-exports": npmExports,
  commands,
  routes,
  settings,
  "error-codes": errorCodes,
  "golden-data": goldenData,
};
