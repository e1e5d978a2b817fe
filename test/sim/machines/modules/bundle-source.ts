/** Simulated hosts serve no release to joining hosts, because building one would start real programs. */
export class BundleSource {
  bundle(): Promise<never> {
    return new Promise(() => undefined);
  }

  async known(): Promise<null> {
    return null;
  }
}
