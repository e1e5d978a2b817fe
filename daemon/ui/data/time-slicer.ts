/** Lets long-running work yield to the browser regularly, so that the page stays responsive. */

const sliceMsMax = 12;

export class TimeSlicer {
  #sinceMs = performance.now();

  /** Await this after each small step. It yields only when the time slice has been used up. */
  next(): Promise<void> | undefined {
    if (performance.now() - this.#sinceMs < sliceMsMax) return undefined;
    return new Promise((resolve) =>
      setTimeout(() => {
        this.#sinceMs = performance.now();
        resolve();
      }),
    );
  }
}
