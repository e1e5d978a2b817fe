/** Formats a job's skipped runs for the CLI, findings and the web UI. */

/** Formats a count such as '18 scheduled runs skipped'. */
export function formatSkipped(count: number): string {
  return `${count} scheduled ${count === 1 ? 'run' : 'runs'} skipped`;
}
