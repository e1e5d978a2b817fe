/** Handling of Ctrl-C at an interactive prompt. */

/** Exit code after Ctrl-C. By shell convention it is 128 plus the signal number. */
export const interruptedExit = 130;

/** Thrown when the user presses Ctrl-C or Ctrl-D at a prompt. The command then exits without an error message. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
}
