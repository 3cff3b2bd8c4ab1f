// Preloaded before unit tests and long tests, so that property tests use the same values in every run. Set HOLDFAST_SEED=N
// for other values.

import * as fc from "fast-check";

const DEFAULT_SEED = 20_261_220;

fc.configureGlobal({ seed: Number(process.env["HOLDFAST_SEED"] ?? DEFAULT_SEED) });
