/** Prompts for input on a terminal. */
import { createInterface } from 'node:readline/promises';
import { Interrupted } from './interrupted.ts';

const secretCharsMax = 1024;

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

/**
 * Prompts for a secret. Enter submits, Ctrl-C and Ctrl-D cancel, and Backspace and Ctrl-U edit the input. The terminal
 * mode is always restored.
 */
export function readSecret(
  question: string,
  input: NodeJS.ReadStream,
  output: NodeJS.WritableStream,
): Promise<string> {
  output.write(question);
  input.setRawMode(true);
  input.setEncoding('utf8');
  input.resume();
  return new Promise<string>((resolve, reject) => {
    let typed = '';
    const finish = (act: () => void) => {
      input.off('data', onData);
      input.setRawMode(false);
      input.pause();
      output.write('\n');
      act();
    };
    const onData = (text: string) => {
      for (const char of text) {
        const step = editSecret(typed, char);
        if (step === 'done') return finish(() => resolve(typed));
        if (step === 'break') {
          return finish(() => reject(new Interrupted()));
        }
        typed = step.typed;
      }
    };
    input.on('data', onData);
  });
}

/** Applies one key press to the text typed so far. */
export function editSecret(typed: string, key: string): 'done' | 'break' | { typed: string } {
  if (key === '\r' || key === '\n') return 'done';
  if (key === '\u0003' || key === '\u0004') return 'break';
  if (key === '\u007f' || key === '\b') return { typed: typed.slice(0, -1) };
  if (key === '\u0015') return { typed: '' };
  return { typed: key < ' ' || typed.length >= secretCharsMax ? typed : typed + key };
}
