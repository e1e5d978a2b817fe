/** The status that a host publishes about its end of the private network. */
import { z } from 'zod';
import { isHostAddress } from '../addresses/host-address.ts';
import { octetsOf } from '../addresses/networks.ts';
import { defineFact } from './topic.ts';
import { orNull, textOrEmpty, numberOrZero, listOf, recordOf, type Parsed } from '../shapes.ts';

/**
 * The steps of turning encryption on. Hosts at neighboring steps can reach each other. `accepting` and `sending`
 * accept traffic on both paths, and send it in plain text and through the tunnel respectively.
 */
export const encryptionStages = ['off', 'accepting', 'sending', 'on'] as const;
export type EncryptionStage = (typeof encryptionStages)[number];

/** The maps list only exceptions, by host ID, so that the status stays small in a large cluster. */
export type TunnelFact = Parsed<typeof shape>;

const shape = z
  .object({
    /** `unused` means that encryption is off, or that no other machine is a member. */
    state: z.enum(['unused', 'starting', 'up', 'failed']).catch('unused'),
    problem: orNull(z.object({ text: z.string(), todo: textOrEmpty })),
    /** The step that the host's forwarding rules, firewall and load balancer have applied. */
    stage: z.enum(encryptionStages).catch('off'),
    key: textOrEmpty,
    address: textOrEmpty,
    driver: z.enum(['kernel', 'wireguard-go']).catch('kernel'),
    /** The largest tunnel MTU that the host's network interfaces allow, or 0 if it is unknown. */
    mtu: numberOrZero.transform(Math.floor),
    peerCount: numberOrZero,
    /** The peers that the host does not reach directly. */
    indirect: listOf(z.string()),
    relays: recordOf(z.string()),
    /** The endpoints at which peers respond, where they differ from the advertised ones. */
    seen: recordOf(z.string().refine((one) => endpointAddress(one) !== null)),
    /** The largest packet that reached a peer, where a full-size one did not. */
    pathMtus: recordOf(z.int()),
  })
  // Keys and addresses are passed to programs that run as root, so only exact ones are accepted.
  .transform((fact) => {
    const isKey = /^[A-Za-z\d+/]{42}[AEIMQUYcgkosw048]=$/.test(fact.key);
    const isValid = isKey && octetsOf(fact.address) !== null;
    return { ...fact, key: isValid ? fact.key : '', address: isValid ? fact.address : null };
  });

export const tunnelTopic = defineFact('network', shape);
export const noTunnel: TunnelFact = shape.parse({});

/** Returns the IP address in 'address:port' or '[address]:port', or null if the endpoint is invalid. */
export function endpointAddress(endpoint: string): string | null {
  const [, ipv4, address = ipv4, port] =
    /^(?:([\d.]+)|\[([\da-f:]+)\]):([1-9]\d*)$/.exec(endpoint) ?? [];
  return isHostAddress(address) && Number(port) <= 65_535 ? address : null;
}

export function sendsThroughTunnel(stage: EncryptionStage | undefined): boolean {
  return stage === 'sending' || stage === 'on';
}

export function reaches(own: TunnelFact, peer: string): boolean {
  return own.state === 'up' && (!own.indirect.includes(peer) || peer in own.relays);
}
