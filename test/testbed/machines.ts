/** Typical machine configurations: the Debian release, Docker version, image store and iptables backend. */
import type { Suite } from './bare-root.ts';
import { containerdStore } from './test-engine.ts';

export interface Machine {
  readonly name: string;
  readonly suite: Suite;
  /** The Docker version in this Debian release, such as '26.1'. */
  readonly engine: string;
  /** Docker's image store, as shown by `docker info`. */
  readonly imageStore: 'classic' | 'containerd';
  readonly packetFilter: 'legacy' | 'nf_tables';
}

export const machines: readonly Machine[] = [
  {
    name: 'Debian 12',
    suite: 'bookworm',
    engine: '20.10',
    imageStore: 'classic',
    packetFilter: 'legacy',
  },
  {
    name: 'Debian 13',
    suite: 'trixie',
    engine: '26.1',
    imageStore: 'classic',
    packetFilter: 'nf_tables',
  },
  {
    name: "Debian 13 with containerd's image store",
    suite: 'trixie',
    engine: '26.1',
    imageStore: 'containerd',
    packetFilter: 'legacy',
  },
  {
    name: 'Debian unstable',
    suite: 'sid',
    engine: '28.5',
    imageStore: 'containerd',
    packetFilter: 'nf_tables',
  },
];

/**
 * Returns the Docker settings for the machine. They override the testbed's defaults, which select the classic storage
 * driver.
 */
export function engineSettings({ imageStore }: Machine): Readonly<Record<string, unknown>> {
  return imageStore === 'containerd' ? containerdStore : {};
}
