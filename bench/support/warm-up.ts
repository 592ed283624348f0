/** Warms a system up until its rate is level. */

/** A turn sets a record only if its rate exceeds the last record by this factor. */
const PROGRESS = 1.05;
/** The rate is level after so many turns without a record. A single one may just be unlucky. */
const LEVEL_TURNS = 3;
const TURNS_MAX = 20;

/** `play` loads the system for one turn, and resolves to its rate. */
export const warmUntilLevel = async (play: () => Promise<number>): Promise<void> => {
  for (let turns = 0, levelTurns = 0, record = 0; levelTurns < LEVEL_TURNS; turns++) {
    if (turns === TURNS_MAX)
      return console.error(`the rate still rises after ${turns} turns: raise --warm`);
    const rate = await play();
    if (rate > PROGRESS * record) [record, levelTurns] = [rate, 0];
    else levelTurns += 1;
  }
};
