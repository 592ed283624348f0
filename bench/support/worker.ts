/** A helper process of a benchmark that answers one question at a time, over IPC. */
import { fork } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { ended, whenInterrupted } from './processes.ts';

type Reply<Answer> = { readonly answer: Answer } | { readonly failure: string };

export class Worker<Question extends object, Answer> {
  readonly #child: ChildProcess;
  readonly #uninterrupted = whenInterrupted(() => this.stop());

  /** The module at `script` must call `answerQuestions`. */
  constructor(script: URL, nodeFlags: readonly string[] = [], args: readonly string[] = []) {
    this.#child = fork(script, args, { execArgv: [...nodeFlags], serialization: 'advanced' });
  }

  get pid(): number {
    return this.#child.pid!;
  }

  ask(question: Question): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const onExit = (code: number | null, signal: string | null): void =>
        reject(new Error(`a process of the benchmark ended with ${signal ?? code}`));
      this.#child.once('exit', onExit);
      this.#child.once('message', (reply: Reply<Answer>) => {
        this.#child.off('exit', onExit);
        if ('answer' in reply) resolve(reply.answer);
        else reject(new Error(reply.failure));
      });
      this.#child.send(question, (error) => error && reject(error));
    });
  }

  stop(): Promise<void> {
    this.#uninterrupted();
    return ended(this.#child);
  }
}

/** The worker's side. The process ends with its parent. */
export const answerQuestions = <Question, Answer>(
  answerTo: (question: Question) => Promise<Answer>,
): void => {
  const reply = (message: Reply<Answer>): boolean => process.send!(message);
  process.on('message', (question: Question) => {
    answerTo(question).then(
      (answer) => reply({ answer }),
      (error: unknown) => reply({ failure: error instanceof Error ? error.message : `${error}` }),
    );
  });
  process.on('disconnect', () => process.exit());
};
