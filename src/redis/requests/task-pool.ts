/** Runs asynchronous tasks, a bounded number at once. It begins no more after one has failed. */
export class TaskPool {
  readonly #errors: unknown[] = [];
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  /** Lets `fill` start tasks, and settles once all have ended, with the first error if any. */
  static async run(fill: (pool: TaskPool) => Promise<void>): Promise<void> {
    const pool = new TaskPool();
    await fill(pool).catch((error: unknown) => pool.#errors.push(error));
    while (pool.#running > 0) await pool.#oneEnded();
    if (pool.#errors.length > 0) throw pool.#errors[0];
  }

  /** Begins `task` for each number below `count`, whenever the pool has fewer than `atOnce`. */
  async start(
    count: number,
    atOnce: number,
    task: (index: number) => Promise<unknown>,
  ): Promise<void> {
    for (let index = 0; index < count; index++) {
      while (this.#running >= atOnce) await this.#oneEnded();
      if (this.#errors.length > 0) break;
      void this.#track(task(index));
    }
    if (this.#errors.length > 0) throw this.#errors[0];
  }

  async #track(task: Promise<unknown>): Promise<void> {
    this.#running += 1;
    await task.catch((error: unknown) => this.#errors.push(error));
    this.#running -= 1;
    for (const wake of this.#waiting.splice(0)) wake();
  }

  #oneEnded(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
