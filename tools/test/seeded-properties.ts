// Loaded before unit tests and long tests. Their properties see the same values in every run; HOLDFAST_SEED=N draws others.

import fc from "fast-check";

const DEFAULT_SEED = 20_261_220;

fc.configureGlobal({ seed: Number(process.env["HOLDFAST_SEED"] ?? DEFAULT_SEED) });
