/** Longer runs try more cases, seeds and steps: `npm run test:full` more than `npm test`, and `--soak` more again. */
const run = process.env['TRELLIS_TESTS'];

/** Returns the size of a test for this kind of run. If `soak` is omitted, a soak run uses `full`. */
export function testSize<T>(sizes: { readonly quick: T; readonly full: T; readonly soak?: T }): T {
  if (run === 'soak') return sizes.soak ?? sizes.full;
  return run === 'full' ? sizes.full : sizes.quick;
}
