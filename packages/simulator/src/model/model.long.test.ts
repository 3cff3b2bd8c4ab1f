import { byDepth } from "@holdfast/testkit";

import { testRandomHistories } from "../testing/random-histories.ts";

testRandomHistories(byDepth({ sample: 15, full: 60 }));
