/** The size of a test with random input. scripts/more-rounds.ts overrides it through the environment. */

interface Rounds {
  readonly rounds: number;
  readonly seed: number;
  /** Timeout of the test in milliseconds. 0 means none. */
  readonly timeout: number;
}

export function roundsOr(usual: Rounds): Rounds {
  const { TEST_ROUNDS: rounds, TEST_SEED: seed = usual.seed } = process.env;
  return rounds === undefined ? usual : { rounds: Number(rounds), seed: Number(seed), timeout: 0 };
}
