/** The last line of a terminal, which shows the current step of a command and is overwritten by the next one. */

interface Screen {
  readonly columns: number;
  write(text: string): unknown;
}

const eraseLine = '\r\u001b[K';

export class ProgressLine {
  readonly #screen: Screen;
  #text = '';

  constructor(screen: Screen) {
    this.#screen = screen;
  }

  /** Replaces the line. An empty text removes it. */
  show(text: string): void {
    if (text === this.#text) return;
    this.#text = text;
    // A line that wraps could not be erased.
    const width = (this.#screen.columns || 80) - 1;
    const line = text.replaceAll(/\s/g, ' ');
    this.#screen.write(eraseLine + (line.length > width ? `${line.slice(0, width - 1)}…` : line));
  }

  /** Prints a permanent line, such as a warning, above the progress. */
  printAbove(text: string): void {
    const current = this.#text;
    this.show('');
    this.#screen.write(`${text}\n`);
    this.show(current);
  }
}
