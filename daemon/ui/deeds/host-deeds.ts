/** The host actions that the web UI offers. */
import type { Deed } from './deed.ts';

export function drain(host: string): Deed {
  return {
    title: `Drain ${host}`,
    call: 'host/drain',
    params: { host },
    word: `Drain ${host}`,
    done: `${host} is being drained`,
  };
}

export function drainUntilBoot(host: string): Deed {
  return {
    ...drain(host),
    title: `Drain ${host} until it has started again`,
    params: { host, untilBoot: true },
    done: `${host} is being drained until it has started again`,
  };
}

/**
 * Completes a drain immediately. Use it for a draining host whose remaining services are waiting for a maintenance
 * window.
 */
export function drainNow(host: string, { endsWithBoot }: { readonly endsWithBoot: boolean }): Deed {
  return {
    ...drain(host),
    title: `Drain ${host} outside its maintenance window`,
    params: { host, now: true, ...(endsWithBoot ? { untilBoot: true } : {}) },
    effects: [
      `Work that has waited leaves ${host} now: it may be away until it has started elsewhere, and a run of a job that is under way there is ended.`,
    ],
    word: 'Move it now',
    done: `Work leaves ${host} without waiting for its window`,
  };
}

export function undrain(host: string): Deed {
  return {
    title: `Let ${host} take work again`,
    call: 'host/undrain',
    params: { host },
    word: 'Take work again',
    done: `${host} takes work again`,
  };
}

export function giveRole(host: string, role: string): Deed {
  return {
    title: `Give ${host} the role ${role}`,
    call: 'role/add',
    params: { roles: [role], hosts: [host] },
    word: `Give it ${role}`,
    done: `${host} has the role ${role}`,
  };
}

export function takeRole(host: string, role: string): Deed {
  return {
    title: `Remove the role ${role} from ${host}`,
    call: 'role/rm',
    params: { roles: [role], hosts: [host] },
    word: `Remove ${role}`,
    done: `${host} has no longer the role ${role}`,
  };
}

export function reconnect(host: string, address: string): Deed {
  return {
    title: `Connect to ${host} at ${address}`,
    call: 'host/reconnect',
    params: { host, address },
    word: 'Connect',
    done: `Connected to ${host}`,
  };
}
