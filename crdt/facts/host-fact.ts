/** Parses the general status that a host publishes about itself, whichever release the host runs. */
import { fieldsOf, isAddress, numberOr, textOr, enumOr } from './fact-fields.ts';
import { levelOf } from '../levels.ts';
import { defineFact } from './topic.ts';
import { parsedBy } from '../shapes.ts';

const addressesMax = 64;
const portMax = 65_535;

/** Parses the general status that a host published about itself. Returns null if it is invalid. */
export function readHostFact(value: unknown): HostFact | null {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null;
  const reported = fieldsOf(value);
  return {
    ...reported,
    v: 1,
    name: textOr(reported['name']),
    version: textOr(reported['version']),
    level: levelOf(reported['level']),
    addresses: addressesOf(reported['addresses']),
    // Empty if the host reported no usable address.
    advertise: isAddress(reported['advertise']) ? reported['advertise'] : '',
    peerPort: portOf(reported['peerPort']),
    apiPort: portOf(reported['apiPort']),
    isReady: reported['isReady'] === true,
    isLeaving: reported['isLeaving'] === true,
    ...(reported['keepsVote'] === true && { keepsVote: true }),
    isDraining: reported['isDraining'] === true,
    bootId: textOr(reported['bootId']),
    engine: enumOr(reported['engine'], ['ok', 'absent', 'hung'], 'absent'),
    plan: typeof reported['plan'] === 'string' ? reported['plan'] : null,
    isBusy: reported['isBusy'] === true,
  };
}

/** Whether two daemons share a network stack, so that their traffic never leaves the machine. */
export function sharesMachine(a: HostFact | undefined, b: HostFact | undefined): boolean {
  if (a === undefined || b === undefined) return false;
  const isLoopback = [a, b].every(({ advertise }) => /^(127\.|::1$)/.test(advertise));
  return isLoopback || (a.bootId === b.bootId && a.addresses.includes(b.advertise));
}

function addressesOf(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter(isAddress).slice(0, addressesMax) : [];
}

/** Returns a valid port number, or 0. */
function portOf(value: unknown): number {
  const port = numberOr(value);
  return Number.isInteger(port) && port > 0 && port <= portMax ? port : 0;
}

/** The general status that a host publishes: its addresses, readiness and version. It is small and rarely changes. */
export interface HostFact {
  readonly v: 1;
  readonly name: string;
  readonly version: string;
  /** The feature level of the host's release; see `levels.ts`. */
  readonly level: number;
  readonly addresses: readonly string[];
  readonly advertise: string;
  readonly peerPort: number;
  readonly apiPort: number;
  readonly isReady: boolean;
  readonly isLeaving: boolean;
  /** Set while a leaving host hands over its services. It stays a voter until then, because it may have to stay. */
  readonly keepsVote?: boolean;
  readonly isDraining: boolean;
  readonly bootId: string;
  readonly engine: 'ok' | 'absent' | 'hung';
  /** The hash that identifies the latest plan that this host has applied. */
  readonly plan: string | null;
  /** True while the actual state differs from the desired state, or a step is waiting to be retried. */
  readonly isBusy: boolean;
  /**
   * Whether this host, when it schedules services, keeps each one on the host where its volumes contain data. Omitted
   * by older releases, which may move such services.
   */
  readonly plansData?: boolean;
}

export const hostTopic = defineFact('host', parsedBy(readHostFact));
