import { testRandomHistories } from "../testing/random-histories.ts";

testRandomHistories(60);
