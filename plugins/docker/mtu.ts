/** Docker gives every network an MTU of 1500. Where the host's network has less, large packets of containers get lost. */
import { launch } from '../shared/launcher.ts';
import { uplinkMtu } from '../shared/uplinks.ts';

const dockerMtu = 1_500;
const limits = { timeoutMs: 10_000, charsMax: 8 << 20 };

/** Driver options for a new bridge network. `advertise`: the address at which members reach this host. */
export async function mtuOptions(advertise: string): Promise<Readonly<Record<string, string>>> {
  const mtu = await uplinkMtu((args) => launch('ip', args, limits), advertise);
  return mtu === null || mtu >= dockerMtu ? {} : { 'com.docker.network.driver.mtu': String(mtu) };
}
