/** CI runs the long tests in turns, and names its own like "2/5". In a turn, the simulator's long tests do their share of the work. */

const [turn = 1, turns = 1] = process.env["HOLDFAST_TURN"]?.split("/").map(Number) ?? [];

/** From 1 to `TURNS`. Outside of CI there is one turn, with all of the work. */
export const TURN: number = turn;
export const TURNS: number = turns;
