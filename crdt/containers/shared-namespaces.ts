/**
 * Helpers for containers that join another container's network, PID or IPC namespace with 'with:SERVICE'. Both run on
 * the same host, and the joined container starts first.
 */
import { compareText } from '../codec.ts';

export const joiningFields = ['networkMode', 'pidMode', 'ipcMode'] as const;

type Modes = Readonly<Partial<Record<(typeof joiningFields)[number], string>>>;

/** Returns the service in a mode such as 'with:vpn', or null if the mode does not refer to a service. */
export function joinedIn(mode: string | undefined): string | null {
  return mode?.startsWith('with:') === true ? mode.slice('with:'.length) : null;
}

export function joinedServices(modes: Modes = {}): readonly string[] {
  const { networkMode, pidMode, ipcMode } = modes;
  if (networkMode === undefined && pidMode === undefined && ipcMode === undefined) return [];
  const found = joiningFields.flatMap((field) => joinedIn(modes[field]) ?? []);
  return found.length < 2 ? found : [...new Set(found)].toSorted(compareText);
}

/** Whether a container has its own IP address that packet filter rules can route traffic to. */
export function hasOwnAddress({
  networkMode,
  internal,
}: Modes & { readonly internal?: boolean } = {}): boolean {
  return networkMode === undefined && internal !== true;
}
