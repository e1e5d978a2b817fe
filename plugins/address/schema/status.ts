/** A host's desired floating addresses, and the status that it publishes about them. */
import { fieldsOf, numberOr, textOr } from '../../../crdt/facts/fact-fields.ts';
import { isTexts } from '../../../crdt/kinds/forms.ts';

export const addressTopic = 'address';
export const addressesMax = 32;

export interface DesiredAddress {
  readonly address: string;
  readonly hook: string | null;
  readonly routerId: number;
  readonly priority: number;
  /** This host's own address of the same family, or null if it has none. */
  readonly source: string | null;
  readonly peers: readonly string[];
  /** The units that must run for this host to hold the address. Empty if no other host could take over. */
  readonly needs: readonly string[];
  /** Whether this host is drained and another can take over. */
  readonly isDrained: boolean;
  /**
   * Whether another online host reports that it holds the address. A `senior` host takes precedence, and made its report
   * after this host's takeover. An earlier report may be the last one of a host that has just failed.
   */
  readonly rival: 'none' | 'other' | 'senior';
  /** Changes whenever another host has taken the address. */
  readonly takeovers: string;
}

declare module '../../api.ts' {
  interface DesiredView {
    /** The floating addresses of this host's roles. Omitted if there are none. */
    readonly floating?: readonly DesiredAddress[];
  }
}

export interface AddressStatus {
  /** Whether keepalived runs with this address. */
  readonly isReady: boolean;
  readonly isHeld: boolean;
  /** When the host last took the address, or 0. */
  readonly takenAtMs: number;
  /** The other hosts' takeovers that this host knows of. */
  readonly takeovers: string;
  /** The units that are running on the host. */
  readonly running: readonly string[];
  /** Why the host cannot hold the address, or ''. */
  readonly reason: string;
}

/** Reads one address from a host's fact, which maps each address to its status. */
export function readAddressStatus(fact: unknown, address: string): AddressStatus {
  const { isReady, isHeld, takenAtMs, takeovers, running, reason } = fieldsOf(
    fieldsOf(fact)[address],
  );
  return {
    isReady: isReady === true,
    isHeld: isHeld === true,
    takenAtMs: numberOr(takenAtMs),
    takeovers: textOr(takeovers),
    running: isTexts(running) ? running : [],
    reason: textOr(reason).slice(0, 400),
  };
}
