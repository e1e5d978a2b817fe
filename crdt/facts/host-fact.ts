/** Parses the 'host' status fact, which a host publishes about itself, from this or any other release. */
import { fieldsOf, isAddress, numberOr, textOr, enumOr } from './fact-fields.ts';
import { levelOf } from '../levels.ts';

const addressesMax = 64;
const portMax = 65_535;

/** Parses a host status fact. Returns null if it is invalid. */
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
    isDraining: reported['isDraining'] === true,
    bootId: textOr(reported['bootId']),
    engine: enumOr(reported['engine'], ['ok', 'absent', 'hung'], 'absent'),
    plan: typeof reported['plan'] === 'string' ? reported['plan'] : null,
    isBusy: reported['isBusy'] === true,
  };
}

function addressesOf(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter(isAddress).slice(0, addressesMax) : [];
}

/** Returns a valid port number, or 0. */
function portOf(value: unknown): number {
  const port = numberOr(value);
  return Number.isInteger(port) && port > 0 && port <= portMax ? port : 0;
}

/** The 'host' status fact: a host's addresses, readiness and version. It is small and rarely changes. */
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
  readonly isDraining: boolean;
  readonly bootId: string;
  readonly engine: 'ok' | 'absent' | 'hung';
  /** The pointer hash of the latest plan that this host has applied. */
  readonly plan: string | null;
  /** True while the actual state differs from the desired state, or a step is waiting to be retried. */
  readonly isBusy: boolean;
  /**
   * Whether plans made by this host keep services on the hosts where their volumes have data. Omitted by older
   * releases, which may move them.
   */
  readonly plansData?: boolean;
}
