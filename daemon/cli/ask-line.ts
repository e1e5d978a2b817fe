/** Prompts for one line of input, with echo enabled. */
import { createInterface } from 'node:readline/promises';
import { Interrupted } from './interrupted.ts';

/** Prompts for a line of input. Throws `Interrupted` on Ctrl-C or end of input. */
export async function askLine(
  question: string,
  input: NodeJS.ReadableStream,
  output: NodeJS.WritableStream,
): Promise<string> {
  const lines = createInterface({ input, output });
  // Both Ctrl-C and Ctrl-D close the readline interface. Without this, `question()` would wait forever after Ctrl-D.
  const closed = new Promise<never>((_, reject) => {
    lines.once('close', () => reject(new Interrupted()));
  });
  try {
    return await Promise.race([closed, lines.question(question)]);
  } catch (error) {
    output.write('\n');
    throw (error as { code?: unknown }).code === 'ABORT_ERR' ? new Interrupted() : error;
  } finally {
    lines.close();
  }
}
