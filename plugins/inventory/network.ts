/** Reads the host's network interfaces, with their addresses and each address's scope. */
import { networkInterfaces } from 'node:os';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { namesIn, readValue, type Source } from './source.ts';

const interfacesMax = 32;
const addressesPerInterfaceMax = 16;

type Interface = InventoryFact['interfaces'][number];
type Scope = Interface['addresses'][number]['scope'];

export async function readInterfaces(source: Source): Promise<readonly Interface[]> {
  const addresses = source.root === '/' ? networkInterfaces() : {};
  // Skip veth interfaces, which come and go with containers and do not describe the host.
  const names = (await namesIn(source, 'sys/class/net')).filter((name) => !name.startsWith('veth'));
  const interfaces = names.slice(0, interfacesMax).map(async (name): Promise<Interface> => {
    const read = (file: string) => readValue(source, `sys/class/net/${name}/${file}`);
    const mac = await read('address');
    // Use IFF_UP, bit 0 of the flags, because `operstate` is 'unknown' for loopback and tunnels.
    const flags = Number((await read('flags')) || 0);
    const own = (addresses[name] ?? []).slice(0, addressesPerInterfaceMax);
    return {
      name,
      mac: /^(?!00:00:00:00:00:00$)[0-9a-f]{2}(:[0-9a-f]{2}){5}$/.test(mac) ? mac : null,
      mtu: Number(await read('mtu')) || 0,
      isUp: (flags & 1) === 1,
      addresses: own.map(({ address, cidr, family }) => ({
        address,
        prefixBits: Number(cidr?.split('/')[1] ?? (family === 'IPv4' ? 32 : 128)),
        scope: scopeOf(address),
      })),
    };
  });
  return Promise.all(interfaces);
}

/** Classifies an address according to RFC 1918, 3927, 4193, 4291 and 6598. */
export function scopeOf(address: string): Scope {
  if (address.includes(':')) {
    const lower = address.toLowerCase();
    if (lower === '::1') return 'loopback';
    if (/^fe[89ab]/.test(lower)) return 'link';
    return /^f[cd]/.test(lower) ? 'private' : 'public';
  }
  const [a = 0, b = 0] = address.split('.').map(Number);
  if (a === 127) return 'loopback';
  if (a === 169 && b === 254) return 'link';
  const isPrivate = a === 10 || (a === 172 && b >= 16 && b <= 31) || (a === 192 && b === 168);
  const isCarrier = a === 100 && b >= 64 && b <= 127;
  return isPrivate || isCarrier ? 'private' : 'public';
}
