/** The host actions that the web UI offers. */
import type { Action } from './action.ts';

export function drain(host: string): Action<'host/drain'> {
  return {
    title: `Drain ${host}`,
    call: 'host/drain',
    params: { host },
    word: `Drain ${host}`,
    done: `Draining ${host}`,
  };
}

export function drainUntilBoot(host: string): Action {
  return {
    ...drain(host),
    title: `Drain ${host} until its next reboot`,
    params: { host, untilBoot: true },
    done: `Draining ${host} until its next reboot`,
  };
}

/**
 * Builds the action that finishes draining a host now, without waiting for the maintenance window in which its
 * remaining services would move.
 */
export function drainNow(
  host: string,
  { endsWithBoot }: { readonly endsWithBoot: boolean },
): Action {
  return {
    ...drain(host),
    title: `Drain ${host} outside its maintenance window`,
    params: { host, now: true, ...(endsWithBoot ? { untilBoot: true } : {}) },
    effects: [
      `The remaining services will move off ${host} now. They may be unavailable until they start on another host, and any job that is running on ${host} will be stopped.`,
    ],
    word: 'Move now',
    done: `Moving services off ${host} without waiting for the maintenance window`,
  };
}

export function undrain(host: string): Action {
  return {
    title: `Undrain ${host} so that it can run services again`,
    call: 'host/undrain',
    params: { host },
    word: 'Undrain',
    done: `${host} can run services again`,
  };
}

export function acknowledgeNote(host: string, word: string): Action {
  return {
    title: `${word}: ${host}`,
    call: 'host/ack',
    params: { host },
    isToldInLines: true,
    word,
    done: `Acknowledged ${host}`,
  };
}

export function addRole(host: string, role: string): Action {
  return {
    title: `Add the role ${role} to ${host}`,
    call: 'role/add',
    params: { roles: [role], hosts: [host] },
    word: `Add ${role}`,
    done: `Added the role ${role} to ${host}`,
  };
}

export function removeRole(host: string, role: string): Action {
  return {
    title: `Remove the role ${role} from ${host}`,
    call: 'role/rm',
    params: { roles: [role], hosts: [host] },
    word: `Remove ${role}`,
    done: `Removed the role ${role} from ${host}`,
  };
}

export function reconnect(host: string, address: string): Action {
  return {
    title: `Connect to ${host} at ${address}`,
    call: 'host/reconnect',
    params: { host, address },
    word: 'Connect',
    done: `Connected to ${host}`,
  };
}
