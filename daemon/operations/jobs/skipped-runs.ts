/** Skipped runs of a job, as the CLI, findings and the web UI report them. Pure. */

/** '18 scheduled runs skipped'. */
export function formatSkipped(count: number): string {
  return `${count} scheduled ${count === 1 ? 'run' : 'runs'} skipped`;
}
