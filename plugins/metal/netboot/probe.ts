/** Finds the DHCP servers and the used addresses of a segment. No offer is ever accepted. */
import { randomBytes } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { OtherServers } from '../answers.ts';
import type { Timers } from '../../timers.ts';

async function bound(address: string, port: number): Promise<Socket> {
  const socket = createSocket({ type: 'udp4', reuseAddr: true });
  await once(socket.bind(port, address), 'listening').catch((error: unknown) => {
    socket.close();
    throw error;
  });
  return socket;
}

function send(socket: Socket, packet: Buffer, port: number, address: string): Promise<void> {
  return new Promise((resolve, reject) =>
    socket.send(packet, port, address, (error) => (error ? reject(error) : resolve())),
  );
}

/** Builds a DHCPDISCOVER, from a PXE client if an architecture is given: 0 for BIOS, or 7 for UEFI. */
export function discoverPacket(transaction: Buffer, mac: string, architecture?: number): Buffer {
  const packet = Buffer.alloc(320);
  // A request over Ethernet that asks for a broadcast reply.
  packet.set([1, 1, 6, 0, ...transaction, 0, 10, 0x80]);
  packet.write(mac.replaceAll(':', ''), 28, 'hex');
  const vendor = Buffer.from(`PXEClient:Arch:0000${architecture}:UNDI:002001`);
  const pxe =
    architecture === undefined
      ? []
      : [60, vendor.length, ...vendor, 93, 2, 0, architecture, 94, 3, 1, 2, 1];
  packet.set([99, 130, 83, 99, 53, 1, 1, 55, 6, 1, 3, 43, 60, 66, 67, ...pxe, 255], 236);
  return packet;
}

function optionsIn(packet: Buffer): ReadonlyMap<number, Buffer> {
  const options = new Map<number, Buffer>();
  for (
    let at = 240;
    at + 1 < packet.length && packet[at] !== 255;
    at += packet[at] === 0 ? 1 : 2 + packet[at + 1]!
  )
    options.set(packet[at]!, packet.subarray(at + 2, at + 2 + packet[at + 1]!));
  return options;
}

/** Takes six seconds, because servers ping an address before they offer it. */
export async function findDhcpServers(
  { address, mac }: { readonly address: string; readonly mac: string },
  timers: Timers,
): Promise<OtherServers> {
  const transaction = randomBytes(4);
  const [addressServers, bootServers] = [new Set<string>(), new Set<string>()];
  // Listen only to broadcasts, so that this host's own DHCP client still receives its renewals.
  await using listener = await bound('255.255.255.255', 68);
  listener.on('message', (packet, from) => {
    if (packet.length < 240 || packet[0] !== 2 || !packet.subarray(4, 8).equals(transaction))
      return;
    const options = optionsIn(packet);
    const server = options.get(54)?.subarray(0, 4).join('.') ?? from.address;
    const hasAddress = packet.readUInt32BE(16) !== 0;
    if (hasAddress) addressServers.add(server);
    const hasFile = options.has(67) || (packet[108] !== 0 && !options.has(52));
    if (!hasAddress || hasFile || options.get(60)?.includes('PXEClient')) bootServers.add(server);
  });
  for (const waitMs of [1_500, 4_500]) {
    {
      // Linux sends a broadcast through the interface that has the source address.
      await using sender = await bound(address, 68);
      sender.setBroadcast(true);
      for (const architecture of [undefined, 0, 7])
        await send(sender, discoverPacket(transaction, mac, architecture), 67, '255.255.255.255');
    }
    await timers.pause(waitMs);
  }
  return {
    addressServers: [...addressServers].toSorted(),
    bootServers: [...bootServers].toSorted(),
  };
}

/** Returns the MAC address of each neighbor, by IP address. */
export function neighbors(): ReadonlyMap<string, string> {
  const rows = readFileSync('/proc/net/arp', 'utf8').matchAll(/^(\S+) +\S+ +0x[26] +(\S+)/gm);
  return new Map(rows.map(([, address, mac]) => [address!, mac!]));
}

/** Returns the addresses that answer ARP requests. */
export async function addressesInUse(
  addresses: readonly string[],
  timers: Timers,
): Promise<readonly string[]> {
  await using socket = await bound('0.0.0.0', 0);
  for (const address of addresses) await send(socket, Buffer.alloc(0), 9, address);
  await timers.pause(2_500);
  const found = neighbors();
  return addresses.filter((address) => found.has(address));
}
