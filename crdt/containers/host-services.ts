/** Services without a container. Their `image` is `systemd://UNIT` or `external://HOST`; see ADR 38. */
import { isHostAddress } from '../addresses/host-address.ts';

export interface HostService {
  readonly kind: 'systemd' | 'external';
  /** The unit's name, or the server's host name or IPv4 address. */
  readonly target: string;
}

export const hostServicesLevel = 7;

/** The fields of a service that mean something without a container. */
export const hostServiceFields: ReadonlySet<string> = new Set(
  'role image count ports publish allow health dependsOn relocatable placement networkMode update window onIsolation'.split(
    ' ',
  ),
);

export function hostServiceOf(image: unknown): HostService | null {
  const match = typeof image === 'string' ? /^(systemd|external):\/\/(.*)$/s.exec(image) : null;
  return match && { kind: match[1] as HostService['kind'], target: match[2]! };
}

export function isContainer({ image }: { readonly image: string }): boolean {
  return hostServiceOf(image) === null;
}

/** Returns why a unit or server cannot be used, or null if it can. */
export function targetError({ kind, target }: HostService): string | null {
  if (kind === 'systemd') {
    if (!/^\w[\w:.@-]{0,200}(?<!@)\.service$/.test(target))
      return 'must name a service unit in full, such as systemd://nginx.service';
    return /^(trellis(-.*)?|docker|containerd)\.service$/.test(target)
      ? 'cannot be a unit that Trellis itself depends on'
      : null;
  }
  const isValid = /^[\d.]+$/.test(target)
    ? isExternalAddress(target)
    : /^[a-z\d][\w.-]{0,252}$/i.test(target);
  return isValid
    ? null
    : 'must name a server by host name or routable IPv4 address, such as external://db.example.com; its port belongs in `ports`';
}

export function isExternalAddress(address: string): boolean {
  return isHostAddress(address) && !/^(127|169\.254)\./.test(address);
}
